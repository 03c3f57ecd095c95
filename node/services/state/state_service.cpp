#include "node/services/state/state_service.hpp"

#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "node/kit/far_members.hpp"
#include "node/kit/latency.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/state/shared_errors.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t current_per_turn = 256;  // values that a new watch is told in one turn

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

Failed too_large_to_read(const crdt::View& view) {
    return {Error{ErrorCode::invalid, "entry_too_large",
                  "the values of " + view.key + " take " + std::to_string(size_of(view)) +
                      " bytes, but a response holds at most 64 MiB and 2,000,000 elements",
                  "read the key with starling export, or divide it among several keys",
                  Changed::no}};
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
    const std::uint64_t now_ms = wall_ms(turn.now.mesh_time());
    auto views = settled(store_.read(key, turn.out, needs_voters(storage) ? 0 : now_ms), rules);
    std::erase_if(views, [&](const crdt::View& view) { return !is_shown(rules, view); });
    const bool is_over = !views.empty() && crdt::has_expired(views.front().expires_ms, now_ms);
    if (is_over && !keep_only_acts(views.front())) views.clear();
    return views;
}

Entry StateService::entry(const crdt::View& view, const Turn& turn) {
    Entry entry = entry_of(view, turn.now.mesh_time());
    const auto& contested = store_.values().contested();
    if (!contested.empty() && contested.contains({view.key, crdt::Type::any}))
        entry.conflicted = true;
    entry.behind = view.type == crdt::Type::agreed && strict_.is_behind(view.value);
    return entry;
}

void StateService::on(CallId call, const GetAsk& ask, const Turn& turn) {
    EntryPage answer;
    answer.as_of = as_of(turn.now.boot_time);
    for (const crdt::View& view : read(ask.key, turn)) {
        if (ask.type && type_of(*ask.type) != view.type) continue;
        if (!ask.with_acts && has_only_acts(view)) continue;
        if (!fits_response(view)) return turn.out.answer(call, too_large_to_read(view));
        answer.entries.push_back(entry(view, turn));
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
    turns_.on_call_ended(call);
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
    turns_.on_tick(turn);
    for (AgreedCopy& copy : strict_.on_tick(gossip_.farthest(), turn)) {
        write_agreed(std::move(copy), turn);
    }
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
    next = earlier(next, turns_.next_deadline());
    return earlier(earlier(next, transactions_.next_deadline()), volatile_.next_deadline());
}

void StateService::tell_changes(const Turn& turn) {
    const std::vector<crdt::Change> changes = store_.take_changes();
    std::span later(changes);
    for (const crdt::Change& change : changes) {
        later = later.subspan(1);
        if (change.type == crdt::Type::agreed) strict_.on_copy(change.key, turn.now.boot_time);
        overwritten_.on_change(change);
        for (const ChangeHook& hook : hooks_.changes) {
            if (change.key.starts_with(hook.prefix)) hook.on_change(change, turn);
        }
        if (change.cause == crdt::Cause::remote) {
            count_latency(staleness_, age_of(change.time, turn.now.mesh_time()));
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
            record = state_change_of(change, view, turn.now.mesh_time());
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
