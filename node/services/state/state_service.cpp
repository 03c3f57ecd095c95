#include "node/services/state/state_service.hpp"

#include "base/blob_ref.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/far_members.hpp"
#include "node/kit/latency.hpp"
#include "node/kit/mesh_level.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/state/shared_errors.hpp"
#include "node/services/state/state_operations.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t current_per_turn = 256;  // values that a new watch is told in one turn

bool publishes(const WriteStep& step) {
    return step.action == WriteAction::publish;
}

// A node that had an older policy or contract would check its writes against that.
bool must_reach_all(std::string_view key) {
    return key == policy_key || key.starts_with(contract_prefix);
}

bool is_hidden(std::string_view key, std::string_view prefix) {
    return !hidden_range(key, prefix).empty();
}

// Where a scan continues once it has read `key`: a hidden range is skipped in one step.
std::string resume_after(const std::string& key, std::string_view prefix) {
    const std::string_view range = hidden_range(key, prefix);
    return range.empty() ? key : std::max(key, std::string(range) + '\xff');
}

std::vector<crdt::View> settled(std::vector<crdt::View> views, const Policy& policy) {
    for (crdt::View& view : views) settle_view(view, policy);
    return views;
}

// Whether one of the later changes belongs to the same transaction, and lies under the prefix.
bool is_continued(const crdt::Change& change, std::span<const crdt::Change> later,
                  std::string_view prefix) {
    if (change.type != crdt::Type::agreed || change.ends_batch) return false;
    for (const crdt::Change& next : later) {
        if (next.key.starts_with(reserved_prefix)) break;
        if (next.key.starts_with(prefix) && !has_only_acts(next)) return true;
        if (next.ends_batch) break;
    }
    return false;
}

// The acts on a strict key outlive its value. False: the key has none.
bool keep_only_acts(crdt::View& view) {
    auto record = quorum::Record::without_value(view.value);
    if (!record || record->acts.empty()) return false;
    record->expire();
    view.value = record->bytes();
    view.expires_ms = 0;
    return true;
}

}  // namespace

std::vector<crdt::View> StateService::read(const std::string& key, const Turn& turn) {
    const Policy& rules = policy(turn);
    const KeyStorage storage = rules.storage_of(key);
    if (!is_persistent(storage)) return volatile_.read(key, turn.now.boot_time);
    const std::uint64_t now_ms = wall_ms(turn.now.wall);
    auto views = settled(store_.read(key, turn.out, needs_voters(storage) ? 0 : now_ms), rules);
    std::erase_if(views, [&](const crdt::View& view) { return !is_shown(rules, view); });
    const bool is_over = !views.empty() && crdt::has_expired(views.front().expires_ms, now_ms);
    if (is_over && !keep_only_acts(views.front())) views.clear();
    return views;
}

Entry StateService::entry(const crdt::View& view, const Turn& turn) {
    Entry entry = entry_of(view, turn.now.wall);
    entry.behind = view.type == crdt::Type::agreed && strict_.is_behind(view.value);
    return entry;
}

void StateService::on(CallId call, const WriteAsk& ask, const Turn& turn) {
    const Policy& rules = policy(turn);
    if (const auto refused = refusal_of(ask, turn)) return turn.out.answer(call, Failed{*refused});
    if (!ask.is_transaction && volatile_.concerns(ask)) return volatile_.write(call, ask, turn);
    auto rounded = with_rounded_vectors(rules, ask.steps);
    if (!rounded) return turn.out.answer(call, Failed{rounded.error()});
    if (!rounded->empty())
        return on(call,
                  WriteAsk{std::move(*rounded), ask.options, ask.is_transaction, ask.act_marks},
                  turn);
    if (ask.is_transaction) return transactions_.write(call, ask, turn);
    const auto is_strict = [&](const WriteStep& step) {
        return !publishes(step) && needs_voters(rules.storage_of(step.key));
    };
    if (std::ranges::any_of(ask.steps, is_strict)) {
        WriteAsk strict = ask;
        WriteStep& first = strict.steps.front();
        const bool is_contract = first.key.starts_with(contract_prefix);
        const auto fault =
            is_contract ? fault_in_contract(first, turn) : fault_in_policy(strict, turn);
        if (fault) return turn.out.answer(call, Failed{*fault});
        if (must_reach_all(first.key)) {
            strict.options.copies = static_cast<std::uint32_t>(gossip_.alive_count());
        }
        if (!first.key.starts_with(reserved_prefix)) {
            decisions_.begin(call, DecisionKind::strict_write, ask.options.agent,
                             turn.now.boot_time);
        }
        return strict_.write(call, strict, turn);
    }
    write_shared(call, ask, turn);
}

