#include "base/durations.hpp"

#include <charconv>
#include <cstdint>

namespace starling {
namespace {

constexpr std::uint64_t year_ms = 366ULL * 24 * 3600 * 1000;

std::optional<std::uint64_t> unit_ms(std::string_view unit) {
    if (unit == "ms") return 1;
    if (unit == "s") return 1000;
    if (unit == "m") return 60'000;
    if (unit == "h") return 3'600'000;
    if (unit == "d") return 86'400'000;
    return std::nullopt;
}

}  // namespace

std::optional<std::chrono::milliseconds> parse_duration(std::string_view text) {
    std::uint64_t count = 0;
    const char* last = text.data() + text.size();
    const auto [end, error] = std::from_chars(text.data(), last, count);
    const auto unit = unit_ms({end, last});
    if (error != std::errc() || !unit || count > year_ms / *unit) return std::nullopt;
    return std::chrono::milliseconds(static_cast<std::int64_t>(count * *unit));
}

}  // namespace starling
