#include "node/routes/router.hpp"

#include "base/protocol.hpp"
#include "node/routes/hops.hpp"
#include "node/routes/pathfinder.hpp"
#include "node/routes/seals.hpp"
#include "node/routes/search.hpp"
#include "node/routes/stalls.hpp"
#include "node/routes/tunnels.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {

struct Router::Parts {
    Parts(const RouterSetup& setup, const RouterHost& host_in, Links& links_in)
        : host(host_in),
          links(links_in),
          seals(setup),
          tunnels(setup.key.id(), host, links, seals),
          hops(setup, host, links, seals, stalls),
          search(setup, host, links, hops),
          pathfinder(setup, {host, links, seals, tunnels, hops, stalls}) {}

    void review(Moment now, Effects& out);
    [[nodiscard]] Duration longest_detour() const;
    [[nodiscard]] bool has_working_path(const routes::Tunnels::Outflow& outflow) const;

    const RouterHost& host;
    Links& links;
    routes::Seals seals;
    routes::Stalls stalls;
    routes::Tunnels tunnels;
    routes::Hops hops;
    routes::Search search;
    routes::Pathfinder pathfinder;
    std::uint64_t links_version = 0;  // at the last review
    std::optional<BootTime> review_at;
    bool has_new_paths = false;
    std::vector<NodeId> told_hops;  // in the last paths
    Duration told_detour{};
};

Router::Router(const RouterSetup& setup, const RouterHost& host, Links& links)
    : parts_(std::make_unique<Parts>(setup, host, links)) {}

Router::~Router() = default;

bool Router::take(const NodeId& to, Kind kind, ByteView body, BootTime now) {
    return parts_->tunnels.take(to, kind, body, now);
}

std::vector<RoutedFrame> Router::take_arrived() {
    return parts_->tunnels.take_arrived();
}

bool Router::on_frame(const NodeId& from, Kind kind, Reader& body, Moment now, Effects& out) {
    Parts& parts = *parts_;
    if (kind == Kind::hop_news) {
        routes::HopNews news;
        if (!routes::HopNews::decode(body, news)) return false;
        parts.hops.on_news(from, news, now.boot_time, out);
        return true;
    }
    routes::Packet packet;
    if (!routes::Packet::decode(body, packet)) return false;
    if (!parts.tunnels.on_packet(from, kind, packet, now, out)) return false;
    for (routes::Sighting& each : parts.tunnels.take_sightings()) {
        parts.pathfinder.on_sighting(std::move(each), now, out);
        parts.review_at = now.boot_time;
    }
    return true;
}

void Router::on_heard(const NodeId& from, const FrameHeader& header, BootTime now) {
    Parts& parts = *parts_;
    if (parts.pathfinder.on_heard(from)) parts.review_at = now;
    if (parts.tunnels.is_routed_from(from, header.link)) return;
    parts.stalls.on_heard(from, header, now);
    if (header.kind != Kind::hello) {
        if (parts.hops.map() != nullptr) parts.hops.on_heard(from, now);
        return;
    }
    parts.pathfinder.on_greeted(from, now);
    parts.search.on_greeted(from);
    parts.review_at = now;
}

bool Router::on_link(const LinkChanged& changed, BootTime now) {
    parts_->review_at = now;
    return parts_->pathfinder.on_link(changed, now);
}

void Router::on_hint(const NodeId& peer, const std::string& address, Moment now, Effects& out) {
    parts_->search.on_hint(peer, address, now, out);
}

void Router::forget(const NodeId& peer) {
    parts_->seals.forget(peer);
    parts_->stalls.forget(peer);
    parts_->tunnels.forget(peer);
    parts_->hops.forget(peer);
    parts_->search.forget(peer);
    parts_->pathfinder.forget(peer);
}

void Router::on_tick(const RouterTick& tick, Moment now, Effects& out) {
    Parts& parts = *parts_;
    const BootTime time = now.boot_time;
    bool is_due = parts.pathfinder.on_conditions(tick, time);
    if (parts.hops.on_tick(tick.has_backlog, time, out)) is_due = parts.has_new_paths = true;
    parts.tunnels.allow_dials(!has_map());
    parts.tunnels.on_tick(now, out);
    if (parts.tunnels.take_news() || parts.links_version != parts.links.version()) is_due = true;
    if (is_due || (parts.review_at && time >= *parts.review_at)) parts.review(now, out);
}

void Router::Parts::review(Moment now, Effects& out) {
    const Duration grace = pathfinder.grace();
    review_at = pathfinder.review(now, out);
    review_at = earlier(review_at, search.dial(now, out));
    links_version = links.version();
    if (longest_detour() != told_detour || pathfinder.grace() != grace) has_new_paths = true;
}

