// Durations as people write them, on a command line and in a policy.
//
// Pure functions, thread safe.
#pragma once

#include <chrono>
#include <optional>
#include <string_view>

namespace starling {

// "150ms", "1.5s", "2m", "1h30m", "7d"; nothing when malformed or longer than a year.
[[nodiscard]] std::optional<std::chrono::milliseconds> parse_duration(std::string_view text);

}  // namespace starling
