// How habits of a swarm write faults: each from a stream of its own, and none behind the end.
//
// Not thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/fault.hpp"
#include "sim/plan/swarm.hpp"

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

namespace starling::sim {

using Hosts = std::vector<std::uint32_t>;

inline constexpr std::uint64_t swarm_stream = 0x7377726dULL << 32U;
// Most nodes are up by then.
inline constexpr Duration swarm_settle = std::chrono::milliseconds{500};
inline constexpr std::uint64_t faults_most_log = 5;

[[nodiscard]] inline Rng swarm_rng(std::uint64_t seed, std::uint64_t purpose,
                                   std::uint64_t number = 0) {
    return Rng(seed, swarm_stream | purpose << 20U | number);
}

// Between low and high, each order of magnitude as likely as the next.  REQUIRES: 0 < low <= high.
[[nodiscard]] inline std::int64_t scaled(Rng& rng, std::int64_t low, std::int64_t high) {
    const auto octaves =
        static_cast<std::uint64_t>(std::bit_width(static_cast<std::uint64_t>(high / low)));
    const std::int64_t from = low << rng.below(octaves);
    const std::int64_t to = std::min(high, from * 2);
    return from + static_cast<std::int64_t>(rng.below(static_cast<std::uint64_t>(to - from) + 1));
}

[[nodiscard]] inline Duration scaled(Rng& rng, Duration low, Duration high) {
    return Duration{scaled(rng, low.count(), high.count())};
}

// Makes the faults of one habit.
class Author {
public:
    Author(Plan& plan, std::uint64_t habit) : plan_(plan), habit_(habit) {}

    // Each with a stream of its own (I2).
    [[nodiscard]] Rng next_rng() { return swarm_rng(plan_.seed, habit_, ++drawn_); }

    // From one to many.
    std::uint64_t how_many(std::uint64_t most_log = faults_most_log) {
        Rng rng = next_rng();
        const std::uint64_t some = 1ULL << rng.below(most_log + 1);
        return rng.between(std::max<std::uint64_t>(1, some / 2), some);
    }

    Duration any_time(Rng& rng) const {
        return rng.between(swarm_settle, faulty() - std::chrono::seconds{1});
    }

    // Mostly short, at times for most of the run.
    Duration any_length(Rng& rng) const {
        return scaled(rng, std::chrono::milliseconds{20}, faulty() / 2);
    }

    std::uint32_t any_host(Rng& rng) const {
        return static_cast<std::uint32_t>(rng.below(plan_.nodes));
    }

    [[nodiscard]] std::uint32_t nodes() const { return plan_.nodes; }

    [[nodiscard]] Duration faulty() const { return plan_.healed_at; }

    Hosts all_hosts(Rng& rng) const { return shuffled_hosts(plan_.nodes, rng); }

    void strike(FaultKind kind, std::uint32_t host, Duration at, Duration lasts,
                std::int64_t amount = 0) {
        Fault fault;
        fault.kind = kind;
        fault.host = host;
        fault.amount = amount;
        add(std::move(fault), at, lasts);
    }

    void part(FaultKind kind, Hosts left, Hosts right, Duration at, Duration lasts) {
        Fault fault;
        fault.kind = kind;
        fault.left = std::move(left);
        fault.right = std::move(right);
        add(std::move(fault), at, lasts);
    }

    // What does not fit before the end is left out.
    void add(Fault fault, Duration at, Duration lasts) {
        if (at >= faulty()) return;
        if (row_of(fault.kind).amount == Amount::none) fault.amount = 0;
        fault.at = at;
        if (row_of(fault.kind).has_end) {
            fault.lasts =
                std::clamp(lasts, Duration{std::chrono::milliseconds{1}},
                           std::max(Duration{std::chrono::milliseconds{1}}, faulty() - at));
        }
        std::ranges::sort(fault.left);
        std::ranges::sort(fault.right);
        plan_.faults.push_back(std::move(fault));
    }

private:
    Plan& plan_;
    std::uint64_t habit_;
    std::uint64_t drawn_ = 0;
};

}  // namespace starling::sim
