#include "sim/plan/swarm_lasting.hpp"

#include "base/limits.hpp"
#include "sim/plan/swarm_author.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

void add_lasting_faults(Plan& plan, Rng rng) {
    Author author(plan, 0);
    for (int left = rng.chance(1, 4) ? 2 : 1; left > 0; --left) {
        const Duration at = rng.between(plan.healed_at / 10, plan.healed_at / 5);
        const Duration lasts = rng.between(plan.healed_at * 5 / 8, plan.healed_at * 5 / 4);
        const Hosts hosts = author.all_hosts(rng);
        if (rng.chance(1, 2)) {
            author.strike(FaultKind::stall_disk, hosts[0], at, lasts);
            continue;
        }
        Fault link;
        link.kind = FaultKind::cut;
        link.left = {hosts[0]};
        link.right = {hosts[1]};
        link.direction = rng.chance(1, 4) ? Direction::one_way : Direction::both;
        author.add(std::move(link), at, lasts);
    }
    std::ranges::stable_sort(plan.faults, {}, &Fault::at);
}

void judge_progress(Plan& plan, Rng rng) {
    plan.faults.clear();
    plan.buggify = false;  // it vacates seats
    plan.network.loss = 0;
    plan.network.guests = 0;
    plan.disk.event_log = limits::log_bytes / limits::event_bytes_part;
    Load& load = plan.load;
    load.records = load.events = load.mail = 0;         // these clients account for all mail
    load.conflicts = load.expiries = load.limited = 0;  // these write the policy
    load.progress = static_cast<std::uint32_t>(scaled(rng, 4000, 8000));
    add_lasting_faults(plan, rng);
}

}  // namespace

void let_faults_last(Plan& plan, Focus focus, Rng rng) {
    if (focus >= Focus::progress) judge_progress(plan, rng);
    if (focus == Focus::graphs && rng.chance(1, 3)) plan.faults.clear();
    const bool loses_members = std::ranges::any_of(plan.faults, [](const Fault& fault) {
        return ends_membership(fault.kind) || fault.kind == FaultKind::recover;
    });
    if (focus != Focus::none || loses_members || has_upgrade(plan) || changes_voters(plan)) return;
    const std::uint64_t choice = rng.below(8);
    if (choice == 0) judge_progress(plan, rng);
    // The peers of a disk that forgets must stay in calm, and a newcomer has no disk yet.
    const bool has_room = !forgets_a_disk(plan) && newcomers_of(plan).empty();
    if (choice >= 5 && has_room) add_lasting_faults(plan, rng);
}

}  // namespace starling::sim
