#include "crdt/fading.hpp"

#include <algorithm>
#include <array>
#include <cstddef>

namespace starling::crdt {
namespace {

__extension__ using FadingProduct = unsigned __int128;
__extension__ using FadingTotal = __int128;

constexpr unsigned fading_point = 63;     // a factor of one is 1 << fading_point
constexpr std::size_t fading_steps = 48;  // bits of the fraction of a half-life

constexpr std::uint64_t fading_root(FadingProduct square) {
    std::uint64_t root = 0;
    for (std::uint64_t bit = 1ULL << fading_point; bit != 0; bit >>= 1U) {
        const FadingProduct tried = root | bit;
        if (tried * tried <= square) root |= bit;
    }
    return root;
}

// The decay factors for 1/2, 1/4, 1/8 ... of a half-life. Each is the square root of the last.
constexpr auto fading_factors = [] {
    std::array<std::uint64_t, fading_steps> factors{};
    std::uint64_t factor = 1ULL << (fading_point - 1);
    for (std::uint64_t& each : factors) {
        factor = fading_root(FadingProduct{factor} << fading_point);
        each = factor;
    }
    return factors;
}();

bool has_faded(FadingTotal amount) {
    return -fading_min < amount && amount < fading_min;
}

}  // namespace

std::int64_t decayed(std::int64_t amount, std::uint64_t elapsed_ms, std::uint64_t half_life_ms) {
    const std::uint64_t halvings = elapsed_ms / half_life_ms;
    if (halvings > fading_point) return 0;
    const auto fraction = static_cast<std::uint64_t>(
        (FadingProduct{elapsed_ms % half_life_ms} << fading_steps) / half_life_ms);
    FadingProduct factor = FadingProduct{1} << fading_point;
    std::uint64_t bit = 1ULL << fading_steps;
    for (const std::uint64_t each : fading_factors) {
        bit >>= 1U;
        if ((fraction & bit) != 0) factor = (factor * each) >> fading_point;
    }
    const auto size = static_cast<std::uint64_t>(amount < 0 ? -amount : amount);
    const FadingProduct twice = (factor * size) >> (fading_point - 1 + halvings);
    const auto left = static_cast<std::int64_t>((twice + 1) / 2);
    return amount < 0 ? -left : left;
}

bool Deposit::is_valid() const {
    return -fading_max <= amount && amount <= fading_max && time_ms <= fading_time_max &&
           half_life_ms > 0 && half_life_ms <= fading_time_max;
}

std::int64_t Deposit::strength_at(std::uint64_t now_ms) const {
    return decayed(amount, now_ms - std::min(now_ms, time_ms), half_life_ms);
}

std::uint64_t Deposit::faded_at() const {
    std::uint64_t at_ms = time_ms + half_life_ms;
    while (strength_at(at_ms) != 0) at_ms += half_life_ms;
    return at_ms;
}

// The time is `now_ms` even if the clock was set back, so that the deposit fades from now on.
std::optional<Deposit> Deposit::topped_up(std::int64_t more, std::uint64_t now_ms) const {
    const FadingTotal sum = FadingTotal{strength_at(now_ms)} + more;
    if (sum < -fading_max || sum > fading_max) return std::nullopt;
    return Deposit{static_cast<std::int64_t>(sum), now_ms, half_life_ms};
}

void FadingSum::merge(std::uint64_t writer, std::uint64_t version, const Deposit& deposit) {
    const Latest offered{version, deposit};
    Latest& kept = deposits_.try_emplace(writer, offered).first->second;
    kept = std::max(kept, offered);
}

void FadingSum::merge(const FadingSum& other) {
    for (const auto& [writer, each] : other.deposits_) merge(writer, each.version, each.deposit);
}

std::int64_t FadingSum::strength_at(std::uint64_t now_ms) const {
    FadingTotal sum = 0;
    for (const auto& [writer, each] : deposits_) sum += each.deposit.strength_at(now_ms);
    if (has_faded(sum)) return 0;
    return static_cast<std::int64_t>(std::clamp<FadingTotal>(sum, -fading_max, fading_max));
}

}  // namespace starling::crdt
