#include "node/services/owned/task_holds.hpp"

#include "base/hash.hpp"
#include "node/services/limits/limit_errors.hpp"
#include "node/services/tasks/task_values.hpp"

#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t hold_name_digits = 16;
constexpr Duration hold_delivered_after = std::chrono::seconds{1};
// A request for a reservation that no node has may still be waiting for a share.
constexpr Duration missing_hold_awaited = std::chrono::seconds{10};
// A node forgets a reservation a day after its hold has ended, unless it changes.
constexpr Duration hold_kept_every = std::chrono::hours{6};

std::string hold_name(const TaskHoldRecord& record) {
    const Hash256 hash = Hasher("starling/v1/task-hold").add(record.limit).add(record.id).finish();
    return record.run.task.hex() + '/' + hash.hex().substr(0, hold_name_digits);
}

SettleAsk settlement_of(const TaskHoldRecord& record) {
    Settlement settlement{SettlementKind::end_hold, record.id};
    if (record.spent) {
        settlement.kind = record.revises ? SettlementKind::revise : SettlementKind::settle;
        settlement.amount = *record.spent;
    }
    return {std::move(settlement), {record.limit}};
}

// It changes no amount, and is answered when the granting node has stored the reservation again.
SettleAsk empty_return(const TaskHoldRecord& record) {
    return {{SettlementKind::give_back, record.id}, {record.limit}};
}

TaskHoldRecord record_for(const HoldRequest& request) {
    return {request.run, request.ask.limit, request.ask.options.id};
}

bool is_late(const HoldRequest& request, const Turn& turn) {
    const std::uint64_t until_ms = request.place ? request.place->until_ms : 0;
    return until_ms != 0 && wall_ms(turn.now.mesh_time()) >= until_ms;
}

Error refusal_in_queue(const LimitState& limit, LimitAmount amount, HoldTurn next) {
    Error error = limit_reached(limit, amount);
    if (next == HoldTurn::wait) {
        error.message += "; its turn did not come within the timeout";
        error.hint = "reserve less, wait longer, or raise the limit";
    } else if (next != HoldTurn::spent) {
        error.message += next == HoldTurn::pinned
                             ? "; this task, or one above it, holds too much of the rest"
                             : "; the tasks that hold the rest wait for each other";
        error.hint = "reserve the whole amount at once, or end a block before the next one";
    }
    return error;
}

Error hold_reopens() {
    return {ErrorCode::invalid, "wait_unknown", "the wait has to be opened again", {}, Changed::no};
}

// Returns null if there is to be no record.
Value written_hold(const Value& current, TaskHoldRecord record, HoldWrite how) {
    const auto before = unpacked_record<TaskHoldRecord>(current);
    if (how == HoldWrite::stopped) record.is_closed = !before || before->is_closed;
    if (!before) return how == HoldWrite::cancels ? Value() : packed_record(record);
    const bool is_settled = before->spent && !before->is_unpaid;
    if (record.is_unpaid && is_settled) return current;
    if (how == HoldWrite::discarded && is_settled) record.spent = before->spent;
    if (how == HoldWrite::stopped && record.is_closed && !before->spent) record.run = before->run;
    const bool loses_settlement = before->is_closed && before->spent &&
                                  !(how == HoldWrite::by_run && record.is_closed && record.spent);
    if (loses_settlement || before->run.round > record.run.round) return current;
    if (before->only_waits()) return record.is_closed ? Value() : current;
    if (!record.is_closed) record.grant = before->grant;
    return packed_record(record);
}

}  // namespace

TaskHolds::TaskHolds(const Cores& cores, Owners& owners, std::vector<std::uint64_t>& news)
    : owners_(owners),
      calls_(cores.calls),
      queue_(cores.calls, news),
      records_(cores, task_hold_prefix, is_record<TaskHoldRecord>,
               [this](const StrictRecord& stored, bool /*is_live*/, const Turn& turn) {
                   on_record(stored, turn.now.boot_time);
               }),
      deliveries_(cores.gossip) {}

void TaskHolds::on_record(const StrictRecord& stored, BootTime now) {
    if (const auto before = known_.extract(stored.name)) owners_.remove(before.mapped().owned);
    deliveries_.clear(stored.name);
    const auto record = unpacked_record<TaskHoldRecord>(stored.value);
    queue_.note(stored.name, record);
    if (!record) return;
    const Possession owned{record->run.task, record->run.life(), auction::Owned::reservation,
                           stored.name};
    known_[stored.name] = {owned, now, now};
    if (record->is_closed) return deliveries_.set(stored.name, now + hold_delivered_after);
    owners_.add(owned, now);
}