Result<std::vector<crdt::Operation>> StateService::operations_of(const WriteAsk& ask,
                                                                 const Turn& turn) {
    const auto depth = mesh_level_.current() >= level_16 ? crdt::Depth::nested : crdt::Depth::top;
    std::vector<crdt::Operation> operations;
    for (const WriteStep& step : ask.steps) {
        auto views = reads_its_key(step) ? read(step.key, turn) : std::vector<crdt::View>();
        auto fault =
            publishes(step) ? hooks_.no_room_for_event(step.key) : disk_.insert_values(step, views);
        if (fault) return tl::unexpected(std::move(*fault));
        const StepSetting setting{store_.next_dot(), turn.now.wall, depth};
        auto operation = reads_its_key(step) ? operation_on(step, views, operations, setting)
                                             : operation_of(step);
        if (!operation) return tl::unexpected(operation.error());
        const std::uint64_t deadline =
            deadline_of(step, rules_.policy(), turn.now.wall, operation->expires_ms);
        if (deadline != 0) operation->expires_ms = deadline;
        operations.push_back(std::move(*operation));
    }
    auto fault = changed_meanwhile(ask.steps, turn);
    if (!fault) fault = broken_contract(ask.steps, operations);
    if (fault) return tl::unexpected(std::move(*fault));
    return operations;
}

bool StateService::uses_disk(const WriteAsk& ask, const Turn& turn) {
    (void)policy(turn);  // the newest counts
    return !ask.is_transaction && std::ranges::any_of(ask.steps, [&](const WriteStep& step) {
        return disk_.concerns(step, turn.out);
    });
}

BlobWrites::Needs StateService::prepare(const WriteAsk& ask, bool may_store, const Turn& turn) {
    BlobWrites::Needs needs;
    if (!uses_disk(ask, turn) || refusal_of(ask, turn)) return needs;
    for (const WriteStep& step : ask.steps)
        std::ranges::copy(disk_.reads_of(step, turn.out), std::back_inserter(needs.reads));
    const auto operations = operations_of(ask, turn);
    if (operations && may_store) needs.blobs = disk_.store(ask.steps, *operations, turn);
    return needs;
}

void StateService::write_shared(CallId call, const WriteAsk& ask, const Turn& turn) {
    WriteOptions options = ask.options;
    std::vector<crdt::Operation> plain;
    for (const WriteStep& step : ask.steps) {
        if (!options.id.empty()) plain.push_back(operation_of(step));
    }
    // Events and the writes of 6ab1d7b have ids without a stamp.
    const auto unstamped = store_.first_write(options.id, plain);
    const bool is_relative = std::ranges::any_of(ask.steps, [](const WriteStep& step) {
        return step.action == WriteAction::patch || step.derived;
    });
    if (unstamped && is_relative) {  // it made another value of what was there then
        return turn.out.answer(call, Ok{Written{version_text(*unstamped), 1}});
    }
    if (!unstamped && !std::ranges::all_of(ask.steps, publishes)) {
        options.id = stamped_id(options.id, ask.steps);
    }
    if (std::ranges::any_of(ask.steps, publishes)) {
        options.copies = std::max(options.copies, copies_of_events());
    }
    if (store_.first_write(options.id, plain)) {  // the store returns its version, or id_differs
        return write(call, std::move(plain), options, {}, turn);
    }
    auto operations = operations_of(ask, turn);
    const auto fault =
        operations ? disk_.insert_references(ask.steps, *operations) : operations.error();
    if (fault) return turn.out.answer(call, Failed{*fault});
    for (const WriteStep& step : ask.steps) {
        if (!publishes(step)) reclaimer_.make_way(step.key, turn);
    }
    const crdt::Dot first = store_.next_dot();
    write(call, std::move(*operations), options, {}, turn);
    steps_.on_written(ask, first, turn);
}

// An event is told to others: it is to outlive this node's disk.
std::uint32_t StateService::copies_of_events() const {
    return gossip_.belonging_count() > 1 ? 2 : 1;
}

