#include "sim/plan/swarm_moves.hpp"

#include <algorithm>

namespace starling::sim {

void move_hosts(Plan& plan, Rng rng) {
    const auto stays = static_cast<std::uint32_t>(rng.below(plan.nodes));
    for (Fault& fault : plan.faults) {
        if (fault.kind != FaultKind::crash || fault.host == stays) continue;
        if (rng.chance(1, 2)) fault.kind = FaultKind::move;
    }
    for (Fault& fault : plan.faults) {
        const bool is_brief =
            fault.kind == FaultKind::break_links || fault.kind == FaultKind::step_clock;
        if (!is_brief || fault.host == stays || rng.chance(1, 3)) continue;
        fault.kind = FaultKind::renumber;
        fault.amount = 0;
    }
}

std::uint32_t guests_max(const Plan& plan) {
    constexpr std::uint32_t voters = 5;
    const bool is_steady = std::ranges::none_of(
        plan.faults, [](const Fault& fault) { return fault.kind >= FaultKind::move; });
    return is_steady && plan.nodes > voters ? plan.nodes - voters : 0;
}

void hide_hosts(Plan& plan, Rng rng) {
    const std::uint32_t most = std::min(guests_max(plan), 4U);
    if (most > 0 && rng.chance(1, 3))
        plan.network.guests = 1 + static_cast<std::uint32_t>(rng.below(most));
}

}  // namespace starling::sim
