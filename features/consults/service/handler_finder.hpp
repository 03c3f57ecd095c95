// Finds the node that has an agent's handler of a topic, and remembers it.
//
// A search asks 16 nodes at a time, linked ones first, and stops at the first handler. Each node
// that was asked reports a handler that registers later, so a repetition only makes up for losses.
//
// Invariants:
//   I1  All requests for one handler share one search. While its node is known, nothing is sent.
//   I2  A node that the policy does not let speak for the agent is never returned.
//   I3  A search sends only while find() is called for it.
//
// Not thread safe.
#pragma once

#include "features/consults/service/consult_frames.hpp"
#include "node/kit/service.hpp"

#include <map>
#include <optional>
#include <set>
#include <vector>

namespace starling::node {

class HandlerFinder {
public:
    struct Finding {
        std::optional<NodeId> node{};
        bool is_absent = false;  // every node that responds has said that it has no such handler
        BootTime look_at{};      // without a node: when to call find() again
    };

    explicit HandlerFinder(const Cores& cores) : gossip_(cores.gossip), rules_(cores.rules) {}

    [[nodiscard]] Finding find(const HandlerName& name, const Turn& turn);

    void on_found(const NodeId& node, const HandlerFound& found, BootTime now);

    // The node has lost the handler, or does not respond.
    void forget(const HandlerName& name, const NodeId& node);

    // The node died, restarted or came back, so nothing that it said still holds.
    void forget(const NodeId& node);

private:
    struct Inquiry {
        BootTime repeat_at{};
        bool has_responded = false;
    };

    struct Search {
        std::set<NodeId> hosts;
        std::map<NodeId, Inquiry> asked;
        BootTime began{};
        BootTime used{};
        BootTime wave_at{};
        bool is_complete = false;  // all nodes have responded
    };

    Search& search_for(const HandlerName& name, BootTime now);
    [[nodiscard]] std::vector<NodeId> candidates(const HandlerName& name, const Turn& turn) const;
    void send_wave(const HandlerName& name, Search& search, const Turn& turn) const;

    const gossip::Gossip& gossip_;
    const StandingRules& rules_;
    std::map<HandlerName, Search> searches_;
};

}  // namespace starling::node
