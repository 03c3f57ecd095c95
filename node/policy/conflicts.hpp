// Concurrent values of a shared key, as a reader sees them.  Nothing is written or sent for that.
//
//   values ──> earlier commits of a group's slot go, and so do writes of former owners
//          ──> changes of different fields of one record are joined
//          ──> the rule of the prefix: max, min, union, owner
//          ──> one is left: settled              several are left: a conflict
//
// Invariants:
//   I1  The same rows and the same rule give the same view, on every node.
//   I2  A view that shows another value has another version.
//   I3  A rule that does not fit the values leaves them a conflict.
//
// Pure functions, thread safe.
#pragma once

#include "crdt/values.hpp"
#include <starling/value.hpp>

#include <cstdint>
#include <string>

namespace starling::node {

enum class Merge : std::uint8_t { none, latest, max, min, unite, owner };

struct ConflictRule {
    Merge merge{};
    std::string winner{};  // Merge::owner: the agent whose value counts
    std::string owner{};   // the one agent that may write now; empty: all may
};

// False: the view stays as it is.
bool settle_conflict(crdt::View& view, const ConflictRule& rule);

// The bytes of `next`, which a write with this dot makes of a settled view; null: of no value.
[[nodiscard]] Bytes changed_fields(const crdt::View* view, const Value& next, const crdt::Dot& dot);

}  // namespace starling::node
