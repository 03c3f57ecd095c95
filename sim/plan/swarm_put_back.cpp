#include "sim/plan/swarm_put_back.hpp"

#include "base/limits.hpp"
#include "sim/plan/swarm_author.hpp"

#include <algorithm>
#include <array>
#include <vector>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration back_min = 2 * limits::mark_period;
constexpr Duration calm_before = 2s;
constexpr Duration calm_after = limits::recalled_within + 2s;

// Whether peers hear and tell all the same.
bool is_mild(FaultKind kind) {
    constexpr std::array kinds = {FaultKind::step_clock, FaultKind::drift, FaultKind::low_disk,
                                  FaultKind::forge,      FaultKind::swamp, FaultKind::outsider};
    return std::ranges::find(kinds, kind) != kinds.end();
}

// The restored disk becomes a clone: its original is cut off first, and returns later.
std::vector<Fault> as_a_clone(Fault back, const Plan& plan, Rng& rng) {
    Fault cut;
    cut.kind = FaultKind::cut;
    cut.at = back.at;
    cut.lasts = scaled(rng, 200ms, 4s);
    cut.left = {back.host};
    for (std::uint32_t host = 0; host < plan.nodes; ++host) {
        if (host != back.host) cut.right.push_back(host);
    }
    back.at += cut.lasts;
    back.amount += cut.lasts.count();
    back.lasts = scaled(rng, 20ms, 1s);
    cut.lasts += back.lasts;
    Fault original;
    original.kind = FaultKind::return_disk;
    original.host = back.host;
    original.lasts = scaled(rng, 20ms, 1s);
    const Duration first = back.at + back.lasts + 1s;
    if (first + original.lasts >= plan.healed_at) return {};
    original.at = rng.between(first, plan.healed_at - original.lasts);
    return {cut, back, original};
}

}  // namespace

void put_a_disk_back(Plan& plan, Rng rng) {
    if (plan.nodes < lost_disk_nodes_min || forgets_a_disk(plan)) return;
    Fault back;
    back.kind = FaultKind::restore_disk;
    back.host = static_cast<std::uint32_t>(rng.below(plan.nodes));
    const Duration most = std::max<Duration>(back_min, plan.healed_at / 4);
    const Duration by = scaled(rng, back_min, most);
    const Duration first = kept_disk_min + calm_before + by;
    if (first + 1s >= plan.healed_at) return;
    back.amount = by.count();
    back.at = rng.between(first, plan.healed_at - 1s);
    back.lasts = std::min(scaled(rng, 20ms, plan.healed_at / 8 + 40ms), plan.healed_at - back.at);
    std::vector<Fault> added;
    if (rng.chance(1, 2)) added = as_a_clone(back, plan, rng);
    if (added.empty()) added = {back};
    std::erase_if(plan.faults, [&](const Fault& fault) {
        const bool over = fault.at + fault.lasts < kept_at(back) - calm_before;
        const bool later = fault.at > added.back().at + added.back().lasts + calm_after;
        return !over && !later && !is_mild(fault.kind);
    });
    plan.faults.insert(plan.faults.end(), added.begin(), added.end());
}

}  // namespace starling::sim
