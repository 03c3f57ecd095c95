// The wording of validation faults, and the choice of the alternative that a value was meant for.
// Nothing here affects a verdict.
//
// Pure functions, thread safe.
#pragma once

#include "base/schema/graph.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace starling::schemas {

// "it has 2 items, at least 3 are allowed"
[[nodiscard]] std::string wrong_count(std::uint64_t count, const Count& allowed,
                                      std::string_view noun);
// "5 is not one of 1, 2"
[[nodiscard]] std::string not_among(const Value& value, const Value::List& choices);
[[nodiscard]] std::string unknown_field(const std::string& name, const NamedLinks& fields);

// For a value that matches no alternative of an anyOf or a oneOf.
struct Diagnosis {
    Links closest;                     // the alternatives that come equally close
    std::optional<Schema::Fault> tag;  // set if a discriminating field rules out all of them
};

// Prefers alternatives of the value's type, then those whose constant fields match, then those that
// name most of its fields.
[[nodiscard]] Diagnosis diagnose(const Links& alternatives, const Value& value);

}  // namespace starling::schemas