Duration Router::Parts::longest_detour() const {
    Duration longest{};
    if (hops.map() != nullptr) return longest;
    for (const auto& [peer, outflow] : tunnels.outflows()) {
        longest = std::max(longest, outflow.lanes.front().least_round_trip());
    }
    return longest;
}

std::optional<BootTime> Router::next_deadline() const {
    const Parts& parts = *parts_;
    const auto next = earlier(parts.hops.next_deadline(), parts.tunnels.next_deadline());
    return earlier(next, parts.review_at);
}

bool Router::has_news() const {
    const Parts& parts = *parts_;
    return parts.has_new_paths || parts.pathfinder.has_refused() ||
           (has_map() && parts.told_hops != parts.links.direct());
}

gossip::Paths Router::take_paths() {
    Parts& parts = *parts_;
    parts.has_new_paths = false;
    parts.told_detour = parts.longest_detour();
    const routes::HopMap* map = parts.hops.map();
    const Duration grace = parts.pathfinder.grace();
    if (map == nullptr) return {.farthest = parts.told_detour, .grace = grace};
    parts.told_hops = parts.links.direct();
    gossip::Paths paths{.has_map = true, .hops = parts.told_hops, .grace = grace};
    for (const auto& [node, reach] : map->reached()) {
        const auto member = parts.host.member_with(node);
        if (!member || reach.hops == 0) continue;
        paths.mapped.push_back({member->id, reach.hops, reach.round_trip});
        paths.farthest = std::max(paths.farthest, reach.round_trip);
    }
    return paths;
}

std::vector<NodeId> Router::take_refused() {
    return parts_->pathfinder.take_refused();
}

bool Router::has_path_to(const NodeId& peer, BootTime now) const {
    return parts_->pathfinder.has_path_to(peer, now);
}

bool Router::has_map() const {
    return parts_->hops.map() != nullptr;
}

std::vector<NodeId> Router::hops_beyond(const NodeId& peer) const {
    std::vector<NodeId> beyond = parts_->links.direct();
    std::erase_if(beyond, [&](const NodeId& each) { return !parts_->hops.is_beyond(each, peer); });
    return beyond;
}

// Only the lane of heartbeats counts, because the others also stall on a path that is just slow.
bool Router::Parts::has_working_path(const routes::Tunnels::Outflow& outflow) const {
    const routes::Path& path = outflow.way.path;
    const routes::HopMap* map = hops.map();
    if (map != nullptr && map->has(path)) return true;
    if (map != nullptr && map->denies(path)) return false;
    const auto first = path.empty() ? std::nullopt : host.member_with(path[1]);
    return first && links.is_direct(first->id) && !outflow.is_missing &&
           !outflow.lanes.front().is_stalled();
}

bool Router::is_direct(const NodeId& peer) const {
    return parts_->links.is_direct(peer);
}

bool Router::is_routed(const NodeId& peer) const {
    return parts_->links.is_routed(peer);
}

bool Router::has_link(const NodeId& peer) const {
    const auto* outflow = parts_->tunnels.outflow(peer);
    return is_direct(peer) || (outflow != nullptr && parts_->has_working_path(*outflow));
}

std::vector<NodeId> Router::via(const NodeId& peer) const {
    const Parts& parts = *parts_;
    routes::Path path;
    const auto* outflow = parts.tunnels.outflow(peer);
    if (outflow != nullptr && parts.has_working_path(*outflow)) {
        path = outflow->way.path;
    } else if (has_map() && !parts.links.is_direct(peer)) {
        path = parts.hops.map()->path_to(peer.prefix());
    }
    std::vector<NodeId> forwarders;
    for (std::size_t i = 1; i + 1 < path.size(); ++i) {
        const auto member = parts.host.member_with(path[i]);
        if (!member) return {};
        forwarders.push_back(member->id);
    }
    return forwarders;
}

std::vector<MemberHop> Router::hops_of(const NodeId& member) const {
    std::vector<MemberHop> hops;
    const routes::HopMap* map = parts_->hops.map();
    if (map == nullptr || !map->reached().contains(member.prefix())) return hops;
    const auto entry = map->entries().find(member.prefix());
    if (entry == map->entries().end()) return hops;
    for (const routes::ReportedHop& each : entry->second.report.hops) {
        const auto round_trip = map->hop(member.prefix(), each.peer);
        const auto peer = parts_->host.member_with(each.peer);
        if (!round_trip || !peer) continue;
        const auto microseconds = *round_trip / std::chrono::microseconds{1};
        hops.push_back({peer->id.hex(), static_cast<std::uint64_t>(microseconds)});
    }
    return hops;
}

std::size_t Router::routed_links() const {
    const auto works = [&](const auto& each) { return parts_->has_working_path(each.second); };
    return static_cast<std::size_t>(std::ranges::count_if(parts_->tunnels.outflows(), works));
}

}  // namespace starling::node
