#include "runtime/json/decimal.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <string>

namespace starling::io {
namespace {

constexpr std::size_t digits_max = 767;  // no double has more before they are all zero

// The digits that count and the power of ten behind them: 12 and -3 of 0.0120.
struct Decimal {
    std::string digits{};
    std::int64_t power = 0;

    friend bool operator==(const Decimal&, const Decimal&) = default;
};

Decimal decimal_of(std::string_view text) {
    Decimal number;
    const std::size_t mark = std::min(text.find_first_of("eE"), text.size());
    if (mark < text.size()) {
        const std::size_t sign = text[mark + 1] == '+' ? 1 : 0;
        std::from_chars(text.data() + mark + 1 + sign, text.data() + text.size(), number.power);
    }
    bool is_fraction = false;
    for (const char letter : text.substr(0, mark)) {
        if (letter == '.') is_fraction = true;
        if (letter < '0' || letter > '9') continue;
        number.digits += letter;
        if (is_fraction) --number.power;
    }
    while (number.digits.ends_with('0')) {
        number.digits.pop_back();
        ++number.power;
    }
    number.digits.erase(0, number.digits.find_first_not_of('0'));
    if (number.digits.empty()) number.power = 0;
    return number;
}

}  // namespace

bool is_held(double value, std::string_view text) {
    const Decimal wanted = decimal_of(text);
    if (wanted.digits.size() > digits_max) return false;
    std::array<char, digits_max + 16> buffer{};
    const int places = std::max(static_cast<int>(wanted.digits.size()), 1) - 1;
    const auto [end, error] = std::to_chars(buffer.data(), buffer.data() + buffer.size(), value,
                                            std::chars_format::scientific, places);
    return error == std::errc{} && decimal_of({buffer.data(), end}) == wanted;
}

bool is_shortest(double value, std::string_view text) {
    std::array<char, 32> buffer{};
    const auto [end, error] = std::to_chars(buffer.data(), buffer.data() + buffer.size(), value,
                                            std::chars_format::scientific);
    return error == std::errc{} && decimal_of({buffer.data(), end}) == decimal_of(text);
}

}  // namespace starling::io
