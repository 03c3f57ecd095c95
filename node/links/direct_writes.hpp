// Lets a writer send its batches to every live member itself, so that nobody has to pass them on.
//
// Beyond seven members, a node's neighbours are no longer all the others. Forwarding over the rings
// then takes about three times as many frames as one to each member. A busy writer therefore dials
// the others too, up to direct_members_max. Those links end by themselves once it is quiet.
// With a map it does not, because each copy would cross the same hops again.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "gossip/gossip.hpp"
#include "node/kit/far_members.hpp"
#include "node/links/links.hpp"

#include <algorithm>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

namespace starling::node {

class DirectWrites {
public:
    // All outlive it.
    DirectWrites(const gossip::Gossip& gossip, Links& links, crdt::Store& store)
        : gossip_(gossip), links_(links), store_(store) {}

    // Call it when members or links have changed. `neighbours` are the linked ones, ascending.
    void tell_store(std::span<const NodeId> neighbours) {
        const auto is_alive = [&](const NodeId& peer) { return gossip_.is_alive(peer); };
        const std::vector<NodeId>& linked = links_.linked();
        const auto reached = static_cast<std::size_t>(std::ranges::count_if(linked, is_alive));
        if (reached + 1 < gossip_.alive_count() || reached >= direct_members_max ||
            gossip_.paths().has_map) {
            return store_.on_reach(crdt::Reach::some);
        }
        std::vector<NodeId> others;
        for (const NodeId& peer : linked) {
            if (is_alive(peer) && !std::ranges::binary_search(neighbours, peer))
                others.push_back(peer);
        }
        store_.on_reach(crdt::Reach::all, std::move(others));
    }

    // Call it after the batch of a turn has been sealed.
    void on_tick(Moment now, Effects& out) {
        const std::uint64_t counter = store_.next_dot().counter;
        if (std::exchange(counter_, counter) == counter) return;
        if (now.boot_time - counted_from_ >= counted_for) {
            counted_from_ = now.boot_time;
            batches_ = 0;
        }
        if (++batches_ != busy_batches || gossip_.alive_count() > direct_members_max) return;
        if (gossip_.paths().has_map) return;
        for (const NodeId& peer : far_members(gossip_)) links_.want(peer, now, out);
    }

private:
    static constexpr Duration counted_for = std::chrono::seconds{4};
    static constexpr unsigned busy_batches = 8;

    const gossip::Gossip& gossip_;
    Links& links_;
    crdt::Store& store_;
    std::uint64_t counter_ = 0;
    BootTime counted_from_{};
    unsigned batches_ = 0;
};

}  // namespace starling::node