void StateService::write(std::optional<CallId> call, std::vector<crdt::Operation> operations,
                         const WriteOptions& options, const std::string& agreed, const Turn& turn) {
    const crdt::WriteInfo info{.agent = options.agent,
                               .reason = options.reason,
                               .trace = options.trace,
                               .idempotency_key = options.id,
                               .copies = std::max<std::uint64_t>(1, options.copies)};
    const bool awaits_all = !agreed.empty() && must_reach_all(operations.back().key);
    crdt::add_spreads(operations, options.id);
    auto seen = notice_of(operations);
    pack_vectors(rules_.policy(), operations);
    const auto written =
        store_.write(std::move(operations), info, turn.neighbours, turn.now, turn.out);
    if (!call) return;
    if (!written) {
        Error error = written.error();
        if (!agreed.empty()) error.changed = Changed::yes;  // the voters have committed it
        return turn.out.answer(*call, Failed{std::move(error)});
    }
    Waiting writer{*call, agreed.empty() ? version_text(*written) : agreed, info.copies,
                   turn.now.boot_time + options.within, std::move(seen)};
    // A write that was repeated here, but made on another node, is on two.
    const bool is_own = written->origin == store_.origin();
    if (STARLING_MUTANT(65, info.copies == 1 || !is_own, true)) {
        return tell_written(writer, is_own ? info.copies : std::min<std::uint64_t>(info.copies, 2),
                            turn);
    }
    if (awaits_all) store_.await_copies(written->counter, live_peers(gossip_));
    waiting_.emplace(written->counter, std::move(writer));
}

// The version of a write names its last operation.
std::optional<GroupSeenAsk> StateService::notice_of(
    const std::vector<crdt::Operation>& operations) const {
    if (operations.empty() || operations.back().type != crdt::Type::event) return std::nullopt;
    const Policy::Notice* notice = rules_.policy().notice_of(operations.back().key);
    if (notice == nullptr) return std::nullopt;
    const Bytes& event = operations.back().value;
    return {{notice->groups, detail::unpacked(event), {}, notice->within, crdt::spread_in(event)}};
}

void StateService::tell_written(const Waiting& writer, std::uint64_t copies, const Turn& turn) {
    Written written{writer.version, static_cast<std::uint32_t>(copies)};
    if (!writer.seen) return turn.out.answer(writer.call, Ok{std::move(written)});
    GroupSeenAsk seen = *writer.seen;
    seen.version = writer.version;
    notifying_[writer.call] = calls_.ask(
        std::move(seen),
        [this, call = writer.call, written](const Result<GroupsUnseen>& unseen, const Turn& later) {
            notifying_.erase(call);
            if (unseen && unseen->groups.empty()) return later.out.answer(call, Ok{written});
            later.out.answer(
                call, Failed{unseen ? not_seen(written.version, unseen->groups) : unseen.error()});
        });
}

void StateService::write_agreed(AgreedCopy copy, const Turn& turn) {
    if (copy.is_last) {
        return write(std::nullopt, {crdt::Operation::clear(copy.key, crdt::Type::agreed)}, {}, {},
                     turn);
    }
    std::optional<std::vector<crdt::Operation>> operations(std::in_place);
    for (const CopyHook& hook : hooks_.copies) {
        if (copy.key.starts_with(hook.prefix)) operations = hook.operations(copy, turn);
    }
    if (!operations) {
        strict_.on_copy(copy.key, turn.now.boot_time);  // a voter looks again
        if (copy.program) turn.out.answer(*copy.program, not_enough_copies(copy.version, 2));
        return;
    }
    for (crdt::Operation& each : *operations) {  // the values that a handler has committed
        if (each.verb != crdt::Verb::assign || !crdt::is_register(each.type)) continue;
        each.expires_ms = deadline_of(WriteStep::set(each.key, {}), rules_.policy(), turn.now.wall);
    }
    const auto record =
        copy.record.empty() ? std::nullopt : quorum::Record::without_value(copy.record);
    operations->push_back(crdt::Operation::agree(copy.key, copy.version, std::move(copy.record)));
    operations->back().expires_ms = record ? record->expires_ms : 0;
    operations->back().is_expiry = copy.is_expiry && (!record || record->is_hidden());
    write(copy.program, std::move(*operations), copy.options, std::to_string(copy.made), turn);
}

std::optional<Error> StateService::changed_meanwhile(const std::vector<WriteStep>& steps,
                                                     const Turn& turn) {
    for (const WriteStep& step : steps) {
        if (!step.if_version || publishes(step)) continue;
        const auto views = read(step.key, turn);
        const bool is_there = std::ranges::any_of(
            views, [&](const crdt::View& view) { return version_text(view) == *step.if_version; });
        if (is_there || (views.empty() && step.if_version->empty())) continue;
        const bool is_number =
            step.if_version->find_first_not_of("0123456789") == std::string::npos;
        if (is_number && !step.if_version->empty()) return version_needs_strict(step);
        return conflict_about(step.key, views, turn.now.wall);
    }
    return std::nullopt;
}

