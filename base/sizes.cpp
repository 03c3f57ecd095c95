#include "base/sizes.hpp"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <string>

namespace starling {
namespace {

constexpr std::size_t size_decimals_max = 6;  // so that the fraction of a terabyte cannot overflow

// Takes the digits from the front. Nothing if there are none, or too many.
std::optional<std::uint64_t> take_size_digits(std::string_view& text) {
    std::uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc()) return std::nullopt;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return number;
}

// Every unit is a power of 1,024, however it is spelt.
std::optional<std::size_t> shift_of_size_unit(std::string_view written) {
    std::string unit(written.substr(written.starts_with(' ') ? 1 : 0));
    for (char& letter : unit)
        letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
    if (unit.ends_with('b')) unit.pop_back();
    if (unit.ends_with('i')) unit.pop_back();
    if (unit.empty()) return 0;
    const std::size_t place = std::string_view("kmgt").find(unit[0]);
    if (unit.size() > 1 || place == std::string_view::npos) return std::nullopt;
    return 10 * (place + 1);
}

}  // namespace

std::optional<std::uint64_t> parse_size(std::string_view text) {
    const auto whole = take_size_digits(text);
    std::optional<std::uint64_t> fraction = 0;
    std::uint64_t scale = 1;
    if (text.starts_with('.')) {
        text.remove_prefix(1);
        const std::size_t decimals = std::min(text.find_first_not_of("0123456789"), text.size());
        if (decimals > size_decimals_max) return std::nullopt;
        for (std::size_t each = 0; each < decimals; ++each) scale *= 10;
        fraction = take_size_digits(text);
    }
    const auto shift = shift_of_size_unit(text);
    if (!whole || !fraction || !shift || *whole > (UINT64_MAX >> *shift)) return std::nullopt;
    if (*shift == 0 && scale > 1) return std::nullopt;  // "1.000" may mean a thousand
    return (*whole << *shift) + (*fraction << *shift) / scale;
}

}  // namespace starling
