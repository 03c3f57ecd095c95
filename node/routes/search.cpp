#include "node/routes/search.hpp"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::node::routes {
namespace {

using namespace std::chrono_literals;

constexpr Duration first_reports = 300ms;  // until then, no member seems to have a path
constexpr Duration first_pause = 4s;
constexpr Duration pause_max = 30s;
constexpr Duration mapped_pause_max = 2min;
constexpr Duration link_proven = 10s;  // a link that lasts this long ends the backoff
constexpr std::size_t hops_wanted = 4;

}  // namespace

bool Search::is_useful(const NodeId& peer) const {
    if (links_.is_routed(peer)) return true;
    const HopMap* map = hops_.map();
    if (map == nullptr || peer == self_ || links_.is_direct(peer)) return false;
    const std::uint32_t distance = map->distance(peer.prefix());
    return distance == 0 || distance > 2 || hops_.is_lost(peer) ||
           links_.direct().size() < hops_wanted;
}

BootTime Search::due_of(const NodeId& peer) const {
    const auto found = attempts_.find(peer);
    if (found == attempts_.end()) {
        return links_.is_routed(peer) ? BootTime{} : hops_.began() + first_reports;
    }
    const auto [count, last] = found->second;
    if (hops_.is_lost(peer) || count == 0) return last + Hops::beat_period;
    const HopMap* map = hops_.map();
    const bool has_path = map != nullptr && map->distance(peer.prefix()) > 0;
    return last + doubled(first_pause, count - 1, has_path ? mapped_pause_max : pause_max);  // I2
}

void Search::on_hint(const NodeId& peer, const std::string& address, Moment now, Effects& out) {
    if (is_useful(peer)) links_.seek(peer, address, now, out);
}

void Search::seek(const NodeId& peer, Moment now, Effects& out) {
    Attempts& attempts = attempts_[peer];
    attempts = {attempts.count + (hops_.is_lost(peer) ? 0U : 1U), now.boot_time};
    links_.seek(peer, {}, now, out);
}

// Returns how many dials are open (I1).
std::size_t Search::review_attempts(BootTime now) {
    const std::size_t reached = hops_.map() == nullptr ? 0 : hops_.map()->reached().size();
    // Any member that has lost its path may now be reachable in a way that failed before.
    const bool starts_again = reached < std::exchange(reached_, reached);
    std::size_t open = 0;
    std::erase_if(attempts_, [&](auto& each) {
        const OutletView view = links_.view(each.first);
        open += view.is_dialling && !hops_.is_lost(each.first) ? 1U : 0U;
        return view.is_direct() && now - view.since >= link_proven;
    });
    if (starts_again) {
        for (auto& [peer, attempts] : attempts_) attempts.count = 0;
    }
    return open;
}

std::optional<BootTime> Search::dial(Moment now, Effects& out) {
    for (const NodeId& peer : std::exchange(greeters_, {})) {
        if (links_.is_routed(peer)) links_.seek(peer, {}, now, out);
    }
    std::size_t open = review_attempts(now.boot_time);
    const HopMap* map = hops_.map();
    std::optional<BootTime> next;
    std::vector<std::tuple<unsigned, std::uint32_t, std::uint64_t, NodeId>> due;
    for (const NodeId& peer : map != nullptr ? host_.belonging() : links_.linked()) {
        if (!is_useful(peer)) continue;
        const OutletView view = links_.view(peer);
        if (view.is_dialling || view.has_trial_connected) continue;
        if (const BootTime at = due_of(peer); now.boot_time < at) {
            next = earlier(next, at);
            continue;
        }
        const auto known = attempts_.find(peer);
        due.emplace_back(known == attempts_.end() ? 0 : known->second.count,
                         map != nullptr ? map->distance(peer.prefix()) : 0, rng_.next(), peer);
    }
    std::ranges::sort(due);
    for (const auto& [count, distance, lot, peer] : due) {
        if (!hops_.is_lost(peer) && open++ >= dials_max) continue;
        seek(peer, now, out);
    }
    return next;
}

}  // namespace starling::node::routes
