// How the router and the cores learn of each other.
#include "node/core/core.hpp"
#include "node/core/parts.hpp"
#include "node/core/routing.hpp"

#include <algorithm>

namespace starling::node {

std::optional<RouterHost::Known> GossipHost::member_with(std::uint64_t prefix) const {
    NodeId before;  // a key that ends in 24 zero bytes cannot be found
    store_u64(before.bytes, prefix);
    const std::vector<NodeId> next = gossip_.ids_after(before, 1);
    if (next.empty() || next.front().prefix() != prefix) return std::nullopt;
    const NodeId& id = next.front();
    return Known{id, gossip_.boot_of(id), gossip_.is_alive(id)};
}

std::vector<NodeId> GossipHost::belonging() const {
    std::vector<NodeId> ids = gossip_.ids_after(std::nullopt, limits::members);
    std::erase_if(ids,
                  [&](const NodeId& id) { return gossip_.state(id) == gossip::MemberState::left; });
    return ids;
}

bool NodeCore::Parts::has_path_to(const NodeId& peer, BootTime now) const {
    return router.has_path_to(peer, now);
}

// Returns whether the links or the paths have changed.
bool NodeCore::Parts::tick_router(Moment now, gossip::Input input, Effects& out) {
    const quorum::Registers& registers = quorum.registers();
    router.on_tick({.overdue = gossip.overdue(),
                    .has_quorum = registers.reachable() >= registers.needed(),
                    .has_backlog = input == gossip::Input::left},
                   now, out);
    return router.has_news() || links.has_changes();
}

void NodeCore::Parts::settle_paths() {
    const bool had_map = gossip.paths().has_map;
    gossip.on_paths(router.take_paths());
    for (const NodeId& peer : router.take_refused()) gossip.on_refused(peer);
    if (had_map != gossip.paths().has_map) touch();
}

// With a map, the peer has already sent them to its own hops.
std::span<const NodeId> NodeCore::Parts::relays_from(const NodeId& peer) {
    if (!gossip.paths().has_map || !router.has_map()) return relays;
    relays_beyond = router.hops_beyond(peer);
    return relays_beyond;
}

bool NodeCore::route(const NodeId& to, Kind kind, ByteView body, Moment now) {
    return parts_->router.take(to, kind, body, now.boot_time);
}

std::vector<RoutedFrame> NodeCore::take_routed() {
    return parts_->router.take_arrived();
}

}  // namespace starling::node
