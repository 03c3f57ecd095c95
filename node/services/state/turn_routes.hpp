// Carries the frames of turns (turn_frames.hpp) around a broken link, through one other node.
//
// A node that cannot reach a key's home would otherwise choose another, while its peers still use
// the first. Their conditional writes would then race for as long as the link is broken.
//
// Invariants:
//   I1  A frame is passed on at most once.
//   I2  A node answers by the way that it was last reached through another, until that is unused.
//
// Not thread safe.
#pragma once

#include "node/kit/turn.hpp"
#include "node/services/state/turn_frames.hpp"

#include <map>
#include <optional>
#include <utility>

namespace starling::node {

class TurnRoutes {
public:
    static constexpr Duration kept_for = std::chrono::seconds{10};

    explicit TurnRoutes(const gossip::Gossip& gossip) : gossip_(gossip) {}

    // The node that gets the frames for `node` first.
    [[nodiscard]] NodeId hop_to(const NodeId& node, BootTime now) const {
        const auto route = routes_.find(node);
        return route == routes_.end() || now >= route->second.until ? node : route->second.relay;
    }

    template <class Frame>
    void send(const NodeId& to, Frame frame, const Turn& turn) const {
        const NodeId hop = hop_to(to, turn.now.boot_time);
        if (hop != to) frame.to = to;
        turn.out.send(hop, frame);
    }

    // For a node that does not answer: directly, and through one neighbour after the other.
    void search(const NodeId& to, TurnWanted frame, const Turn& turn) {
        routes_.erase(to);
        turn.out.send(to, frame);
        frame.to = to;
        for (std::size_t tried = 0; tried < turn.neighbours.size(); ++tried) {
            const NodeId& relay = turn.neighbours[++searches_ % turn.neighbours.size()];
            if (relay != to) return turn.out.send(relay, frame);
        }
    }

    // Returns the node that made the frame, or nothing if it is for another one.
    template <class Frame>
    [[nodiscard]] std::optional<NodeId> receive(const NodeId& hop, const Frame& frame,
                                                const Turn& turn) {
        if (frame.to) {
            Frame passed = frame;
            passed.from = hop;
            const NodeId to = *std::exchange(passed.to, std::nullopt);  // I1
            if (gossip_.is_alive(to)) turn.out.send(to, passed);
            return std::nullopt;
        }
        if (!frame.from) return hop;
        if (!gossip_.is_alive(*frame.from)) return std::nullopt;
        const BootTime now = turn.now.boot_time;
        std::erase_if(routes_, [&](const auto& each) { return now >= each.second.until; });
        routes_[*frame.from] = {hop, now + kept_for};  // I2
        return frame.from;
    }

private:
    struct Route {
        NodeId relay;
        BootTime until{};
    };

    const gossip::Gossip& gossip_;
    std::map<NodeId, Route> routes_;
    std::size_t searches_ = 0;
};

}  // namespace starling::node
