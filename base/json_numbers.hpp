// Values compared as JSON compares them: 1 and 1.0 are one number, and no integer is rounded.
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace starling::json {

[[nodiscard]] bool is_number(const Value& value);

// A number without a fraction: 3 and 3.0.
[[nodiscard]] bool is_whole(const Value& value);
// It, if 64 bits hold it.
[[nodiscard]] std::optional<std::int64_t> whole_in(const Value& value);

// Unordered unless both are numbers.
[[nodiscard]] std::partial_ordering order_of(const Value& a, const Value& b);

// Divides the shortest decimal forms exactly, so 19.99 is a multiple of 0.01. False unless both are
// finite numbers and the divisor is not zero.
[[nodiscard]] bool is_multiple(const Value& number, const Value& divisor);

// Whether JSON calls them equal, lists and maps with all that is in them.
[[nodiscard]] bool equal(const Value& a, const Value& b);

// The place of an element that equals another one.
[[nodiscard]] std::optional<std::size_t> twin_in(const Value::List& list);

// A value in a few words, for people: 12, "red", a list.
[[nodiscard]] std::string in_short(const Value& value);

}  // namespace starling::json
