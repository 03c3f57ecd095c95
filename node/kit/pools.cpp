#include "node/kit/pools.hpp"

#include <algorithm>
#include <array>

namespace starling::node {

void PoolUse::add_user(const std::string& user, std::uint64_t amount) {
    constexpr std::size_t users_shown = 3;
    const auto smaller =
        std::ranges::find_if(largest, [&](const auto& each) { return each.second < amount; });
    largest.emplace(smaller, user, amount);
    if (largest.size() > users_shown) largest.pop_back();
}

std::string PoolUse::amount_text(std::uint64_t amount) const {
    return is_count ? std::to_string(amount) : size_text(amount);
}

std::string size_text(std::uint64_t bytes) {
    constexpr std::array units{" B", " KiB", " MiB", " GiB", " TiB"};
    std::size_t place = 0;
    while (place + 1 < units.size() && bytes >> (10 * (place + 1)) > 0) ++place;
    const std::uint64_t unit = 1ULL << (10 * place);
    const std::uint64_t tenths = bytes / unit < 10 ? bytes % unit * 10 / unit : 0;
    return std::to_string(bytes / unit) + (tenths > 0 ? "." + std::to_string(tenths) : "") +
           units.at(place);
}

}  // namespace starling::node
