#include "base/durations.hpp"

#include "base/decimals.hpp"

#include <cstdint>

namespace starling {
namespace {

constexpr std::int64_t year_ms = 366LL * 24 * 3600 * 1000;

std::optional<std::int64_t> unit_ms(std::string_view unit) {
    if (unit == "ms") return 1;
    if (unit == "s") return 1000;
    if (unit == "m") return 60'000;
    if (unit == "h") return 3'600'000;
    if (unit == "d") return 86'400'000;
    return std::nullopt;
}

}  // namespace

std::optional<std::chrono::milliseconds> parse_duration(std::string_view text) {
    constexpr std::string_view of_numbers = "0123456789.";
    std::int64_t total_ms = 0;
    do {
        const std::string_view number = text.substr(0, text.find_first_not_of(of_numbers));
        text.remove_prefix(number.size());
        const std::string_view name = text.substr(0, text.find_first_of(of_numbers));
        text.remove_prefix(name.size());
        const auto unit = unit_ms(name);
        const auto part = unit ? scaled_decimal(number, *unit, year_ms - total_ms) : std::nullopt;
        if (!part) return std::nullopt;
        total_ms += *part;
    } while (!text.empty());
    return std::chrono::milliseconds(total_ms);
}

}  // namespace starling
