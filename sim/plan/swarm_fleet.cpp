#include "sim/plan/swarm_fleet.hpp"

#include "sim/plan/flaw.hpp"
#include "sim/plan/swarm_author.hpp"
#include "sim/plan/swarm_moves.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

// The host is gone before it can be removed. Its writes and tasks would go with it, so only the
// loads that the voters store remain.
void lose_ephemeral_host(Plan& plan, Rng& rng) {
    Fault gone;
    gone.kind = FaultKind::retire;
    gone.host = plan.nodes - 1;
    gone.at = rng.between(2s, 6s);
    gone.lasts = 1s;
    std::erase_if(plan.faults, [&](const Fault& fault) {
        return row_of(fault.kind).target == Target::host && fault.host == gone.host;
    });
    plan.faults.insert(std::ranges::upper_bound(plan.faults, gone.at, {}, &Fault::at), gone);
    plan.process.ephemeral = rng.between(6s, 10s);
    plan.network.guests = 0;
    plan.load.puts = plan.load.edits = plan.load.tasks = 0;
}

}  // namespace

void focus_on_fleet(Plan& plan, Rng rng) {
    const Load drawn = std::exchange(plan.load, {});
    for (const LoadRow& row : load_rows) plan.load.*row.rate = std::min(drawn.*row.rate, 4000U);
    plan.load.fleet = static_cast<std::uint32_t>(scaled(rng, 300, 2000));
    plan.disk.journal = rng.chance(1, 8);
    plan.process.drain = 8s;
    if (rng.chance(1, 3))
        plan.network.loss = static_cast<std::uint32_t>(scaled(rng, 10'000, 100'000));
    Plan changed = plan;
    const std::uint64_t change = rng.below(3);
    if (change == 0) move_hosts(changed, rng);
    if (change == 1) changed.network.guests = std::min(guests_max(plan), 4U);
    if (change == 2) lose_ephemeral_host(changed, rng);
    if (!flaw_of(changed)) plan = std::move(changed);
}

}  // namespace starling::sim