void StateService::on(CallId call, const GetAsk& ask, const Turn& turn) {
    EntryPage answer;
    answer.as_of = as_of(turn.now.boot_time);
    std::size_t bytes = 0;
    for (const crdt::View& view : read(ask.key, turn)) {
        if (ask.type && type_of(*ask.type) != view.type) continue;
        if (!ask.with_acts && has_only_acts(view)) continue;
        answer.entries.push_back(entry(view, turn));
        bytes += size_of(view);
    }
    if (bytes > limits::page_bytes) {
        turn.out.answer(call,
                        Failed{Error{ErrorCode::invalid, "entry_too_large",
                                     "the values of " + ask.key + " take " + std::to_string(bytes) +
                                         " bytes, but a page holds at most " +
                                         std::to_string(limits::page_bytes),
                                     "store a large set as one key per element", Changed::no}});
        return;
    }
    turn.out.answer(call, Ok{std::move(answer)});
}

void StateService::on(CallId call, const LatestAsk& ask, const Turn& turn) {
    if (needs_voters(policy(turn).storage_of(ask.key))) return strict_.read(call, ask, turn);
    turn.out.answer(call,
                    Failed{Error{ErrorCode::invalid, "key_not_strict",
                                 "'" + ask.key +
                                     "' is a shared key, but reading the latest value from a "
                                     "quorum requires a strict key",
                                 "make its prefix strict: starling help apply", Changed::no}});
}

void StateService::on(CallId call, const WatchAsk& ask, const Turn& /*turn*/) {
    watchers_.add(call, ask.prefix, ask.changes_only);
}

std::optional<Duration> StateService::as_of(BootTime now) const {
    const auto moment = gossip_.as_of(now);
    if (!moment || !store_.has_caught_up()) return std::nullopt;
    return now - *moment;
}

void StateService::on_call_ended(CallId call) {
    strict_.on_call_ended(call);
    transactions_.on_call_ended(call);
    watchers_.remove(call);
    if (const auto seeing = notifying_.extract(call)) calls_.end(seeing.mapped());
    end_waits([&](std::uint64_t /*counter*/, const Waiting& wait) { return wait.call == call; });
}

template <class Ends>
void StateService::end_waits(Ends ends) {
    for (auto it = waiting_.begin(); it != waiting_.end();) {
        const std::uint64_t counter = it->first;
        if (!ends(counter, it->second)) {
            ++it;
            continue;
        }
        it = waiting_.erase(it);
        if (!waiting_.contains(counter)) store_.forget_copies(counter);
    }
}

void StateService::on_tick(const Turn& turn) {
    (void)policy(turn);  // the newest counts
    transactions_.on_tick(turn);
    for (AgreedCopy& copy : strict_.on_tick(turn)) write_agreed(std::move(copy), turn);
    for (const auto& [call, key] : strict_.take_readers()) on(call, GetAsk{key, {}}, turn);
    tell_changes(turn);  // a changed copy makes room for the next strict removal
    reclaimer_.on_tick(turn);
    tell_changes(turn);
    for (const crdt::Change& change : volatile_.on_tick(turn)) tell_change(change, {}, turn);
    (void)policy(turn);  // the other services must see a policy that this tick has written
    tell_current(turn);
    seek_copies(turn);
    tell_copies(turn);
    give_up_copies(turn);
}

std::optional<BootTime> StateService::next_deadline() const {
    std::optional<BootTime> next = earlier(strict_.next_deadline(), reclaimer_.next_deadline());
    for (const CallId call : watchers_.behind()) {
        if (!watchers_.at(call).at_end || store_.has_caught_up()) next = BootTime{};  // at once
    }
    for (const auto& [counter, wait] : waiting_) next = earlier(next, wait.deadline);
    return earlier(earlier(next, transactions_.next_deadline()), volatile_.next_deadline());
}

void StateService::tell_changes(const Turn& turn) {
    const std::vector<crdt::Change> changes = store_.take_changes();
    std::span later(changes);
    for (const crdt::Change& change : changes) {
        later = later.subspan(1);
        if (change.type == crdt::Type::agreed) strict_.on_copy(change.key, turn.now.boot_time);
        for (const ChangeHook& hook : hooks_.changes) {
            if (change.key.starts_with(hook.prefix)) hook.on_change(change, turn);
        }
        if (change.cause == crdt::Cause::remote) {
            count_latency(staleness_, age_of(change.time, turn.now.wall));
        }
        steps_.on_change(change, turn);
        tell_change(change, count_change(change, turn), turn, later);
    }
}

