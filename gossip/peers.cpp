#include "gossip/peers.hpp"

#include <algorithm>

namespace starling::gossip {

bool Difference::observe(bool equal, bool at_once, BootTime now) {
    if (equal) {
        since_.reset();
        return false;
    }
    if (!since_ && !at_once) {
        since_ = now;
        return false;
    }
    if (!at_once && now - *since_ < settle) return false;
    since_ = now;
    return true;
}

Peer& Peers::at(const NodeId& id) {
    if (Peer* known = peers_.find(id)) return *known;
    peers_.insert(id, {});
    return *peers_.find(id);
}

Peer* Peers::find(const NodeId& id) {
    return peers_.find(id);
}

const Peer* Peers::find(const NodeId& id) const {
    return peers_.find(id);
}

void Peers::erase(const NodeId& id) {
    constexpr std::size_t lost_max = 64;
    if (const Peer* peer = find(id); peer != nullptr && peer->heard != BootTime{}) {
        std::erase_if(lost_, [&](const auto& each) { return each.first == id; });
        if (lost_.size() == lost_max) lost_.erase(lost_.begin());
        lost_.emplace_back(id, peer->heard);
    }
    peers_.erase(id);
}

std::optional<BootTime> Peers::last_heard(const NodeId& id) const {
    const Peer* peer = find(id);
    if (peer != nullptr && peer->heard != BootTime{}) return peer->heard;
    const auto lost = std::ranges::find(lost_, id, &std::pair<NodeId, BootTime>::first);
    return lost == lost_.end() ? std::nullopt : std::optional(lost->second);
}

// A node pauses itself after 5 s (node/core/stall_guard.hpp), and sends two heartbeats a second.
void Peers::note_disk_wait(const NodeId& id, Duration wait, BootTime now) {
    constexpr Duration long_wait = std::chrono::seconds{3};
    constexpr std::size_t stalling_max = 64;
    std::erase_if(stalling_, [&](const auto& each) { return each.first == id; });
    if (wait < long_wait) return;
    if (stalling_.size() == stalling_max) stalling_.erase(stalling_.begin());
    stalling_.emplace_back(id, now);
}

bool Peers::had_stalled_disk(const NodeId& id) const {
    constexpr Duration silent_within = std::chrono::seconds{5};
    const auto told = std::ranges::find(stalling_, id, &std::pair<NodeId, BootTime>::first);
    if (told == stalling_.end()) return false;
    return last_heard(id).value_or(told->second) - told->second < silent_within;
}

bool Peers::is_up(const NodeId& id) const {
    const Peer* peer = find(id);
    return peer != nullptr && peer->is_up;
}

void Peers::set_up(const NodeId& id, bool up, BootTime now) {
    Peer& peer = at(id);
    if (up && !peer.is_up) peer.up_since = now;
    peer.is_up = up;
    const auto place = std::ranges::lower_bound(links_, id);
    const bool listed = place != links_.end() && *place == id;
    if (up && !listed) links_.insert(place, id);
    if (!up && listed) links_.erase(place);
}

std::optional<BootTime> Peers::state_equal(std::span<const NodeId> neighbours) const {
    std::optional<BootTime> oldest;
    for (const NodeId& id : neighbours) {
        const Peer* peer = find(id);
        if (peer == nullptr || !peer->state_equal) return std::nullopt;
        oldest = earlier(oldest, peer->state_equal);
    }
    return oldest;
}

}  // namespace starling::gossip