std::optional<TaskHoldRecord> TaskHolds::replica(const std::string& name, const Turn& turn) {
    return unpacked_record<TaskHoldRecord>(records_.read(name, turn).value);
}

void TaskHolds::edit(const TaskHoldRecord& record, Edit change, Edited then, const Turn& turn) {
    const auto own = [run = record.run](const Value& value) {
        auto found = unpacked_record<TaskHoldRecord>(value);
        if (found && (found->is_closed || found->run.round > run.round)) found.reset();
        return found;
    };
    auto apply = [own, change = std::move(change)](const Value& current,
                                                   const Turn& /*at*/) -> Result<Value> {
        auto next = own(current);
        if (!next) return current;
        return change(*next) ? packed_record(*next) : Value();
    };
    auto on_stored = [own, then = std::move(then)](const Result<Value>& stored, const Turn& at) {
        if (then) then(stored.map(own), at);
    };
    records_.change(hold_name(record), std::move(apply), std::move(on_stored), turn);
}

// ---- requests

void TaskHolds::reserve(const HoldRequest& request, const OwnedThen& then, const Turn& turn) {
    TaskHoldRecord record = record_for(request);
    const std::string name = hold_name(record);
    const auto known = replica(name, turn);
    if (known && known->place) return await_turn(request, then, turn);
    if (request.place && !request.opens && !(known && known->grant))
        return then(tl::unexpected(hold_reopens()), turn);
    if (queue_.has_waiters(record.limit)) record.place = request.place;
    const auto create = [record](const Value& current, const Turn& /*at*/) -> Result<Value> {
        return current.is_null() ? packed_record(record) : current;
    };
    const auto on_stored = [this, request, then](const Result<Value>& stored, const Turn& at) {
        if (!stored) return then(stored, at);
        const auto created = unpacked_record<TaskHoldRecord>(*stored);
        return created && created->place ? await_turn(request, then, at) : ask_now(request, then);
    };
    records_.change(name, create, on_stored, turn);  // I1
}

void TaskHolds::await_turn(const HoldRequest& request, const OwnedThen& then, const Turn& turn) {
    const auto claim = [run = request.run](TaskHoldRecord& record) {
        record.run = run;
        if (record.place) record.place->is_asking = true;
        return true;
    };
    const auto on_claimed = [this, request, then](const auto& own, const Turn& at) {
        if (own && *own) return ask_now(request, then);  // I4
        then(tl::unexpected(own ? hold_reopens() : own.error()), at);
    };
    const auto on_turn = [=, this](HoldTurn next, const LimitState* limit, const Turn& at) {
        if (next == HoldTurn::go) return edit(record_for(request), claim, on_claimed, at);
        if (limit == nullptr || (next == HoldTurn::wait && !is_late(request, at)))
            return then(Value(), at);
        if (!request.opens) return then(tl::unexpected(hold_reopens()), at);
        refuse(request, refusal_in_queue(*limit, request.ask.amount, next), then, at);
    };
    const std::string name = hold_name(record_for(request));
    queue_.note(name, replica(name, turn));
    queue_.next_turn(name, on_turn, turn);
}

void TaskHolds::ask_now(const HoldRequest& request, const OwnedThen& then) {
    calls_.ask(request.ask,
               [this, request, then](const Result<ReserveOutcome>& outcome, const Turn& turn) {
                   if (outcome && !outcome->refusal) return on_granted(request, then);
                   on_refused(request, outcome, then, turn);
               });
}

void TaskHolds::on_refused(const HoldRequest& request, const Result<ReserveOutcome>& outcome,
                           const OwnedThen& then, const Turn& turn) {
    const Error error = outcome ? outcome->refusal.value_or(Error{}) : outcome.error();
    if (!request.place) {
        erase(record_for(request), turn);
        if (error.name == "share_used") return then(Value(), turn);
        return then(tl::unexpected(error), turn);
    }
    const bool is_spent = outcome && !outcome->limit.stale &&
                          !request.place->awaits_next_period(outcome->limit) &&
                          request.ask.amount.millionths >
                              outcome->limit.amount.millionths - outcome->limit.spent.millionths;
    const bool is_final = outcome ? is_spent || is_late(request, turn) : !may_pass(error);
    if (is_final && request.opens) return refuse(request, error, then, turn);
    const auto join = [place = request.place](TaskHoldRecord& record) {
        record.place = place;
        return true;
    };
    const auto on_joined = [this, request, then, is_final](const auto& own, const Turn& at) {
        if (!own) return then(tl::unexpected(own.error()), at);
        if (is_final || !*own) return then(tl::unexpected(hold_reopens()), at);
        if (request.opens && !request.has_asked) {
            HoldRequest again = request;
            again.has_asked = true;
            return await_turn(again, then, at);
        }
        queue_.note(hold_name(**own), replica(hold_name(**own), at));
        static_cast<void>(queue_.last_turn(hold_name(**own)));  // so that news follows
        then(Value(), at);
    };
    edit(record_for(request), join, on_joined, turn);
}

