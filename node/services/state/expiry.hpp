// The expiry of keys: which deadline a write gets, and which node removes an expired value.
//
//   deadline ──> readers hide the value, each by its mesh time
//       ├─ the writer's node ──at once──> removes it
//       └─ the writer is absent ──grace──> the live node with the lowest id removes it
//
// Invariants:
//   I1  A removal names the expired row, or the version of a strict key, so it ends no other write.
//   I2  One tick removes a bounded number of values.
//   I3  A node without deadlines in its store sets no timer.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "gossip/gossip.hpp"
#include "node/kit/turn.hpp"
#include "node/policy/policy.hpp"
#include <starling/state.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

class StrictKeys;
class VoterClock;

// The reason of the write that removes an expired value, which history and `why` show.
inline constexpr std::string_view ttl_ended_reason = "its ttl ended";

[[nodiscard]] inline bool accumulates(const WriteStep& step) {
    return step.action == WriteAction::add || step.action == WriteAction::insert;
}

// Why this step cannot have its ttl. Errors: invalid.
[[nodiscard]] std::optional<Error> fault_in_ttl(const WriteStep& step);

// The deadline that the ttl of the step or of its prefix gives; 0 if neither applies. `kept` is the
// deadline of the value that the step changes, which only the step's own ttl can shorten.
[[nodiscard]] std::uint64_t deadline_of(const WriteStep& step, const Policy& policy, WallTime now,
                                        std::uint64_t kept = 0);

// The deadline that an add or an insert leaves its key with; 0: none. `earlier` are the operations
// before it in the same write.
[[nodiscard]] std::uint64_t collection_deadline(const WriteStep& step, const crdt::Values& values,
                                                std::span<const crdt::Operation> earlier,
                                                const Policy& policy, WallTime now);

class Reclaimer {
public:
    // All outlive it.
    Reclaimer(crdt::Store& store, const gossip::Gossip& gossip, StrictKeys& strict,
              const VoterClock& clock)
        : store_(store), gossip_(gossip), strict_(strict), clock_(clock) {}

    // Removes the expired values of a shared key that is about to be written, so that the write
    // finds the key absent, and watchers hear of the expiry first.
    void make_way(const std::string& key, const Turn& turn);

    void on_tick(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    // Each returns how long its queue has nothing to do.
    Duration serve(const crdt::DeadlineQueue& queue, std::uint64_t first_ms, const Turn& turn);
    Duration remove_due(const crdt::DeadlineQueue& queue, std::uint64_t through_ms,
                        Duration absence, const Turn& turn);
    bool remove(std::vector<crdt::Operation> operations, const Turn& turn);
    [[nodiscard]] bool is_stand_in() const;

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    StrictKeys& strict_;
    const VoterClock& clock_;
    std::map<NodeId, BootTime> absent_since_;  // writers of rows with deadlines
    BootTime due_{};  // at once for the first deadline, which another service may write
    BootTime next_round_{};
    std::size_t budget_ = 0;  // of this round
};

}  // namespace starling::node
