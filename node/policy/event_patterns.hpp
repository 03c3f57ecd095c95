// Validation of the patterns that select event types: a type, or a prefix followed by *.
//
// Pure functions, thread safe.
#pragma once

#include <starling/error.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace starling::node {

// No event type contains *, so a pattern with one before its end matches nothing.
[[nodiscard]] inline std::optional<Error> fault_in_pattern(std::string_view pattern) {
    const std::size_t star = pattern.find('*');
    if (star == std::string_view::npos || star + 1 == pattern.size()) return std::nullopt;
    return Error{ErrorCode::invalid, "event_malformed",
                 "the pattern '" + std::string(pattern) + "' matches no event type",
                 "* is a wildcard only at the end, as in log.*", Changed::no};
}

}  // namespace starling::node
