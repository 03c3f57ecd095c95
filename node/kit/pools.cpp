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

void PoolTrends::sample(const std::vector<PoolUse>& pools, BootTime now) {
    sample_at_ = now + std::chrono::minutes{10};
    for (const PoolUse& pool : pools) {
        auto& samples = samples_[pool.name];
        samples.emplace_back(now, pool.used);
        while (now - samples.front().first > std::chrono::hours{24}) samples.pop_front();
    }
}

std::optional<Duration> PoolTrends::full_in(const PoolUse& pool, BootTime now) const {
    const auto found = samples_.find(pool.name);
    if (found == samples_.end() || pool.evicts || pool.used >= pool.size) return std::nullopt;
    const auto [then, used] = found->second.front();
    if (now - then < std::chrono::minutes{10} || pool.used <= used) return std::nullopt;
    const auto watched = static_cast<std::uint64_t>((now - then) / std::chrono::minutes{1});
    const std::chrono::minutes left((pool.size - pool.used) * watched / (pool.used - used) + 1);
    if (left > std::chrono::days{366}) return std::nullopt;
    return left;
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
