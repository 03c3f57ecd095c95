// Concurrent values of a shared key, as a reader sees them.  Nothing is written or sent for that.
//
//   values ──> earlier commits of a group's slot go, and so do writes of former owners
//          ──> a patch loses the fields that a concurrent delete had seen
//          ──> changes of different fields of one record are joined (field_join.hpp)
//          ──> the rule of the prefix: max, min, union, owner, priority
//          ──> one is left: settled              several are left: a conflict
//
// Invariants:
//   I1  The same rows and the same rule give the same view, on every node.
//   I2  A view that shows another value has another version.
//   I3  A rule that does not fit the values leaves them a conflict.
//   I4  Readers see a write rather than a concurrent delete, unless the rule prefers the delete.
//
// Pure functions, thread safe.
#pragma once

#include "base/moment.hpp"
#include "crdt/field_stamps.hpp"
#include "crdt/values.hpp"
#include <starling/value.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace starling::node {

enum class Merge : std::uint8_t { none, latest, max, min, unite, owner, priority };

struct ConflictRule {
    Merge merge{};
    std::string winner{};                 // Merge::owner: the agent whose value counts
    std::string owner{};                  // the one agent that may write now; empty: all may
    std::vector<std::string> priority{};  // Merge::priority: the first of these that wrote wins

    // The rungs above the rule (features/ladder/service). Zero or empty: there is no such rung.
    Duration negotiate{};
    std::string arbiter{};
    Duration arbiter_within = std::chrono::minutes{5};
    std::string escalate{};  // who answers in the inbox; "human": anybody

    // `latest` leaves nothing to escalate.
    [[nodiscard]] bool has_ladder() const {
        return merge != Merge::latest &&
               (negotiate > Duration{0} || !arbiter.empty() || !escalate.empty());
    }

    // Such a rule cannot work with references, because a node may not have their values yet.
    [[nodiscard]] bool reads_values() const {
        return merge == Merge::max || merge == Merge::min || merge == Merge::unite || has_ladder();
    }
};

struct FieldFault {
    std::string field;
    std::string what;
};

// Reads the "conflicts" object of a prefix.
[[nodiscard]] tl::expected<ConflictRule, FieldFault> conflict_rule_in(const Value::Map& fields);

// False: the view stays as it is.
bool settle_conflict(crdt::View& view, const ConflictRule& rule);

// The bytes of `next`, which a write with this dot makes of a settled view; null: of no value.
// `is_tested`: the write has a condition.
[[nodiscard]] Bytes changed_fields(const crdt::View* view, const Value& next, const crdt::Dot& dot,
                                   bool is_tested = false);

// The tombstone that a delete with this dot leaves of a settled view; null: of no plain value.
[[nodiscard]] Bytes tombstone_of(const crdt::View* view, const crdt::Dot& dot);

}  // namespace starling::node
