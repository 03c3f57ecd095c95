#include "base/sizes.hpp"

#include <charconv>

namespace starling {

std::optional<std::uint64_t> parse_size(std::string_view text) {
    constexpr std::string_view units = "KkMmGgTt";
    std::uint64_t count = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
    std::string_view unit = text.substr(static_cast<std::size_t>(end - text.data()));
    if (unit.ends_with("iB")) unit.remove_suffix(2);
    if (error != std::errc() || unit.size() > 1) return std::nullopt;
    if (unit.empty()) return count;
    const std::size_t place = units.find(unit[0]);
    if (place == std::string_view::npos) return std::nullopt;
    const std::size_t shift = 10 * (place / 2 + 1);
    if (count > (UINT64_MAX >> shift)) return std::nullopt;
    return count << shift;
}

}  // namespace starling
