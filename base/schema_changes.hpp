// Whether a schema may take the place of an earlier one, by the levels that schema registries know:
//
//   BACKWARD  whoever has the new schema reads what was written by the old one
//   FORWARD   whoever has the old schema reads what is written by the new one
//   FULL      both
//   NONE      anything goes
//
//   every value that one schema takes ──does the other one take it, too?──> nothing, or a Breach
//
// Invariants:
//   I1  Without a breach no value breaks: whatever the writer's schema takes, the reader's takes.
//       One exception makes growing possible: in an object that is open to any field, one that the
//       writer's schema does not name counts as unused.
//   I2  In doubt it is a breach, which is marked as undecided: a change that breaks nothing may be
//       refused.
//   I3  A subschema that is unchanged, with all that it refers to, never causes a breach.
//   I4  The work is limited. Beyond the limit the breach is undecided.
//
// Pure functions, thread safe.
#pragma once

#include "base/json_schema.hpp"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace starling {

struct SchemaLevel {
    bool backward = false;
    bool forward = false;
    bool transitive = false;  // beside all earlier schemas, not the last one alone

    friend bool operator==(const SchemaLevel&, const SchemaLevel&) = default;
};

inline constexpr std::array<std::pair<std::string_view, SchemaLevel>, 7> schema_levels{{
    {"NONE", {false, false, false}},
    {"BACKWARD", {true, false, false}},
    {"BACKWARD_TRANSITIVE", {true, false, true}},
    {"FORWARD", {false, true, false}},
    {"FORWARD_TRANSITIVE", {false, true, true}},
    {"FULL", {true, true, false}},
    {"FULL_TRANSITIVE", {true, true, true}},
}};

[[nodiscard]] std::optional<SchemaLevel> schema_level(std::string_view name);

struct Breach {
    std::string rule;           // its place in the schemas: /properties/percent/type
    std::string what;           // "the old schema takes a string, the new one an integer"
    bool is_forward = false;    // who has the old schema cannot read what the new one allows
    bool is_undecided = false;  // the change may be harmless, but the comparison cannot show it
};

// The first way in which the change breaks the level.
[[nodiscard]] std::optional<Breach> breach_of(const Schema& before, const Schema& after,
                                              SchemaLevel level);

}  // namespace starling
