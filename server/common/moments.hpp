// Moments as people type them: "10:00", "2025-01-15T10:00:00Z", "5m" for five minutes ago.
//
// Reads no clock.  Thread safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::cli {

// Milliseconds since 1970.  Without a day it is the last such time before `now_ms`, without a zone
// that of this machine.  Nothing: it is none of these.
[[nodiscard]] std::optional<std::uint64_t> parse_moment(const std::string& text,
                                                        std::uint64_t now_ms);

// The same for the future: "5m" is in five minutes, and "10:00" the next such time.
[[nodiscard]] std::optional<std::uint64_t> parse_coming_moment(const std::string& text,
                                                               std::uint64_t now_ms);

// For messages and help.
inline constexpr std::string_view coming_moment_forms =
    "10:00, 2025-01-15T10:00:00Z, or 5m for in 5m";
inline constexpr std::string_view moment_forms = "10:00, 2025-01-15T10:00:00Z, or 5m for 5m ago";

}  // namespace starling::cli