std::optional<crdt::View> StateService::count_change(const crdt::Change& change, const Turn& turn) {
    ++changes_;
    if (!change.contest) return std::nullopt;
    crdt::View view = *change.contest;
    const ConflictRule rule = policy(turn).conflict_rule(view.key);
    const bool differs = settle_view(view, rules_.policy());
    ++(view.conflicted && rule.merge != Merge::latest ? conflicts_listed_ : conflicts_settled_);
    return differs ? std::optional(std::move(view)) : std::nullopt;
}

void StateService::measure(Metrics& metrics) const {
    metrics.counters.push_back({"state_changes", changes_});
    metrics.counters.push_back({"state_conflicts_settled", conflicts_settled_});
    metrics.counters.push_back({"state_conflicts_listed", conflicts_listed_});
}

void StateService::tell_change(const crdt::Change& change, const std::optional<crdt::View>& view,
                               const Turn& turn, std::span<const crdt::Change> later) {
    const std::vector<CallId> calls = watchers_.of_key(change.key);
    if (calls.empty() || !is_shown(policy(turn), change) || has_only_acts(change)) return;
    std::optional<StateChange> record;
    for (const CallId call : calls) {
        const Watcher& watcher = watchers_.at(call);
        if (watchers_.behind().contains(call) && change.key > watcher.passed) continue;  // I1
        if (is_hidden(change.key, watcher.prefix)) continue;
        if (STARLING_MUTANT(61, false, change.ends_batch && !change.after)) continue;
        if (!record) {
            record = state_change_of(change, view, turn.now.wall);
            const bool is_copy = change.type == crdt::Type::agreed && change.after;
            record->entry.behind = is_copy && strict_.is_behind(*change.after);
        }
        record->partial =
            !watchers_.behind().contains(call) && is_continued(change, later, watcher.prefix);
        turn.out.stream(call, Ok{*record});
    }
}

void StateService::tell_current(const Turn& turn) {
    if (watchers_.behind().empty()) return;
    const Policy& rules = policy(turn);
    for (const CallId call : std::set(watchers_.behind())) {
        Watcher& watcher = watchers_.at(call);
        const auto views =
            settled(list({watcher.prefix, watcher.passed, current_per_turn}, turn), rules);
        for (const crdt::View& view : views) {
            if (!is_shown(rules, view) || is_hidden(view.key, watcher.prefix)) continue;
            if (has_only_acts(view)) continue;
            StateChange record;
            record.phase = Phase::current;
            record.entry = entry(view, turn);
            turn.out.stream(call, Ok{std::move(record)});
        }
        if (!views.empty()) watcher.passed = resume_after(views.back().key, watcher.prefix);
        watcher.at_end = views.size() < current_per_turn;
        if (!watcher.at_end || !store_.has_caught_up()) continue;
        watchers_.set_caught_up(call);
        StateChange caught_up;
        caught_up.phase = Phase::caught_up;
        turn.out.stream(call, Ok{std::move(caught_up)});
    }
}

void StateService::seek_copies(const Turn& turn) {
    if (!store_.copies_need_members(turn.neighbours.size(), turn.now.boot_time)) return;
    // Without a quorum, this node may be cut off, and its dead members may be alive.
    if (registers_.reachable() >= registers_.needed()) store_.keep_awaiting(live_peers(gossip_));
    store_.ask_far_copies(far_members(gossip_), turn.neighbours.size(), turn.now, turn.out);
}

void StateService::tell_copies(const Turn& turn) {
    for (const crdt::CopiesReached& reached : store_.take_copies()) {
        const auto [first, last] = waiting_.equal_range(reached.counter);
        for (auto it = first; it != last; ++it) {
            tell_written(it->second, reached.copies, turn);
        }
        waiting_.erase(first, last);
    }
}

void StateService::give_up_copies(const Turn& turn) {
    end_waits([&](std::uint64_t counter, const Waiting& wait) {
        if (turn.now.boot_time < wait.deadline) return false;
        STARLING_PROBE(copies_given_up);
        turn.out.answer(wait.call, not_enough_copies(counter, wait.wanted));
        return true;
    });
}

STARLING_REGISTER_SERVICE(StateService)

}  // namespace starling::node
