// Words as people type them: near misses, durations, times.
//
// Pure functions, thread safe.
#pragma once

#include "base/characters.hpp"
#include "base/durations.hpp"
#include "base/nearest.hpp"
#include "base/sizes.hpp"
#include <starling/error.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

using starling::first_broken;
using starling::harmless;
using starling::parse_duration;
using starling::parse_size;
using starling::place_text;
using starling::printable;
using starling::shell_word;
using starling::shortened;

// For people: "now", "340ms", "4.1s", "3m12s", "2h05m".
[[nodiscard]] std::string duration_text(std::chrono::nanoseconds duration);

// For documents, which hold numbers.
[[nodiscard]] inline double seconds_of(std::chrono::nanoseconds duration) {
    return std::chrono::duration<double>(duration).count();
}

// RFC 3339 in UTC with milliseconds: "2025-01-15T10:23:45.123Z".
[[nodiscard]] std::string time_text(std::uint64_t ms_since_1970);

// Reads a timestamp that has an offset, such as time_text() writes; nothing for another text.
[[nodiscard]] std::optional<std::uint64_t> ms_since_1970(std::string_view time);

// A number without sign or blanks that fits; nothing otherwise.
[[nodiscard]] std::optional<std::uint64_t> parse_number(std::string_view text);

// Returns the parts that are not empty.  Spaces around a comma belong to the comma.
[[nodiscard]] std::vector<std::string> split(std::string_view text, char separator);

}  // namespace starling::cli
