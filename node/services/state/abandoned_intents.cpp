#include "node/services/state/abandoned_intents.hpp"

#include "base/mutant.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration intent_tried_again = std::chrono::milliseconds{250};
constexpr Duration busy_slot_awaited = std::chrono::milliseconds{20};
constexpr std::size_t busy_slots_max = 64;

BootTime step_deadline(const quorum::Quorum& quorum, const Turn& turn) {
    return turn.now.boot_time + quorum.registers().time_allowed(Commits::step_within);
}

}  // namespace

void AbandonedIntents::on_tick(const Turn& turn) {
    for (const std::string& name : quorum_.take_transacted()) note(name, turn.now.boot_time);
    while (const auto name = due_.take_due(turn.now.boot_time)) look_at(*name, turn);
}

void AbandonedIntents::note(const std::string& name, BootTime now) {
    const quorum::Intent* intent = calls_.intent_here(name);
    if (intent == nullptr && !name.starts_with(quorum::slot_prefix)) return;
    // Blocked writers have the same intent accepted again and again.
    const std::uint64_t mark = intent == nullptr ? quorum_.accepted_version(name) : intent->round;
    if (intent == nullptr && (mark == 0 || quorum::is_removal(mark))) return;
    if (std::exchange(noted_[name], mark) == mark) return;
    // The voters take turns, so that they do not outbid each other.
    const auto voters = quorum_.registers().voter_nodes();
    const auto rank = std::ranges::find(voters, self_) - voters.begin();
    const Duration patience = intent == nullptr ? slot_kept : std::min(intent->patience, slot_kept);
    due_.set(name, now + patience + rank * patience / 6);
}

void AbandonedIntents::look_at(const std::string& name, const Turn& turn) {
    const quorum::Intent* intent = calls_.intent_here(name);
    const quorum::AttemptId attempt = intent == nullptr ? quorum::AttemptId{name} : intent->attempt;
    const bool is_open = attempt.slot.starts_with(quorum::slot_prefix);
    if (is_open && (busy_slots_.size() == busy_slots_max || busy_slots_.contains(attempt.slot))) {
        return due_.set(name, turn.now.boot_time + busy_slot_awaited);
    }
    noted_.erase(name);
    if (!is_open) return;
    busy_slots_.insert(attempt.slot);
    const Then then = [this, name, attempt](bool is_over, const Turn& later) {
        busy_slots_.erase(attempt.slot);
        const Duration rest = name == attempt.slot ? slot_kept : intent_tried_again;
        if (!is_over) due_.set(name, later.now.boot_time + rest);
    };
    const auto on_read = [=, this](const IntentCalls::Ends& read, const Turn& later) {
        if (!IntentCalls::are_applied(read)) return then(false, later);
        if (name == attempt.slot) return delete_slot(name, read[0].snapshot, then, later);
        end_intent(name, attempt, read[0].snapshot, then, later);
    };
    calls_.ask({{attempt.slot, quorum::Identity{}}}, step_deadline(quorum_, turn), on_read, turn);
}

void AbandonedIntents::end_intent(const std::string& key, const quorum::AttemptId& attempt,
                                  const quorum::Snapshot& slot, const Then& then,
                                  const Turn& turn) {
    const quorum::Commit commit = quorum::commit_in(slot);
    if (STARLING_MUTANT(501, commit.attempt == attempt, false)) return complete(commit, then, turn);
    if (slot.version != attempt.base) return commits_.release({attempt, {{key}}}, {}, then, turn);
    const auto on_aborted = [=, this](const IntentCalls::Ends& ends, const Turn& later) {
        if (!IntentCalls::are_applied(ends)) return then(false, later);
        commits_.release({attempt, {{key}}}, {}, then, later);
    };
    calls_.ask({{attempt.slot, quorum::Put{attempt.base, encoded(quorum::Commit{})}}},
               step_deadline(quorum_, turn), on_aborted, turn);
}

void AbandonedIntents::delete_slot(const std::string& name, const quorum::Snapshot& slot,
                                   const Then& then, const Turn& turn) {
    const auto on_deleted = [then](const IntentCalls::Ends& ends, const Turn& later) {
        then(IntentCalls::are_applied(ends), later);
    };
    const auto erase = [=, this, version = slot.version](bool is_complete, const Turn& later) {
        if (!is_complete) return then(false, later);
        calls_.ask({{name, quorum::Put{version, {}}}}, step_deadline(quorum_, later), on_deleted,
                   later);
    };
    complete(quorum::commit_in(slot), erase, turn);
}

void AbandonedIntents::complete(const quorum::Commit& commit, const Then& then, const Turn& turn) {
    IntentCalls::Changes reads;
    for (const auto& each : commit.keys) reads.emplace_back(each.key, quorum::Identity{});
    if (reads.empty()) return then(true, turn);
    const auto on_read = [=, this](const IntentCalls::Ends& keys, const Turn& later) {
        if (!IntentCalls::are_applied(keys)) return then(false, later);
        complete_from(commit, keys, then, later);
    };
    calls_.ask(std::move(reads), step_deadline(quorum_, turn), on_read, turn);
}

void AbandonedIntents::complete_from(const quorum::Commit& commit, const IntentCalls::Ends& keys,
                                     const Then& then, const Turn& turn) {
    quorum::Commit left{commit.attempt};
    std::optional<Bytes> batch;  // a released key names this commit's batch, or a later one
    bool has_batch = !commit.id.empty() || !commit.events.empty();
    for (std::size_t place = 0; place < keys.size(); ++place) {
        const quorum::Snapshot& key = keys[place].snapshot;
        const bool is_held = key.intent && key.intent->attempt == commit.attempt;
        if (is_held) left.keys.push_back(commit.keys[place]);
        if (is_held && key.intent->round == commit.keys[place].round) {
            has_batch = has_batch || key.is_being_written();
        } else if (!batch || batch->empty()) {
            batch = key.batch;
        }
    }
    if (batch) return commits_.release(left, has_batch ? *batch : Bytes(), then, turn);
    const auto replicate = [=, this](bool has_earlier, const Turn& later) {
        if (!has_earlier) return then(false, later);
        const auto last = commits_.replicate(commit, keys, later);
        return last ? commits_.complete(commit, *last, then, later) : then(false, later);
    };
    commits_.follow(keys, step_deadline(quorum_, turn), replicate, turn);
}

}  // namespace starling::node
