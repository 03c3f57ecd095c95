#include "node/kit/vote_numbers.hpp"

#include <array>
#include <charconv>
#include <cmath>

namespace starling::node {

std::optional<std::uint32_t> vote_millionths(const Value& number, std::uint32_t most) {
    double given = -1;
    if (const auto* whole = number.as<std::int64_t>()) given = static_cast<double>(*whole);
    if (const auto* real = number.as<double>()) given = *real;
    if (std::isnan(given) || given < 0 || given > most) return std::nullopt;
    return static_cast<std::uint32_t>(std::llround(given * vote_unit));
}

double vote_number(std::uint32_t millionths) {
    return static_cast<double>(millionths) / vote_unit;
}

std::string vote_word(const Value& value) {
    if (const auto* text = value.as<std::string>()) return *text;
    if (const auto* whole = value.as<std::int64_t>()) return std::to_string(*whole);
    if (const auto* flag = value.as<bool>()) return *flag ? "true" : "false";
    const auto* real = value.as<double>();
    if (real == nullptr) return value.is_null() ? "null" : "(a list, a map or bytes)";
    if (std::isnan(*real)) return "NaN";
    std::array<char, 32> digits{};
    return {digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), *real).ptr};
}

}  // namespace starling::node
