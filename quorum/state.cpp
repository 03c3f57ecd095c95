#include "quorum/state.hpp"

#include "base/assert.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>
#include <utility>
#include <variant>

namespace starling::quorum {
namespace {

constexpr std::uint64_t round_step = limits::register_window;  // removals make its multiples (I7)

// Above the first as many results leave the window as are above the second.
constexpr std::size_t window_crowded = limits::register_window / 2;
constexpr std::size_t window_kept = limits::register_window / 4;

// What a change did to the contents; none: it changed them.
struct Changed {
    Reason refused = Reason::none;
    bool same = false;  // allowed, but nothing to do
};

constexpr Changed changed{};
constexpr Changed unchanged{Reason::none, true};

Changed refused(Reason reason) {
    return {reason, false};
}

// Changes the contents; `next` is the version that they get if they change.
class Changer {
public:
    Changer(Snapshot& snapshot, std::uint64_t next, Duration stood, std::uint64_t forgotten)
        : snapshot_(snapshot), next_(next), stood_(stood), forgotten_(forgotten) {}

    Changed operator()(const Put& put) {
        if (!absent() && as<Bytes>() == nullptr) return refused(Reason::wrong_content);
        if (STARLING_MUTANT(11, put.expected && !is_at(*put.expected), false)) {
            STARLING_PROBE(cas_mismatched);
            return refused(Reason::version_mismatch);
        }
        if (absent() && !put.value) return unchanged;
        snapshot_.contents = put.value ? Contents(*put.value) : Contents();
        return changed;
    }

    Changed operator()(const Edit& edit) {
        const auto* stands = as<Bytes>();
        if (!absent() && stands == nullptr) return refused(Reason::wrong_content);
        const bool is_expected = !edit.expected || meets(edit, stands);
        if (STARLING_MUTANT(152, !is_expected, false)) return refused(Reason::version_mismatch);
        std::optional<Bytes> next;
        if (stands != nullptr) next = *stands;
        const bool checks = edit.transaction && edit.transaction->step == IntentStep::check;
        switch (checks ? test_condition(stands, edit) : apply_edit(next, edit, snapshot_.version)) {
            case EditVerdict::changed:
                snapshot_.contents = next ? Contents(std::move(*next)) : Contents();
                return changed;
            case EditVerdict::same:
                return unchanged;
            case EditVerdict::condition_false:
                return refused(Reason::condition_false);
            case EditVerdict::malformed:
                return refused(Reason::invalid);
            case EditVerdict::too_large:
                return refused(Reason::too_large);
            case EditVerdict::deferred:
                return refused(Reason::deferred);
            case EditVerdict::not_owner:
                return refused(Reason::not_owner);
            case EditVerdict::act_over:
                return refused(Reason::act_over);
            case EditVerdict::act_conflict:
                return refused(Reason::version_mismatch);
            case EditVerdict::broken_contract:
                return refused(Reason::broken_contract);
        }
        return unchanged;
    }

    Changed operator()(const Identity&) { return unchanged; }

    Changed operator()(const Settle&) { return unchanged; }

    Changed operator()(const AcquireLease& request) {
        auto* lease = as<Lease>();
        if (!absent() && lease == nullptr) return refused(Reason::wrong_content);
        const LeaseKey own{request.holder.node, 0, request.holder.session};
        if (lease != nullptr && lease->is_held_as(own)) {
            STARLING_PROBE(lease_renewed_by_acquiring);
            lease->term = request.term;
            return changed;
        }
        if (lease != nullptr && !lease->released) {
            if (!lease->is_over(stood_)) return refused(Reason::held);
            STARLING_PROBE(lease_taken_after_term);
        }
        const std::uint64_t fence =
            STARLING_MUTANT(14, next_, lease == nullptr ? next_ : lease->fence);
        snapshot_.contents = Lease{request.holder, request.term, fence, false, request.purpose};
        return changed;
    }

