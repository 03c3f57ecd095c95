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
//   I3  By I1, a slot's record shows which commits the node has applied, so a late duplicate does
//       not undo a deletion (crdt/stale_twins.hpp). A node that ends the wait of I1 adds the
//       missing commits to the set starling/group/NAME/SLOT.skipped, and those are exempt.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/kit/turn.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/groups/records/group_records.hpp"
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

    GroupSets(crdt::Store& store, const quorum::Quorum& quorum);
    GroupSets(const GroupSets&) = delete;  // the store's hooks refer to it
    GroupSets& operator=(const GroupSets&) = delete;

    // The operations that go with a copy, which gets their author.  Nothing: this node lacks an
    // earlier commit, and must not spread the copy yet (I1).
    [[nodiscard]] std::optional<std::vector<crdt::Operation>> operations_for(AgreedCopy& copy,
                                                                             const Turn& turn);

private:
    struct Stall {
        std::uint64_t last = 0;  // the last commit that this node has
        BootTime since{};
    };

    // The last commit in this node's replica of a slot.
    struct Applied {
        std::string key;
        std::uint64_t version = 0;
        std::uint64_t commit = 0;
        std::uint64_t time_ms = 0;
    };

    // I3. `version` is that of the slot's record that comes with the value.
    [[nodiscard]] bool covers(const Applied& last, const crdt::Ancestry& value,
                              std::uint64_t version, Effects& out);
    [[nodiscard]] bool repeats(const crdt::Section& write, Effects& out);
    [[nodiscard]] crdt::WasApplied applied(Effects& out);
    [[nodiscard]] bool has_waited(const std::string& key, std::uint64_t last, BootTime now);

    crdt::Store& store_;
    const quorum::Quorum& quorum_;
    std::map<std::string, Stall> stalls_;  // of slots whose group was reset, by key
};

}  // namespace starling::node
