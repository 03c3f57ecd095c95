// The order of waiting tasks: by priority, then in turns between tenants, and then by age.
//
// Values: thread safe to read.
#pragma once

#include "base/moment.hpp"

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>

namespace starling::auction {

inline constexpr std::uint8_t priority_max = 9;

// While urgent tasks pass others, one of so many awards goes to those others, so none starves.
inline constexpr std::size_t awards_per_share = 20;

// The lower one goes first.
struct Rank {
    static constexpr std::uint8_t promoted = 0;

    std::uint8_t place = 0;  // of its priority
    std::uint64_t turn = 0;  // 0: its skill has no tenants
    BootTime offered{};

    friend auto operator<=>(const Rank&, const Rank&) = default;

    [[nodiscard]] static std::uint8_t place_of(std::uint8_t priority) {
        return static_cast<std::uint8_t>(priority_max + 1 - priority);
    }

    [[nodiscard]] std::uint8_t priority() const { return std::min(priority_max, place_of(place)); }

    // As one time, for a gatekeeper: a step of priority outweighs a year of waiting.
    [[nodiscard]] BootTime as_time() const {
        return offered - std::chrono::years{1} * place_of(place);
    }
};

}  // namespace starling::auction
