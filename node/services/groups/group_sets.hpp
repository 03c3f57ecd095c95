// The shared keys that the handlers of a group set.  They stand in the commit, and the node that
// spreads its copy sets them in the same write.
//
//   report ──the rules allow it──> commit ──agreed──> one write: the keys, the copy of the slot
//
// Invariants:
//   I1  A node that has a copy of a slot has the values of all commits up to it. Only a
//       reset ends the wait for a missing commit, after `awaited_after_reset`, or a recovery does.
//   I2  Two nodes may spread one commit.  Their values name it, and readers see those of the last
//       commit (node/policy/conflicts.hpp).
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/kit/turn.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/groups/group_records.hpp"
#include "node/services/state/strict_keys.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

inline constexpr std::size_t group_sets_max = 128;  // of a report, and of a commit

// Why an agent's handler cannot set these keys: invalid, too_many_operations, key_invalid,
// strict_key, type_mismatch, not_owner, broken_contract.  Nothing changes.
[[nodiscard]] std::optional<Error> fault_in_sets(const Value& sets, const std::string& agent,
                                                 const StandingRules& rules, crdt::Store& store,
                                                 Effects& out);

class GroupSets {
public:
    static constexpr Duration awaited_after_reset = std::chrono::minutes{1};

    explicit GroupSets(crdt::Store& store) : store_(store) {}

    // The operations that go with a copy, which gets their author.  Nothing: this node lacks an
    // earlier commit, and must not spread the copy yet (I1).
    [[nodiscard]] std::optional<std::vector<crdt::Operation>> operations_for(AgreedCopy& copy,
                                                                             const Turn& turn);

private:
    struct Stall {
        std::uint64_t last = 0;  // the last commit that this node has
        BootTime since{};
    };

    [[nodiscard]] bool has_waited(const std::string& key, std::uint64_t last, BootTime now);

    crdt::Store& store_;
    std::map<std::string, Stall> stalls_;  // of slots whose group was reset, by key
};

}  // namespace starling::node
