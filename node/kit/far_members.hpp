// The members beyond a node's neighbours. In a mesh of more than seven, Turn::links and
// Turn::neighbours are only some of the members. A frame to any other member dials it.
//
// Each list takes a pass over the member table. Not thread safe.
#pragma once

#include "base/limits.hpp"
#include "gossip/gossip.hpp"
#include "node/kit/turn.hpp"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <span>
#include <vector>

namespace starling::node {

inline constexpr std::size_t far_wave_size = 32;  // members to dial at once
// Up to this many members, a busy writer sends to each, so that nobody has to pass its writes on.
inline constexpr std::size_t direct_members_max = 32;

// The other members that are alive or suspect, ascending.
[[nodiscard]] inline std::vector<NodeId> live_peers(const gossip::Gossip& gossip) {
    std::vector<NodeId> ids = gossip.ids_after(std::nullopt, limits::members);
    std::erase_if(ids, [&](const NodeId& id) { return id == gossip.id() || !gossip.is_alive(id); });
    return ids;
}

// The live peers that this node's floods do not reach directly, ascending.
[[nodiscard]] inline std::vector<NodeId> far_members(const gossip::Gossip& gossip) {
    std::vector<NodeId> ids = live_peers(gossip);
    const std::vector<NodeId>& near = gossip.flood_targets();
    std::erase_if(ids, [&](const NodeId& id) { return std::ranges::binary_search(near, id); });
    return ids;
}

// The connected peers, and then the other far members.
[[nodiscard]] inline std::vector<NodeId> links_then_far(const gossip::Gossip& gossip,
                                                        const Turn& turn) {
    std::vector<NodeId> ids(turn.links.begin(), turn.links.end());
    std::ranges::set_difference(far_members(gossip), turn.links, std::back_inserter(ids));
    return ids;
}

// Sends a frame that nodes do not forward to the far members without a connection, in waves.
class FarBroadcast {
public:
    // Does nothing until the previous broadcast has reached its last member.
    void begin(const gossip::Gossip& gossip, const Turn& turn) {
        if (!left_.empty()) return;
        std::ranges::set_difference(far_members(gossip), turn.links, std::back_inserter(left_));
    }

    [[nodiscard]] bool is_due(BootTime now) const { return !left_.empty() && now >= wave_at_; }

    template <class Frame>
    void send_wave(const Frame& frame, const Turn& turn) {
        const std::size_t count = std::min(left_.size(), far_wave_size);
        turn.out.send_all(std::span<const NodeId>(left_).last(count), frame);
        left_.resize(left_.size() - count);
        wave_at_ = turn.now.boot_time + wave_gap;
    }

    [[nodiscard]] std::optional<BootTime> next_deadline() const {
        return left_.empty() ? std::nullopt : std::optional(wave_at_);
    }

private:
    static constexpr Duration wave_gap = std::chrono::milliseconds{100};

    std::vector<NodeId> left_;
    BootTime wave_at_{};
};

}  // namespace starling::node