// A record that stayed in the queue would keep its amount from the other waiters.
void TaskHolds::refuse(const HoldRequest& request, const Error& error, const OwnedThen& then,
                       const Turn& turn) {
    const auto on_deleted = [error, then](const auto& own, const Turn& at) {
        then(tl::unexpected(own ? error : own.error()), at);
    };
    edit(
        record_for(request), [](TaskHoldRecord& /*record*/) { return false; }, on_deleted, turn);
}

void TaskHolds::on_granted(const HoldRequest& request, const OwnedThen& then) {
    const TaskHoldRecord record = record_for(request);
    const auto on_durable = [this, record, then](const Result<Reservation>& held, const Turn& at) {
        if (!held) return then(tl::unexpected(held.error()), at);
        const Value outcome(
            Value::Map{{"id", held->id}, {"limit", held->limit}, {"amount", held->amount.text()}});
        const auto note = [grant = HoldGrant{held->amount, held->period}](TaskHoldRecord& open) {
            open.grant = grant;
            open.place.reset();
            return true;
        };
        const auto known = replica(hold_name(record), at);
        if (!known || !known->place) {
            edit(record, note, {}, at);
            return then(outcome, at);
        }
        const auto on_noted = [then, outcome](const auto& own, const Turn& last) {
            if (!own) return then(tl::unexpected(own.error()), last);
            then(outcome, last);
        };
        edit(record, note, on_noted, at);
    };
    calls_.ask(empty_return(record), on_durable);  // I2
}

void TaskHolds::take_over(const TaskHoldRecord& record, const OwnedThen& then, const Turn& turn) {
    const auto take = [run = record.run](TaskHoldRecord& found) {
        if (found.only_waits() && found.run.life() == run.life()) found.run = run;
        return true;
    };
    const auto on_stored = [then, run = record.run](const auto& own, const Turn& at) {
        if (!own) return then(tl::unexpected(own.error()), at);
        then(Value(*own && (*own)->only_waits() && (*own)->run.round == run.round), at);
    };
    edit(record, take, on_stored, turn);
}

void TaskHolds::probe(const TaskHoldRecord& record, const OwnedDone& done, const Turn& turn) {
    const std::string name = hold_name(record);
    const auto on_read = [this, name, done](const Result<Value>& /*stored*/, const Turn& at) {
        queue_.note(name, replica(name, at));
        done(queue_.last_turn(name) != HoldTurn::wait, at);
    };
    const auto known = replica(name, turn);
    if (known && known->only_waits()) return on_read(Value(), turn);
    records_.latest(name, on_read, turn);
}

// ---- settlements

void TaskHolds::cancel(TaskHoldRecord record, const OwnedDone& done, const Turn& turn) {
    record.spent = LimitAmount{};
    record.is_closed = true;
    store(record, HoldWrite::cancels, done, turn);
}

void TaskHolds::store(const TaskHoldRecord& record, HoldWrite how, const OwnedDone& done,
                      const Turn& turn) {
    const auto replace = [record, how](const Value& current, const Turn& /*at*/) -> Result<Value> {
        return written_hold(current, record, how);
    };
    const auto on_stored = [this, done](const Result<Value>& stored, const Turn& at) {
        const auto written = unpacked_record<TaskHoldRecord>(stored.value_or(Value()));
        if (written && written->is_closed) return deliver(*written, done);
        if (done) done(stored.has_value(), at);
    };
    records_.change(hold_name(record), replace, on_stored, turn);
}

