#include "sim/plan/swarm_steps.hpp"

#include "base/limits.hpp"
#include "sim/plan/swarm_author.hpp"

namespace starling::sim {

void add_steps(Plan& plan, Rng rng) {
    if (rng.chance(1, 4)) plan.load.steps = static_cast<std::uint32_t>(scaled(rng, 200, 1000));
}

void focus_load(Plan& plan, Focus focus, Rng rng) {
    if (focus == Focus::none || focus == Focus::fleet) return;
    plan.load = {};
    for (const LoadRow& row : load_rows) plan.load.*row.rate = 0;
    plan.disk.event_log = limits::log_bytes / limits::event_bytes_part;
    const auto rate = [&](std::uint32_t least, std::uint32_t most) {
        return static_cast<std::uint32_t>(scaled(rng, least, most));
    };
    const std::uint32_t tasks = rate(300, 750);
    plan.disk.journal = rng.chance(1, 8);
    if (focus == Focus::steps) plan.load.steps = tasks;
    if (focus == Focus::steps) plan.load.deploys = tasks;
    if (focus == Focus::steps) plan.load.budgets = tasks / 2;
    if (focus == Focus::bank) plan.load.transactions = rate(1000, 4000);
    if (focus == Focus::joint) plan.load.bids = rate(1000, 5000);
    if (focus == Focus::walls) plan.load.walls = rate(4000, 12'000);
    if (focus == Focus::bank) plan.load.outputs = tasks / 2;
    if (focus == Focus::walls) plan.disk.event_log = 64 * 1024;
}

}  // namespace starling::sim
