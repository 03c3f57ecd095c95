#include "node/routes/hop_map.hpp"

#include "base/rng.hpp"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

namespace starling::node::routes {

bool HopMap::is_news(const ReportStamp& stamp) const {
    const auto found = entries_.find(stamp.node);
    if (found == entries_.end()) return true;
    const ReportStamp& known = found->second.report.stamp;
    return std::tie(stamp.boot, stamp.number) > std::tie(known.boot, known.number);
}

void HopMap::put(Entry entry) {
    const Prefix node = entry.report.stamp.node;
    entries_.insert_or_assign(node, std::move(entry));
    is_stale_ = true;
}

void HopMap::erase(Prefix node) {
    is_stale_ = entries_.erase(node) > 0 || is_stale_;
}

bool HopMap::refresh() {
    if (!std::exchange(is_stale_, false)) return false;
    reached_ = {{self_, {}}};
    hash_ = 0;
    std::vector<Prefix> queue{self_};
    for (std::size_t next = 0; next < queue.size(); ++next) {
        const Prefix node = queue[next];
        const auto entry = entries_.find(node);
        if (entry == entries_.end()) continue;
        const ReportStamp& stamp = entry->second.report.stamp;
        hash_ ^= static_cast<std::uint32_t>(draw(node, stamp.boot.value, stamp.number));
        const Reach here = reached_.at(node);
        if (here.hops == path_hops_max) continue;
        for (const ReportedHop& each : entry->second.report.hops) {
            const auto known = reached_.find(each.peer);
            if (known != reached_.end() && known->second.hops <= here.hops) continue;
            const auto round_trip = hop(node, each.peer);
            if (!round_trip) continue;
            const Reach there{node, here.hops + 1, here.round_trip + *round_trip};
            if (known == reached_.end()) {
                reached_.emplace(each.peer, there);
                queue.push_back(each.peer);
            } else if (there.round_trip < known->second.round_trip) {  // I2
                known->second = there;
            }
        }
    }
    return true;
}

std::uint32_t HopMap::distance(Prefix node) const {
    const auto found = reached_.find(node);
    return found == reached_.end() ? 0 : found->second.hops;
}

Path HopMap::path_to(Prefix node) const {
    if (distance(node) == 0) return {};
    Path path{node};
    while (path.back() != self_) path.push_back(reached_.at(path.back()).before);
    std::ranges::reverse(path);
    return path;
}

bool HopMap::has(const Path& path) const {
    const auto is_broken = [&](Prefix one, Prefix other) { return !hop(one, other); };
    return !path.empty() && std::ranges::adjacent_find(path, is_broken) == path.end();
}

bool HopMap::denies(const Path& path) const {
    const auto omits = [&](Prefix reporter, Prefix peer) {
        return entries_.contains(reporter) && named(reporter, peer) == nullptr;
    };
    const auto is_denied = [&](Prefix one, Prefix other) {
        return omits(one, other) || omits(other, one);
    };
    return std::ranges::adjacent_find(path, is_denied) != path.end();
}

const ReportedHop* HopMap::named(Prefix reporter, Prefix peer) const {
    const auto entry = entries_.find(reporter);
    if (entry == entries_.end()) return nullptr;
    const std::vector<ReportedHop>& hops = entry->second.report.hops;
    const auto found = std::ranges::lower_bound(hops, peer, {}, &ReportedHop::peer);
    return found != hops.end() && found->peer == peer ? &*found : nullptr;
}

std::optional<Duration> HopMap::hop(Prefix one, Prefix other) const {
    const ReportedHop* there = named(one, other);
    const ReportedHop* back = there == nullptr ? nullptr : named(other, one);
    if (back == nullptr) return std::nullopt;
    return std::chrono::microseconds{std::max(there->round_trip_us, back->round_trip_us)};
}

std::vector<Prefix> HopMap::beyond(const std::vector<ReportStamp>& known) const {
    std::set<Prefix> current;
    for (const ReportStamp& stamp : known) {
        const auto entry = entries_.find(stamp.node);
        if (entry == entries_.end()) continue;
        const ReportStamp& own = entry->second.report.stamp;
        if (std::tie(stamp.boot, stamp.number) >= std::tie(own.boot, own.number)) {
            current.insert(stamp.node);
        }
    }
    std::vector<Prefix> nodes;
    for (const auto& [node, entry] : entries_) {
        if (!current.contains(node)) nodes.push_back(node);
    }
    return nodes;
}

}  // namespace starling::node::routes
