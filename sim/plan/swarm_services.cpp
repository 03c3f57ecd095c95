#include "sim/plan/swarm_services.hpp"

#include "sim/plan/swarm_author.hpp"

#include <algorithm>

namespace starling::sim {

void add_services(Plan& plan, Focus focus, Rng rng) {
    Load& load = plan.load;
    const auto rate = [&](std::int64_t least, std::int64_t most) {
        const auto drawn = static_cast<std::uint32_t>(scaled(rng, least, most));
        const bool is_chosen = rng.chance(1, 5) && focus == Focus::none && load.tasks > 0;
        return is_chosen || focus == Focus::services ? drawn : 0U;
    };
    load.large = rate(150, 500);
    load.schedules = rate(500, 2000);
    load.limited = rate(700, 2000);
    // A retired host may have the only copy of a value.
    if (std::ranges::count(plan.faults, FaultKind::retire, &Fault::kind) > 0) load.large = 0;
    // So may a lost disk, and the clients that watch all keys would wait for that value.
    if (forgets_a_disk(plan) && load.puts + load.edits > 0) load.large = 0;
    // These clients replace the policy.
    if (load.conflicts + load.expiries > 0) load.limited = 0;
    const bool may_set_policy =
        load.conflicts + load.expiries + load.limited == 0 && focus == Focus::none;
    load.joint = focus == Focus::joint || (load.bids > 0 && may_set_policy && rng.chance(1, 2));
    if (focus == Focus::none && load.edits > 0 && rng.chance(1, 2))
        load.updates = static_cast<std::uint32_t>(scaled(rng, 500, 2000));
    load.trips = focus == Focus::none ? rate(200, 600) : 0;
}

}  // namespace starling::sim
