#include "base/decimals.hpp"

#include "base/assert.hpp"

#include <algorithm>
#include <charconv>

namespace starling {
namespace {

// The value is `digits` times ten to the power of `exponent`.
struct DecimalParts {
    std::uint64_t digits = 0;
    std::int64_t exponent = 0;
};

std::string_view without_plus(std::string_view text) {
    return text.substr(text.starts_with('+') ? 1 : 0);
}

// It keeps the first 19 significant digits.
std::optional<DecimalParts> decimal_parts(std::string_view text) {
    const std::string_view number = text.substr(0, text.find_first_of("eE"));
    const bool is_plain = number.find_first_not_of("0123456789.") == std::string_view::npos;
    if (!is_plain || number.empty() || number == "." || std::ranges::count(number, '.') > 1)
        return std::nullopt;
    std::int16_t power = 0;
    if (number.size() < text.size()) {
        const std::string_view rest = without_plus(text.substr(number.size() + 1));
        const auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), power);
        if (error != std::errc() || end != rest.data() + rest.size()) return std::nullopt;
    }
    DecimalParts parts{.exponent = power};
    bool is_fraction = false;
    for (const char each : number) {
        if (each == '.') {
            is_fraction = true;
        } else if (parts.digits < 1'000'000'000'000'000'000) {
            parts.digits = parts.digits * 10 + static_cast<std::uint64_t>(each - '0');
            if (is_fraction) --parts.exponent;
        } else if (!is_fraction) {
            ++parts.exponent;
        }
    }
    return parts;
}

}  // namespace

std::optional<std::int64_t> scaled_decimal(std::string_view text, std::int64_t unit,
                                           std::int64_t most) {
    STARLING_ASSERT(unit > 0 && most >= 0);
    const auto parts = decimal_parts(without_plus(text));
    if (!parts) return std::nullopt;
    if (parts->digits == 0) return 0;
    __extension__ using Product = unsigned __int128;
    const auto limit = static_cast<Product>(most);
    Product scaled = Product{parts->digits} * static_cast<Product>(unit);
    for (auto left = parts->exponent; left > 0 && scaled <= limit; --left) scaled *= 10;
    for (auto left = -parts->exponent; left > 0 && scaled > 0; --left)
        scaled = (scaled + (left == 1 ? 5 : 0)) / 10;
    scaled = std::max<Product>(scaled, 1);
    return scaled <= limit ? std::optional(static_cast<std::int64_t>(scaled)) : std::nullopt;
}

}  // namespace starling
