// A voter ends the transactions whose coordinators have stopped, and deletes idle decision slots.
//
//   an intent outlasts its patience ──> its slot ── committed ──> the transaction is completed
//                                          ├─ undecided ──> the slot is changed ──┐
//                                          └─ anything else ──────────────────────┴─> it is dropped
//
// Invariants:
//   I1  Every quorum has a voter that has accepted a chosen intent, so no key stays blocked.
//   I2  A slot is deleted only when no intent of its commit is left.
//   I3  Time decides when a voter acts, and never an outcome.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "node/services/state/commits.hpp"

#include <optional>
#include <set>
#include <string>

namespace starling::node {

class AbandonedIntents {
public:
    static constexpr Duration slot_kept = std::chrono::seconds{20};

    AbandonedIntents(const Cores& cores, IntentCalls& calls, Commits& commits)
        : quorum_(cores.quorum), self_(cores.gossip.id()), calls_(calls), commits_(commits) {}

    void on_tick(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return due_.next(); }

private:
    using Then = IntentCalls::Then;

    void note(const std::string& name, BootTime now);
    void look_at(const std::string& name, const Turn& turn);
    void end_intent(const std::string& key, const quorum::AttemptId& attempt,
                    const quorum::Snapshot& slot, const Then& then, const Turn& turn);
    void delete_slot(const std::string& name, const quorum::Snapshot& slot, const Then& then,
                     const Turn& turn);
    void complete(const quorum::Commit& commit, const Then& then, const Turn& turn);
    void complete_from(const quorum::Commit& commit, const IntentCalls::Ends& keys,
                       const Then& then, const Turn& turn);

    quorum::Quorum& quorum_;
    NodeId self_;
    IntentCalls& calls_;
    Commits& commits_;
    Timers<std::string> due_;                     // keys and slots
    std::map<std::string, std::uint64_t> noted_;  // the round of an intent, or a slot's version
    std::set<std::string> busy_slots_;
};

}  // namespace starling::node