    Changed operator()(const RenewLease& request) {
        return with_own_lease(request.lease, [&](Lease& lease) {
            if (request.term) lease.term = *request.term;
            if (lease.holder.node == request.lease.node) return;
            lease.holder.node = request.lease.node;
            lease.holder.boot = request.boot;
        });
    }

    Changed operator()(const ReleaseLease& request) {
        if (may_have_been(request.lease)) return unchanged;
        const auto* found = as<Lease>();
        const bool again = found != nullptr && found->released;
        if (again && found->is_named_by(request.lease)) return unchanged;
        return with_own_lease(request.lease, [](Lease& lease) { lease.released = true; });
    }

    Changed operator()(const OpenDecision& request) {
        const bool is_free = absent() || request.replaces == snapshot_.version;
        if (!is_free) return refused(as<Decision>() ? Reason::exists : Reason::wrong_content);
        snapshot_.contents = request.decision;
        return changed;
    }

    Changed operator()(const CastVote& vote) {
        auto* decision = as<Decision>();
        if (decision == nullptr) return refused(missing());
        switch (cast(*decision, vote)) {
            case VoteVerdict::counted:
                return changed;
            case VoteVerdict::repeated:
                return unchanged;
            case VoteVerdict::closed:
                return refused(Reason::closed);
            case VoteVerdict::not_elector:
                return refused(Reason::not_elector);
            case VoteVerdict::already_voted:
                return refused(Reason::already_voted);
            case VoteVerdict::no_such_option:
                return refused(Reason::no_such_option);
        }
        return unchanged;
    }

    Changed operator()(const CloseDecision&) {
        auto* decision = as<Decision>();
        if (decision == nullptr) return refused(missing());
        return close(*decision) ? changed : refused(Reason::closed);
    }

    Changed operator()(const FreeName&) {
        auto* lease = as<Lease>();
        if (lease == nullptr || lease->released) return unchanged;
        if (!lease->is_over(stood_)) return refused(Reason::held);
        STARLING_PROBE(lease_ended_by_voter);
        lease->released = true;
        return changed;
    }

private:
    // Whether the record has the version that the edit expects. An expired value is absent.
    [[nodiscard]] bool meets(const Edit& edit, const Bytes* stands) const {
        const std::uint64_t expected = edit.expected.value_or(0);
        if (stands == nullptr || edit.reclaims) return is_at(expected);
        if (finds_expired(*stands, edit)) return expected == 0;
        return is_at(expected) || is_unchanged_since(*stands, snapshot_.version, expected);
    }

    template <class T>
    T* as() {
        return std::get_if<T>(&snapshot_.contents);
    }

    [[nodiscard]] bool absent() const {
        return std::holds_alternative<std::monostate>(snapshot_.contents);
    }

    [[nodiscard]] bool is_at(std::uint64_t expected) const {
        if (!absent() || expected == snapshot_.version) return expected == snapshot_.version;
        const std::uint64_t known = std::max(snapshot_.version, forgotten_);
        return expected == 0 || (is_removal(expected) && expected <= known);
    }

    // Whether the lease ended, and its name came free since.
    [[nodiscard]] bool may_have_been(const LeaseKey& key) const {
        return absent() && forgotten_ != 0 && key.fence <= forgotten_;
    }

    [[nodiscard]] Reason missing() const {
        return absent() ? Reason::not_found : Reason::wrong_content;
    }

    template <class Act>
    Changed with_own_lease(const LeaseKey& key, Act act) {
        auto* lease = as<Lease>();
        if (may_have_been(key)) return refused(Reason::not_holder);
        if (lease == nullptr) return refused(missing());
        if (!lease->is_held_as(key)) {
            STARLING_PROBE(lease_not_holder);
            return refused(Reason::not_holder);
        }
        act(*lease);
        return changed;
    }

