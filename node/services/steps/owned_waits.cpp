#include "node/services/steps/owned_waits.hpp"

#include "auction/task/subtasks.hpp"
#include "base/characters.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/limits/limit_errors.hpp"
#include "node/services/tasks/log_values.hpp"
#include "node/services/tasks/task_values.hpp"
#include "node/services/votes/vote_input.hpp"

#include <algorithm>

namespace starling::node {
namespace {

using auction::Owned;

constexpr Duration owned_probed_again = std::chrono::milliseconds{250};
constexpr Duration share_requested_again = std::chrono::seconds{2};

ReserveAsk reservation_request(const TaskReservation& wanted, const std::string& id) {
    return {wanted.limit, wanted.amount, {id, wanted.agent, hold_term_max, wanted.unit}};
}

// A handler that awaits an ordinary offer is as blocked as the parent of a subtask.
std::vector<TaskId> tasks_above(const auction::TaskSpec& spec) {
    std::vector<TaskId> above = auction::lineage_of(spec);
    const auto waiter = TaskId::from_hex(spec.within);
    if (waiter && above.empty()) above.push_back(*waiter);
    return above;
}

// News ends a wait in the queue of a limit, so its timer is only for the timeout.
Probed pending_in_queue(const auction::Wait& wait, Moment now) {
    if (wait.until_ms == 0) return {};
    const std::uint64_t now_ms = wall_ms(now.mesh_time());
    if (now_ms >= wait.until_ms) return {.left = share_requested_again};
    return {.left = std::chrono::milliseconds{wait.until_ms - now_ms}};
}

LockRequest lock_request(const auction::Wait& wait, const OwningRun& run) {
    return {run, wait.topics().front()};
}

// A block that has only requested locks and reservations has nothing that could be out of date.
bool has_used_lock(const RunSteps& run, const CallRecord& lock) {
    return lock.result != nullptr &&
           std::ranges::any_of(run.history.calls(), [&](const auto& call) {
               if (call.second.first <= lock.first) return false;
               const auto step = run.steps.find(call.first);
               if (step == run.steps.end() || !step->second.wait) return true;
               const Owned owned = step->second.wait->owned;
               return owned != Owned::lock && owned != Owned::reservation;
           });
}

std::string text_in_choice(const TaskChoice& choice, std::string_view field) {
    const auto* text = choice.value[field].as<std::string>();
    return text == nullptr ? std::string() : *text;
}

TaskHoldRecord hold_after(const TaskChoice& choice, const auction::Wait* wait,
                          const OwningRun& run) {
    TaskHoldRecord record{run, text_in_choice(choice, "limit"), text_in_choice(choice, "id")};
    if (wait != nullptr)
        record = {.run = run, .limit = wait->subject, .id = wait->id, .revises = true};
    record.spent = spent_in(choice);
    record.is_unpaid = unpaid_until(choice).has_value();
    // The next attempt does not resume a failed block that has no wait.
    record.is_closed = choice.how == ChoiceKind::released ||
                       (choice.how == ChoiceKind::settled && wait == nullptr);
    return record;
}

}  // namespace

Owned owned_by(const TaskWait& request) {
    if (request.motion) return Owned::vote;
    if (request.reservation) return Owned::reservation;
    return request.key ? Owned::lock : Owned::nothing;
}

void describe_owned(auction::Wait& wait, const TaskWait& request, std::string id) {
    wait.owned = owned_by(request);
    wait.subject = request.key.value_or(id);
    if (request.reservation) {
        wait.subject = request.reservation->limit;
        wait.outcome = encoded(reservation_request(*request.reservation, id));
    }
    wait.id = std::move(id);
}

OwnedWaits::OwnedWaits(const Cores& cores)
    : workers_(cores.auctions.workers()),
      custodian_(cores.auctions.custodian()),
      calls_(cores.calls),
      blobs_(cores.blobs),
      gossip_(cores.gossip),
      owners_(cores, [this](const Possession& owned, OwnerState owner,
                            const Turn& turn) { return visit(owned, owner, turn); }),
      locks_(cores, owners_, news_),
      orders_(cores, owners_, news_),
      holds_(cores, owners_, news_),
      votes_(cores, owners_, news_) {}

// A run may have continued under a later epoch.
OwningRun OwnedWaits::run_of(const RunSteps& run) {
    const auto state = workers_.follow_run(run.award);
    return {run.award.task, state ? state->epoch.round : run.epoch.round};
}

std::optional<Error> OwnedWaits::fault_in(const RunSteps& run, const TaskWait& request) const {
    const int things =
        (request.key ? 1 : 0) + (request.reservation ? 1 : 0) + (request.motion ? 1 : 0);
    const bool has_more = (request.duration && !request.reservation) || !request.types.empty() ||
                          !request.subject.empty() || request.since_ms != 0 || request.question ||
                          request.task;
    if (request.kind != TaskStepKind::owned || things != 1 || has_more) {
        return step_malformed("a wait for a lock, a reservation or a vote takes nothing else");
    }
    const CallRecord* call = run.history.find(request.name);
    if (!request.motion && call != nullptr && !call->inside.empty()) {
        return step_malformed(
            "a lock or reservation cannot begin inside a step, which may run again after its "
            "block; put it around the step");
    }
    const auto known = run.steps.find(request.name);
    if (known != run.steps.end() && known->second.wait &&
        known->second.wait->owned != owned_by(request)) {
        return Error{
            ErrorCode::conflict, "step_repeated",
            "the task already has a wait of another kind named '" + printable(request.name) + "'",
            "give each step of a task its own name", Changed::no};
    }
    if (request.reservation) {
        const Duration timeout = request.duration.value_or(Duration{0});
        if (timeout < Duration{0} || timeout > limits::task_wait_max)
            return step_malformed("a wait lasts at most 366 days");
        return fault_in_reservation(reservation_request(*request.reservation, {}));
    }
    if (request.motion) {
        if (!request.motion->id.empty())
            return step_malformed("the node chooses the id of a wait's vote");
        const auto terms = vote_terms_of(*request.motion);
        return terms ? std::nullopt : std::optional(terms.error());
    }
    const std::string key = request.key.value_or("");
    if (key.size() <= task_lock_key_bytes && crdt::is_key(key) &&
        first_broken(key) == std::string::npos) {
        return std::nullopt;
    }
    return step_malformed("'" + printable(auction::cut_text(key)) +
                          "' is not a valid key of a lock; expected 1 to 200 bytes of text in "
                          "non-empty segments between '/'");
}

void OwnedWaits::enqueue(auction::Wait& wait, const TaskWait& request, Moment now) const {
    if (!request.reservation) return;
    const bool queues = request.duration != Duration{0};
    wait.since_ms = queues ? wall_ms(now.mesh_time()) : 0;
    wait.until_ms = 0;
    if (!queues || !request.duration) return;
    const auto timeout = std::chrono::ceil<std::chrono::milliseconds>(*request.duration);
    wait.until_ms = wait.since_ms + static_cast<std::uint64_t>(timeout.count());
}

OwnedThen OwnedWaits::as_probed(const auction::Wait& wait, Started then) {
    return [this, name = wait.name, owned = wait.owned, then = std::move(then)](
               const Result<Value>& outcome, const Turn& turn) {
        if (!outcome) return then(tl::unexpected(outcome.error()), turn);
        const auto* fields = outcome->as<Value::Map>();
        if (fields == nullptr) return then(Probed{}, turn);
        Value::Map details = *fields;
        details["kind"] = std::string(name_of(owned));
        details.erase("value");
        auto value = stored_value(blobs_, (*outcome)["value"], limits::value_bytes, turn);
        if (!value) return then(tl::unexpected(value.error()), turn);
        then(Probed{Probed::State::succeeded,
                    {name, TaskStepKind::owned, false, std::move(*value), value_bytes(details),
                     wall_ms(turn.now.wall)}},
             turn);
    };
}

void OwnedWaits::pursue(const RunSteps& run, const NamedStep& step, const Started& then,
                        const Turn& turn) {
    if (step.is_of_earlier_life) return resume(run, step, then, turn);
    const auction::Wait wait = step.wait.value_or(auction::Wait{});
    if (wait.owned == Owned::reservation) return reserve(run, step, then, turn);
    const OwnedThen on_outcome = as_probed(wait, then);
    if (wait.owned == Owned::lock) {
        if (step.request) return join(run, wait, on_outcome, turn);
        return locks_.probe(wait.subject, lock_request(wait, {}).ticket, on_outcome, turn);
    }
    if (!step.request) return votes_.probe(wait.id, on_outcome, turn);
    Motion motion = step.request->motion.value_or(Motion{});
    motion.id = wait.id;
    votes_.open(motion, on_outcome, turn);
}

void OwnedWaits::reserve(const RunSteps& run, const NamedStep& step, const Started& then,
                         const Turn& turn) {
    const auction::Wait wait = step.wait.value_or(auction::Wait{});
    Decoder decoder;
    HoldRequest request{.run = run_of(run),
                        .ask = decoded<ReserveAsk>(decoder, wait.outcome).value_or(ReserveAsk{}),
                        .opens = step.request.has_value()};
    if (const auto state = workers_.follow_run(run.award); state && wait.since_ms != 0) {
        request.place = {wait.since_ms, request.ask.amount, tasks_above(state->record->spec),
                         wait.until_ms};
    } else if (wait.since_ms != 0) {
        return then(Probed{}, turn);  // the run is over
    }
    const auto on_probed = [wait, then](Result<Probed> probed, const Turn& at) {
        if (probed && !probed->has_entry()) {
            probed = wait.since_ms != 0 ? pending_in_queue(wait, at.now)
                                        : Probed{.left = share_requested_again};
        }
        then(std::move(probed), at);
    };
    // A client that opens the block again takes its timeout from the details.
    const auto on_outcome = [wait, next = as_probed(wait, on_probed)](const Result<Value>& outcome,
                                                                      const Turn& at) {
        const auto* given = outcome ? outcome->as<Value::Map>() : nullptr;
        if (given == nullptr || (wait.since_ms != 0 && wait.until_ms == 0))
            return next(outcome, at);
        Value::Map details = *given;
        details["timeout_ms"] = static_cast<std::int64_t>(wait.until_ms - wait.since_ms);
        next(Value(std::move(details)), at);
    };
    holds_.reserve(request, on_outcome, turn);
}

void OwnedWaits::join(const RunSteps& run, const auction::Wait& wait, const OwnedThen& then,
                      const Turn& turn) {
    const auto state = workers_.follow_run(run.award);
    const auto above = state ? auction::lineage_of(state->record->spec) : std::vector<TaskId>();
    locks_.join(wait.subject, lock_request(wait, run_of(run)), above, then, turn);
}

void OwnedWaits::resume(const RunSteps& run, const NamedStep& step, const Started& then,
                        const Turn& turn) {
    const auction::Wait wait = step.wait.value_or(auction::Wait{});
    if (wait.owned == Owned::vote) {
        const auto on_probed = [then](Result<Probed> probed, const Turn& at) {
            if (!probed && probed.error().code == ErrorCode::not_found) probed = Probed{};
            then(std::move(probed), at);
        };
        return votes_.probe(wait.id, as_probed(wait, on_probed), turn);
    }
    const CallRecord* call = run.history.find(wait.name);
    if (wait.owned == Owned::reservation || call == nullptr || !has_used_lock(run, *call)) {
        const auto on_abandoned = [then](bool is_done, const Turn& at) {
            if (is_done) return then(Probed{}, at);
            then(failure(ErrorCode::no_quorum, "no_quorum", "no quorum responded"), at);
        };
        const auto on_taken = [this, wait, then, on_abandoned, owner = run_of(run)](
                                  const Result<Value>& is_taken, const Turn& at) {
            if (!is_taken) return then(tl::unexpected(is_taken.error()), at);
            if (*is_taken == Value(true)) return then(Probed{.left = Duration{0}}, at);
            abandon(wait, owner, on_abandoned, at);
        };
        const bool keeps_place =
            wait.since_ms != 0 && step.request && step.request->reservation &&
            encoded(reservation_request(*step.request->reservation, wait.id)) == wait.outcome;
        if (!keeps_place) return on_taken(Value(false), turn);
        return holds_.take_over({run_of(run), wait.subject, wait.id}, on_taken, turn);
    }
    // The node ends the task itself, because a handler could catch the error and go on.
    const auto on_resumed = [this, then, name = wait.name,
                             award = award_text(run.award.task, run.award.epoch)](
                                const Result<Probed>& probed, const Turn& at) {
        then(probed, at);
        if (probed || probed.error().name != "lock_interrupted") return;
        const std::string why =
            probed.error().message +
            "; to repeat the block and all later steps, requeue it with --from-step " +
            shell_word(name);
        // A failure that names no escaped call would strike the failures that the handler caught.
        calls_.ask(
            TaskFailAsk{.award = award, .reason = why, .retry = false, .where = {{name}, name}});
    };
    locks_.resume(wait.subject, lock_request(wait, run_of(run)),
                  detail::unpacked(call->result->details), as_probed(wait, on_resumed), turn);
}

void OwnedWaits::probe(const auction::Wait& wait, const WaitProbes::Then& then, const Turn& turn) {
    if (wait.owned == Owned::order) {
        const auto on_probed = [then](std::optional<Duration> again, const Turn& at) {
            if (!again) return then({Probed::State::succeeded}, at);
            then({.left = *again == Duration{0} ? std::nullopt : again}, at);
        };
        return orders_.probe(wait, on_probed, turn);
    }
    if (wait.owned == Owned::reservation) return probe_hold(wait, then, turn);
    const OwnedThen on_outcome = as_probed(wait, [then](Result<Probed> probed, const Turn& at) {
        if (probed) return then(std::move(*probed), at);
        if (probed.error().code == ErrorCode::not_found) return then({Probed::State::missing}, at);
        then({.left = owned_probed_again, .is_retry = true}, at);
    });
    if (wait.owned == Owned::vote) return votes_.probe(wait.id, on_outcome, turn);
    locks_.probe(wait.subject, lock_request(wait, {}).ticket, on_outcome, turn);
}

// Only a run can request the reservation, so the task is woken without an entry.
void OwnedWaits::probe_hold(const auction::Wait& wait, const WaitProbes::Then& then,
                            const Turn& turn) {
    const Probed due{Probed::State::missing};
    if (wait.since_ms == 0) {
        const bool is_due = wall_ms(turn.now.wall) >= wait.until_ms;
        return then(is_due ? due : Probed{.left = share_requested_again}, turn);
    }
    if (wait.until_ms != 0 && wall_ms(turn.now.mesh_time()) >= wait.until_ms)
        return then(due, turn);
    const auto on_probed = [wait, then, due](bool is_due, const Turn& at) {
        then(is_due ? due : pending_in_queue(wait, at.now), at);
    };
    const TaskId task = TaskId::from_hex(task_of_question(wait.id)).value_or(TaskId{});
    holds_.probe({{task}, wait.subject, wait.id}, on_probed, turn);
}

void OwnedWaits::abandon(const auction::Wait& wait, const OwningRun& run, const OwnedDone& done,
                         const Turn& turn) {
    if (wait.owned == Owned::lock)
        return locks_.leave(wait.subject, lock_request(wait, run), done, turn);
    if (wait.owned == Owned::vote) return votes_.abandon(wait.id, done, turn);
    holds_.cancel({run, wait.subject, wait.id}, done, turn);
}

void OwnedWaits::apply(const TaskChoice& choice, const auction::Wait* wait, const OwningRun& run,
                       const OwnedDone& done, const Turn& turn) {
    if (wait != nullptr && wait->owned != Owned::reservation) {
        const bool unlocks = wait->owned == Owned::lock && choice.how == ChoiceKind::released;
        return unlocks ? abandon(*wait, run, done, turn) : done(true, turn);
    }
    const TaskHoldRecord record = hold_after(choice, wait, run);
    if (record.id.empty()) return done(true, turn);
    const bool is_discarded = choice.value["discarded"] == Value(true);
    holds_.store(record, is_discarded ? HoldWrite::discarded : HoldWrite::by_run, done, turn);
}

bool OwnedWaits::may_lack(const TaskChoice& choice, const auction::Wait* wait, const OwningRun& run,
                          const Turn& turn) {
    if (wait != nullptr && wait->owned == Owned::lock) {
        return locks_.may_have(wait->subject, lock_request(*wait, run).ticket, turn);
    }
    return holds_.may_be_open(hold_after(choice, wait, run), turn);
}

bool OwnedWaits::visit(const Possession& owned, OwnerState owner, const Turn& turn) {
    if (owned.kind == Owned::order) return orders_.visit(owned, owner, turn);
    if (owned.kind == Owned::vote) return votes_.visit(owned, owner, turn);
    const bool is_hold = owned.kind == Owned::reservation;
    const auto go_on = [this, owned, owner, is_hold](const Turn& at) {
        return is_hold ? holds_.visit(owned, owner, at) : locks_.visit(owned, owner, at);
    };
    const bool was_requeued = custodian_.has_unfinished(owned.task);
    if (!owner.has_ended || was_requeued ||
        !(is_hold ? holds_.ends_with(owned, owner, turn) : locks_.is_held_by(owned, turn))) {
        return go_on(turn);
    }
    // A step of the holder, or of one of its subtasks, may still be running, and then settle.
    calls_.ask(TaskPeekAsk{owned.task, true}, [go_on](const Result<TaskInfo>& task,
                                                      const Turn& at) {
        const bool has_stopped = task ? auction::is_final(task->state) : !may_pass(task.error());
        if (has_stopped) go_on(at);
    });
    return true;
}

void OwnedWaits::on_tick(const Turn& turn) {
    locks_.on_tick(turn);
    orders_.on_tick(turn);
    holds_.on_tick(turn);
    votes_.on_tick(turn);
    owners_.on_tick(turn);
}

std::optional<BootTime> OwnedWaits::next_deadline() const {
    if (!news_.empty()) return BootTime{};
    return earlier(
        earlier(earlier(locks_.next_deadline(), orders_.next_deadline()), holds_.next_deadline()),
        earlier(votes_.next_deadline(), owners_.next_deadline()));
}

}  // namespace starling::node
