#include "sim/plan/swarm_upgrade.hpp"

#include "sim/plan/deadlines.hpp"
#include "sim/plan/swarm_author.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration upgrade_begins_from = 1s;
constexpr Duration upgrade_downtime_max = 1s;
constexpr Duration rollback_lasts_max = 2s;

// Writes the lines of an operator. Each function returns the time at which its work has ended.
class UpgradeAuthor {
public:
    UpgradeAuthor(Plan& plan, Rng rng) : plan_(plan), author_(plan, 0), rng_(rng) {}

    Duration roll_out() {
        const Duration step = plan_.healed_at / 2 / plan_.nodes;
        Duration at = rng_.between(upgrade_begins_from, plan_.healed_at / 8);
        for (const std::uint32_t host : author_.all_hosts(rng_)) {
            if (rng_.chance(1, plan_.nodes)) request(FaultKind::finish_upgrade, at);  // too early
            const Duration back_at = restart(FaultKind::upgrade, host, at);
            if (rng_.chance(1, 4)) roll_back(host, back_at + scaled(rng_, 10ms, 2s));
            at += rng_.between(step / 4, step);
        }
        return at + upgrade_downtime_max;
    }

    // A finish takes about five round trips and five syncs, and the races fall within that time.
    Duration finish(Duration at) {
        const Duration takes =
            10 * longest_way(plan_) + 5 * (plan_.disk.sync_min + plan_.disk.sync_mean);
        request(rng_.chance(1, 3) ? FaultKind::finish_without : FaultKind::finish_upgrade, at);
        if (rng_.chance(1, 3)) {
            at += rng_.between(Duration{}, takes);
            request(FaultKind::cancel_upgrade, at);
        }
        if (rng_.chance(1, 2)) {
            at += rng_.between(Duration{}, takes);
            at = roll_back(author_.any_host(rng_), at);
        }
        return at + scaled(rng_, 500ms, plan_.healed_at / 8);
    }

private:
    void request(FaultKind kind, Duration at) {
        author_.strike(kind, author_.any_host(rng_), at, {});
    }

    // A suspended machine cannot be restarted, so the operator waits for it.
    [[nodiscard]] Duration reachable_from(std::uint32_t host, Duration at) const {
        for (const Fault& fault : plan_.faults) {
            if (fault.kind != FaultKind::freeze || fault.host != host || fault.at > at) continue;
            at = std::max(at, fault.at + fault.lasts + 1ms);
        }
        return at;
    }

    Duration restart(FaultKind kind, std::uint32_t host, Duration at) {
        const Duration lasts = scaled(rng_, 10ms, upgrade_downtime_max);
        at = reachable_from(host, at);
        author_.strike(kind, host, at, lasts);
        return at + lasts;
    }

    // Does nothing if there would be no time to upgrade the host again.
    Duration roll_back(std::uint32_t host, Duration at) {
        at = reachable_from(host, at);
        const Duration latest = at + upgrade_downtime_max + rollback_lasts_max;
        if (reachable_from(host, latest) >= plan_.healed_at) return at;
        at = restart(FaultKind::roll_back, host, at);
        return restart(FaultKind::upgrade, host, at + scaled(rng_, 50ms, rollback_lasts_max));
    }

    Plan& plan_;
    Author author_;
    Rng rng_;
};

}  // namespace

void upgrade_hosts(Plan& plan, Rng rng) {
    if (std::ranges::count(plan.faults, FaultKind::restore_disk, &Fault::kind) > 0) return;
    UpgradeAuthor author(plan, rng);
    for (Duration at = author.roll_out(); at < plan.healed_at;) at = author.finish(at);
    std::ranges::stable_sort(plan.faults, {}, &Fault::at);
    if (rng.chance(1, 4)) plan.upgrade_from = first_level;
}

}  // namespace starling::sim
