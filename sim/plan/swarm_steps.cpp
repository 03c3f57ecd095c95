#include "sim/plan/swarm_steps.hpp"

#include "base/limits.hpp"
#include "sim/plan/swarm_author.hpp"

namespace starling::sim {

void add_steps(Plan& plan, Rng rng) {
    if (rng.chance(1, 4)) plan.load.steps = static_cast<std::uint32_t>(scaled(rng, 200, 1000));
}

void focus_on_steps(Plan& plan, Rng rng) {
    plan.load = {};
    for (const LoadRow& row : load_rows) plan.load.*row.rate = 0;
    plan.load.steps = static_cast<std::uint32_t>(scaled(rng, 300, 750));
    plan.disk.event_log = limits::log_bytes / limits::event_bytes_part;
    plan.disk.journal = rng.chance(1, 8);
}

void focus_on_walls(Plan& plan, Rng rng) {
    focus_on_steps(plan, rng);
    plan.load.steps = 0;
    plan.load.walls = static_cast<std::uint32_t>(scaled(rng, 4000, 12'000));
    plan.disk.event_log = 64 * 1024;
}

}  // namespace starling::sim
