#include "runtime/json/decimal.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>

namespace starling::io {
namespace {

constexpr std::size_t digits_max = 767;  // no double has more before they are all zero

// The significant digits of a number, and the power of ten of the first: "12" and -2 for 0.0120.
struct Decimal {
    std::string_view digits{};  // the decimal point may stand between them
    std::int64_t power = 0;

    [[nodiscard]] std::size_t count() const {
        return digits.size() - (digits.find('.') == std::string_view::npos ? 0 : 1);
    }

    friend bool operator==(const Decimal& a, const Decimal& b) {
        if (a.power != b.power || a.count() != b.count()) return false;
        std::size_t at = 0;
        return std::ranges::all_of(a.digits, [&](char digit) {
            if (digit == '.') return true;
            if (b.digits[at] == '.') ++at;
            return digit == b.digits[at++];
        });
    }
};

Decimal decimal_of(std::string_view text) {
    std::size_t first = text.size();
    std::size_t last = 0;
    std::size_t point = text.size();
    std::size_t mark = 0;
    for (; mark < text.size() && text[mark] != 'e' && text[mark] != 'E'; ++mark) {
        if (text[mark] == '.') point = mark;
        if (text[mark] < '1' || text[mark] > '9') continue;
        first = std::min(first, mark);
        last = mark;
    }
    if (first == text.size()) return {};
    point = std::min(point, mark);
    std::int32_t exponent = 0;
    if (mark < text.size()) {
        const std::size_t sign = text[mark + 1] == '+' ? 1 : 0;
        std::from_chars(text.data() + mark + 1 + sign, text.data() + text.size(), exponent);
    }
    const auto places = static_cast<std::int64_t>(point) - static_cast<std::int64_t>(first);
    return {text.substr(first, last + 1 - first), exponent + places - (first < point ? 1 : 0)};
}

}  // namespace

bool is_held(double value, std::string_view text) {
    const Decimal wanted = decimal_of(text);
    if (wanted.count() > digits_max) return false;
    std::array<char, digits_max + 16> buffer{};
    const int places = std::max(static_cast<int>(wanted.count()), 1) - 1;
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

std::optional<LeadingDouble> leading_shortest_double(std::string_view text) {
    double value = 0;
    const auto read = std::from_chars(text.data(), text.data() + text.size(), value);
    const std::string_view written(text.data(), read.ptr);
    if (read.ec != std::errc{} || written.find('.') == std::string_view::npos) return std::nullopt;
    const bool is_fixed = written.find('e') == std::string_view::npos;
    std::array<char, 32> buffer{};
    const auto [end, error] =
        std::to_chars(buffer.data(), buffer.data() + buffer.size(), value,
                      is_fixed ? std::chars_format::fixed : std::chars_format::scientific);
    if (error != std::errc{} || std::string_view(buffer.data(), end) != written)
        return std::nullopt;
    return LeadingDouble{value, written.size()};
}

}  // namespace starling::io
