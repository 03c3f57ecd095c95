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
    std::uint64_t total_ms = 0;
    do {
        std::uint64_t count = 0;
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
        text.remove_prefix(static_cast<std::size_t>(end - text.data()));
        const std::string_view name = text.substr(0, text.find_first_of("0123456789"));
        const auto unit = unit_ms(name);
        if (error != std::errc() || !unit || count > (year_ms - total_ms) / *unit)
            return std::nullopt;
        total_ms += count * *unit;
        text.remove_prefix(name.size());
    } while (!text.empty());
    return std::chrono::milliseconds(static_cast<std::int64_t>(total_ms));
}

}  // namespace starling
