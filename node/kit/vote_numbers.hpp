// Converts the weights and confidences that programs give and read to and from the millionths in
// which votes are counted. This is the only floating-point code of votes.
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <cstdint>
#include <optional>
#include <string>

namespace starling::node {

inline constexpr std::uint32_t vote_unit = 1'000'000;

// Nothing unless the value is a number from 0 to `most`, which is at most 1000.
[[nodiscard]] std::optional<std::uint32_t> vote_millionths(const Value& number, std::uint32_t most);

[[nodiscard]] double vote_number(std::uint32_t millionths);

// A string as it is, a number or a boolean as in JSON, and the kind of any other value.
[[nodiscard]] std::string vote_word(const Value& value);

}  // namespace starling::node
