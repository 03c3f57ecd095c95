#include "sim/plan/swarm_losses.hpp"

#include "sim/plan/swarm_author.hpp"
#include "sim/world/identities.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

// The host stops even if its removal has failed. The others must then have a quorum although one
// more seat is being handed over, and must not depend on its address.
void remove_a_host(Plan& plan, Rng& rng) {
    if (voters_among(plan.nodes) < 5) return;
    if (std::ranges::any_of(plan.faults, changes_address, &Fault::kind)) return;
    plan.buggify = false;  // it vacates further seats
    Author author(plan, 0);
    Hosts hosts = author.all_hosts(rng);
    for (const std::uint32_t newcomer : newcomers_of(plan)) std::erase(hosts, newcomer);
    const FaultKind kind = rng.chance(1, 2) ? FaultKind::remove : FaultKind::leave_forever;
    const Duration at = author.any_time(rng);
    author.strike(kind, hosts.front(), at, scaled(rng, 1s, plan.healed_at));
    const Load before = plan.load;
    plan.load = {.puts = 0,
                 .swaps = before.swaps,
                 .tasks = 0,
                 .leases = before.leases,
                 .decisions = before.decisions,
                 .edits = 0,
                 .updates = before.updates};
}

// Most voters crash, or go on working behind a partition. They return in the end.
void force_recovery(Plan& plan, Rng& rng) {
    const std::uint32_t voters = voters_among(plan.nodes);
    if (has_upgrade(plan)) return;
    // The floor of a recovery needs a correct clock. Two invariants allow no fault but crashes.
    const bool only_crashes = rng.chance(1, 3);
    std::erase_if(plan.faults, [&](const Fault& fault) {
        if (only_crashes) return fault.kind != FaultKind::crash;
        return fault.kind == FaultKind::step_clock || fault.kind == FaultKind::freeze;
    });
    Author author(plan, 0);
    Hosts away = shuffled_hosts(voters, rng);
    away.resize(voters / 2 + 1);
    Hosts survivors = author.all_hosts(rng);
    std::erase_if(survivors,
                  [&](std::uint32_t host) { return std::ranges::count(away, host) > 0; });
    const Duration at = rng.between(3s, plan.healed_at / 2);
    const Duration lasts = rng.between(plan.healed_at / 4, plan.healed_at - at);
    if (only_crashes || rng.chance(1, 2)) {
        for (const std::uint32_t host : away) author.strike(FaultKind::crash, host, at, lasts);
    } else {
        author.part(FaultKind::cut, away, survivors, at, lasts);
    }
    for (std::uint64_t left = 1 + rng.below(3); left > 0; --left) {
        const std::uint32_t host = survivors[rng.below(survivors.size())];
        author.strike(FaultKind::recover, host, at + rng.between(0s, lasts * 3 / 4), {});
    }
    plan.load = {};
    for (const LoadRow& row : load_rows) plan.load.*row.rate = 0;
}

}  // namespace

void lose_members(Plan& plan, Rng rng) {
    if (plan.nodes < 3 || plan.network.guests > 0) return;
    if (changes_voters(plan) || forgets_a_disk(plan)) return;  // these leave seats vacant
    const std::uint64_t choice = rng.below(24);
    if (choice < 4) {
        remove_a_host(plan, rng);
    } else if (choice < 7) {
        force_recovery(plan, rng);
    }
    std::ranges::stable_sort(plan.faults, {}, &Fault::at);
}

}  // namespace starling::sim
