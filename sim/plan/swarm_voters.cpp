#include "sim/plan/swarm_voters.hpp"

#include "base/limits.hpp"
#include "sim/plan/swarm_author.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

void ask_for_counts(Plan& plan, Rng& rng) {
    const std::uint64_t most = std::min<std::uint64_t>(plan.nodes, limits::voters);
    for (Duration at = 1500ms; at < plan.healed_at; at += scaled(rng, 3s, 40s)) {
        Fault fault;
        fault.kind = FaultKind::voters;
        fault.at = at;
        fault.host = static_cast<std::uint32_t>(rng.below(plan.nodes));
        // Three is the number with the most spares that can replace a voter.
        const std::uint64_t count = rng.chance(1, 3) ? 3 : 1 + 2 * rng.below((most + 1) / 2);
        fault.amount = static_cast<std::int64_t>(count);
        plan.faults.push_back(fault);
    }
}

// One after another, from the time at which there are spares.
void take_hosts_away(Plan& plan, Rng& rng, std::uint32_t retired) {
    Duration at = limits::spare_after;
    for (const std::uint32_t host : shuffled_hosts(plan.nodes, rng)) {
        Fault fault;
        fault.kind = retired > 0 ? FaultKind::retire : FaultKind::crash;
        fault.host = host;
        fault.at = at;
        if (at + voters_replaced_after >= plan.healed_at) return;
        fault.lasts = std::min(rng.between(4s, 12s), plan.healed_at - at);
        plan.faults.push_back(fault);
        retired -= std::min(retired, 1U);
        at += rng.between(3s, 8s);
    }
}

// Only clients of the voters remain: the others may keep data on a retired host alone, and tasks
// without a key survive one retired replica.  Returns how many hosts may retire.
std::uint32_t prepare_retirements(Plan& plan, Rng& rng) {
    const auto needs_every_host = [](const Fault& fault) {
        return changes_address(fault.kind) || fault.kind == FaultKind::join;
    };
    if (plan.nodes <= 3 || std::ranges::any_of(plan.faults, needs_every_host)) return 0;
    const Load before = plan.load;
    const bool has_tasks = rng.chance(1, 2);
    plan.load = {.puts = 0,
                 .swaps = before.swaps,
                 .tasks = has_tasks ? before.tasks : 0,
                 .leases = before.leases,
                 .decisions = before.decisions,
                 .edits = 0,
                 .workers = before.workers,
                 .steps = before.steps};
    return has_tasks ? 1 : plan.nodes - 3;
}

}  // namespace

void change_voters(Plan& plan, Rng rng) {
    if (plan.nodes < 3 || forgets_a_disk(plan)) return;
    const std::uint32_t retired = rng.chance(1, 2) ? prepare_retirements(plan, rng) : 0;
    plan.load.conflicts = 0;  // that client applies a policy of its own
    ask_for_counts(plan, rng);
    take_hosts_away(plan, rng, retired);
    std::ranges::stable_sort(plan.faults, {}, &Fault::at);
}

}  // namespace starling::sim