    Snapshot& snapshot_;
    std::uint64_t next_;
    Duration stood_;  // the contents, as they are
    std::uint64_t forgotten_;
};

enum class Recollection : std::uint8_t { never_seen, remembered, dropped };

struct Recalled {
    Recollection memory = Recollection::never_seen;
    Entry entry;
};

Recalled recall(const State& state, const Aside& aside, const OpId& id) {
    Recalled found;
    for (const auto* entries : {&state.window, &state.leaving, &aside.entries}) {
        for (const Entry& entry : *entries) {
            if (entry.id == id) return {Recollection::remembered, entry};
            if (is_past(id, entry)) found.memory = Recollection::dropped;
        }
    }
    return found;
}

// A refusal shows what stands now: the version of that time has another value.
Result result_of(const Entry& entry, std::uint64_t version) {
    STARLING_PROBE(operation_remembered);
    if (entry.cancelled) return {Outcome::not_applied, Reason::cancelled, version, false};
    return {Outcome::applied, Reason::none, entry.version, false};
}

// Adds a result, dropping what its stream is done with; false when the window is full.
bool remember(State& state, Entry entry) {
    const auto taken = [&](const Entry& old) {
        return (old.id.stream == entry.id.stream && old.id.seq < entry.done_below) ||
               is_older_boot(old.id.stream, entry.id.stream);
    };
    const auto gone = static_cast<std::size_t>(std::ranges::count_if(state.window, taken));
    if (state.window.size() - gone >= limits::register_window) return false;  // I4
    for (const Entry& old : state.window) {
        if (old.id.stream == entry.id.stream) {
            entry.done_below = std::max(entry.done_below, old.done_below);
        }
    }
    std::erase_if(state.window, taken);
    state.window.push_back(std::move(entry));
    return true;
}

Result settle(State& state, const Settle& request, std::uint64_t round, const Aside& aside) {
    const OpId& target = request.target.id;
    const Recalled recalled = recall(state, aside, target);
    const std::uint64_t version = state.snapshot.version;
    if (recalled.memory == Recollection::remembered) return result_of(recalled.entry, version);
    const bool is_named = is_client_stream(target.stream);
    const std::uint64_t forgotten = is_named ? state.forgotten.named : state.forgotten.all;
    const std::uint64_t dropped = std::min(aside.dropped, state.aside);  // nothing later left
    const bool may_be_forgotten = std::max(forgotten, dropped) > request.target.after;
    if (recalled.memory == Recollection::dropped || may_be_forgotten) {
        return {Outcome::unknown, Reason::expired, version, false};
    }
    if (STARLING_MUTANT(13, false, true))
        return {Outcome::not_applied, Reason::cancelled, version, false};
    if (!remember(state, {target, 0, true, version, round})) {
        return {Outcome::unknown, Reason::overloaded, version, false};
    }
    STARLING_PROBE(operation_cancelled);
    return {Outcome::not_applied, Reason::cancelled, version, true};
}

// The version that a change makes.
std::uint64_t next_version(const State& state, std::uint64_t round, bool removes) {
    const std::uint64_t fresh =
        STARLING_MUTANT(99, round >= round_step ? round - round_step : 0, 0);
    const std::uint64_t last = state.snapshot.version != 0 ? state.snapshot.version : fresh;
    if (removes) return (last / round_step + 1) * round_step;
    return is_removal(last + 1) ? last + 2 : last + 1;
}

bool removes(const Snapshot& snapshot, const Change& change) {
    if (const auto* put = std::get_if<Put>(&change)) return !put->value;
    const auto* edit = std::get_if<Edit>(&change);
    const auto* stands = std::get_if<Bytes>(&snapshot.contents);
    if (edit == nullptr || stands == nullptr) return false;
    if (edit->next && edit->step == ActStep::none) return false;
    std::optional<Bytes> next = *stands;
    return apply_edit(next, *edit, snapshot.version) == EditVerdict::changed && !next;
}

// I8
bool may_have_come_free(const State& state, const Operation& operation) {
    const bool looked_at = STARLING_MUTANT(102, true, state.snapshot.version == 0);
    return looked_at && operation.tried_after && *operation.tried_after < state.forgotten.all;
}

// An operation that was tried elsewhere may be under way there still: its refusal is remembered.
Result refuse(State& state, const Operation& operation, Reason reason, std::uint64_t round) {
    const std::uint64_t version = state.snapshot.version;
    if (!operation.retried || is_repeatable(operation.change)) {
        return {Outcome::not_applied, reason, version, false};
    }
    if (!remember(state, {operation.id, operation.done_below, true, version, round})) {
        return {Outcome::unknown, Reason::overloaded, version, false};
    }
    return {Outcome::not_applied, reason, version, true};
}

Result release_key(Snapshot& snapshot, const IntentEdit& edit, const Stamp& stamp) {
    const std::uint64_t before = snapshot.version;
    const bool holds = snapshot.intent && snapshot.intent->attempt == edit.intent.attempt;
    if (!holds) return {Outcome::applied, Reason::none, before, false};
    const bool commits = snapshot.intent->round == edit.intent.round;
    if (STARLING_MUTANT(498, commits && !edit.batch.empty(), false)) snapshot.batch = edit.batch;
    release_intent(snapshot, edit.intent.round);
    if (snapshot.version != before) {
        snapshot.by = stamp.node;
        snapshot.wall_ms = stamp.wall_ms;
    }
    return {Outcome::applied, Reason::none, snapshot.version, true};
}

// `after` is what the edit makes of the register, and has version 0 if it changes nothing.
Result lock_key(Snapshot& snapshot, Intent intent, Snapshot after, const Stamp& stamp) {
    if (stamp.is_full && grows(snapshot, after)) {
        return {Outcome::not_applied, Reason::table_full, snapshot.version, false};
    }
    intent.round = stamp.round;
    intent.version = after.version;
    auto* record = std::get_if<Bytes>(&after.contents);
    intent.record = record != nullptr && after.version != 0 ? std::move(*record) : Bytes();
    snapshot.intent = std::make_shared<const Intent>(std::move(intent));
    return {Outcome::applied, Reason::none, snapshot.version, true};
}

Result change(State& state, const Operation& operation, const Stamp& stamp) {
    const IntentEdit* part = intent_edit_of(operation.change);
    if (part != nullptr && part->step == IntentStep::release) {
        return release_key(state.snapshot, *part, stamp);
    }
    if (STARLING_MUTANT(499, true, part != nullptr) && state.snapshot.intent) {  // I9
        const bool is_own =
            part != nullptr && part->intent.attempt == state.snapshot.intent->attempt;
        if (is_own) return {Outcome::applied, Reason::none, state.snapshot.version, false};
        return {Outcome::not_applied, Reason::held, state.snapshot.version, false};
    }
    const std::uint64_t next =
        next_version(state, stamp.round, removes(state.snapshot, operation.change));
    Snapshot after = state.snapshot;
    const Changed done =
        std::visit(Changer(after, next, stamp.unchanged, state.forgotten.all), operation.change);
    if (done.refused != Reason::none) return refuse(state, operation, done.refused, stamp.round);
    if (part != nullptr) {
        after.version = done.same ? 0 : next;
        return lock_key(state.snapshot, part->intent, std::move(after), stamp);
    }
    if (done.same) return {Outcome::applied, Reason::none, state.snapshot.version, false};
    if (stamp.is_full && grows(state.snapshot, after))
        return refuse(state, operation, Reason::table_full, stamp.round);
    if (!is_repeatable(operation.change) &&  // I5
        !remember(state, {operation.id, operation.done_below, false, next, stamp.round})) {
        const Outcome outcome = operation.retried ? Outcome::unknown : Outcome::not_applied;
        return {outcome, Reason::overloaded, state.snapshot.version, false};
    }
    after.version = next;
    after.by = stamp.node;
    after.wall_ms = stamp.wall_ms;
    state.snapshot = std::move(after);
    STARLING_ASSERT(next <= stamp.round);  // I1
    return {Outcome::applied, Reason::none, next, true};
}

}  // namespace

// An intent counts instead of the contents that it replaces, so that its release never grows.
bool grows(const Snapshot& before, const Snapshot& after) {
    const auto size_of = [](const Snapshot& each) {
        const auto* bytes = std::get_if<Bytes>(&each.contents);
        const bool has_record = each.intent && !each.intent->record.empty();
        return std::max(bytes == nullptr ? 0 : bytes->size() + 1,
                        has_record ? each.intent->record.size() + 1 : 0);
    };
    return size_of(after) > size_of(before);
}

bool is_past(const OpId& id, const Entry& entry) {
    const bool done = entry.id.stream == id.stream && entry.done_below > id.seq;
    return done || is_older_boot(id.stream, entry.id.stream);
}

void Aside::add(const Entry& entry) {
    const bool known = std::ranges::find(entries, entry.id, &Entry::id) != entries.end();
    if (!known) entries.push_back(entry);
}

bool is_removal(std::uint64_t version) {
    return version != 0 && version % round_step == 0;
}

bool has_room(const State& state, std::uint64_t round) {
    return next_version(state, round, false) <= round && next_version(state, round, true) <= round;
}

void set_aside(State& state, const IsRemoved& is_removed) {
    state.leaving.clear();
    const auto has_left = [&](const Entry& entry) {
        const auto node = is_removed ? node_of_stream(entry.id.stream) : std::nullopt;
        return node && is_removed(*node);
    };
    auto first_kept = state.window.begin();
    if (state.window.size() > window_crowded) {
        STARLING_PROBE(results_set_aside);
        first_kept = state.window.end() - window_kept;  // the oldest stand first
    } else if (std::ranges::any_of(state.window, has_left)) {
        first_kept = std::stable_partition(state.window.begin(), state.window.end(), has_left);
    }
    state.leaving.assign(state.window.begin(), first_kept);
    state.window.erase(state.window.begin(), first_kept);
    for (const Entry& entry : state.leaving) state.aside = std::max(state.aside, entry.round);
}

bool is_crowded(const State& state) {
    return state.window.size() > window_crowded;
}

// The own operations of a node that it asks for the first time are in nobody's memory.
bool may_be_remembered(const Operation& operation) {
    if (is_repeatable(operation.change)) return false;
    return operation.retried || is_client_stream(operation.id.stream) ||
           std::holds_alternative<Settle>(operation.change);
}

const OpId& remembered_id(const Operation& operation) {
    const auto* settle = std::get_if<Settle>(&operation.change);
    return settle == nullptr ? operation.id : settle->target.id;
}

bool is_repeatable(const Change& change) {
    return intent_edit_of(change) != nullptr || std::holds_alternative<AcquireLease>(change) ||
           std::holds_alternative<RenewLease>(change) ||
           std::holds_alternative<ReleaseLease>(change) ||
           std::holds_alternative<CastVote>(change) || std::holds_alternative<FreeName>(change);
}

Result apply(State& state, const Operation& operation, const Stamp& stamp, const Aside& aside) {
    if (std::holds_alternative<Identity>(operation.change)) {
        return {Outcome::applied, Reason::none, state.snapshot.version, false};
    }
    if (const auto* request = std::get_if<Settle>(&operation.change)) {
        return settle(state, *request, stamp.round, aside);
    }
    if (is_repeatable(operation.change)) return change(state, operation, stamp);  // I5
    const Recalled recalled = recall(state, aside, operation.id);                 // I2, I3
    switch (recalled.memory) {
        case Recollection::remembered:
            if (STARLING_MUTANT(12, false, true)) break;
            return result_of(recalled.entry, state.snapshot.version);
        case Recollection::dropped:
            STARLING_PROBE(operation_expired);
            return {Outcome::unknown, Reason::expired, state.snapshot.version, false};
        case Recollection::never_seen:
            if (STARLING_MUTANT(101, !may_have_come_free(state, operation), true)) break;
            STARLING_PROBE(applied_before_freed);
            return {Outcome::unknown, Reason::expired, state.snapshot.version, false};
    }
    return change(state, operation, stamp);
}

}  // namespace starling::quorum