void TaskHolds::close(const TaskHoldRecord& seen, std::optional<LimitAmount> spent,
                      const Turn& turn) {
    if (seen.only_waits()) return erase(seen, turn);
    const TaskHoldRecord closed{seen.run, seen.limit, seen.id, spent, true, seen.revises};
    const auto replace = [before = packed_record(seen), closed](
                             const Value& current, const Turn& /*at*/) -> Result<Value> {
        return current == before ? packed_record(closed) : current;
    };
    const auto on_stored = [this](const Result<Value>& stored, const Turn& /*at*/) {
        const auto written = unpacked_record<TaskHoldRecord>(stored.value_or(Value()));
        if (written && written->is_closed) deliver(*written, {});
    };
    records_.change(hold_name(seen), replace, on_stored, turn);
}

void TaskHolds::deliver(const TaskHoldRecord& record, const OwnedDone& done) {
    const auto on_settled = [this, record, done](const Result<Reservation>& held, const Turn& at) {
        const auto known = known_.find(hold_name(record));
        const bool is_recent = known == known_.end() ||
                               at.now.boot_time < known->second.changed_at + missing_hold_awaited;
        const bool repeats = !held && (may_pass(held.error()) ||
                                       (is_recent && held.error().name == "reservation_missing"));
        if (!repeats) erase(record, at);
        if (done) done(true, at);
    };
    calls_.ask(settlement_of(record), on_settled);
}

void TaskHolds::erase(const TaskHoldRecord& record, const Turn& turn) {
    const auto remove = [seen = packed_record(record)](const Value& current,
                                                       const Turn& /*at*/) -> Result<Value> {
        return current == seen ? Value() : current;
    };
    records_.change(hold_name(record), remove, {}, turn);
}

bool TaskHolds::may_be_open(const TaskHoldRecord& record, const Turn& turn) {
    const auto known = replica(hold_name(record), turn);
    return !records_.is_loaded() || (known && !known->is_closed);
}

bool TaskHolds::ends_with(const Possession& owned, OwnerState owner, const Turn& turn) {
    const auto record = replica(owned.record, turn);
    if (!owner.has_ended || !record || record->is_closed || record->place) return false;
    return owner.is_final || !known_.at(owned.record).is_ended;
}

bool TaskHolds::visit(const Possession& owned, OwnerState owner, const Turn& turn) {
    auto record = replica(owned.record, turn);
    if (!record || record->is_closed || record->run.life() != owned.life) return false;
    const TaskHoldRecord seen = *record;
    if (record->run.round < owner.last_run) record->spent.reset();  // I3
    if (record->place && !owner.has_ended) return false;
    if (record->place) record->spent = LimitAmount{};  // the handler has not got the amount
    if (owner.is_final || (owner.has_ended && record->spent)) {
        if (!records_.is_changing(owned.record)) close(seen, record->spent, turn);
        return true;
    }
    // A dead letter keeps its record, because it can be requeued and then settle.
    Known& known = known_.at(owned.record);
    const bool ends = owner.has_ended && !known.is_ended;
    if (!ends && turn.now.boot_time < known.kept_at + hold_kept_every) return false;
    const auto on_answer = [this, ends, name = owned.record](const Result<Reservation>& held,
                                                             const Turn& at) {
        const auto still = known_.find(name);
        if (still == known_.end() || (!held && may_pass(held.error()))) return;
        still->second.is_ended = still->second.is_ended || ends;
        still->second.kept_at = at.now.boot_time;
        const auto ended = ends ? replica(name, at) : std::nullopt;
        if (!ended || !ended->grant) return;
        const auto forget = [](TaskHoldRecord& open) {
            open.grant.reset();
            return true;
        };
        edit(*ended, forget, {}, at);
    };
    calls_.ask(ends ? settlement_of(*record) : empty_return(*record), on_answer);
    return false;
}

void TaskHolds::on_tick(const Turn& turn) {
    records_.on_tick(turn);
    queue_.on_tick(turn);
    for (const std::string& name : deliveries_.take_due(turn.now.boot_time)) {
        if (records_.is_changing(name)) continue;
        // An outdated replica must not revise a later settlement.
        const auto on_read = [this](const Result<Value>& stored, const Turn& /*at*/) {
            const auto record = unpacked_record<TaskHoldRecord>(stored.value_or(Value()));
            if (record && record->is_closed) deliver(*record, {});
        };
        records_.latest(name, on_read, turn);
    }
}

std::optional<BootTime> TaskHolds::next_deadline() const {
    return earlier(earlier(records_.next_deadline(), queue_.next_deadline()),
                   deliveries_.next_deadline());
}

}  // namespace starling::node
