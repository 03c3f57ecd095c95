// Short connections to a process that another one with the same key has superseded. The node's link
// leads to the newer process, so without them the older one would never receive a response.
//
//   its HELLO ──> dial its address ──> fetch the writes that only it has ──> send the newer claim,
//                                                                            on which it stops
//
// The transport has one connection per peer, so each such process is dialled under an alias.
//
// Invariants:
//   I1  Of its frames only heads and batches are read. They change nothing without a signature.
//   I2  A notice has the number of the node's link. If it reaches the newer process after all, that
//       one sees a repeated HELLO, and keeps reading the link.
//   I3  A process gets its notice after `fetch_max` at the latest, however much it writes.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "crdt/store.hpp"
#include "gossip/gossip.hpp"
#include "node/kit/inputs.hpp"
#include "node/links/envelope.hpp"
#include "node/links/links.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>

namespace starling::node {

class RivalNotices {
public:
    static constexpr Duration step = std::chrono::seconds{1};
    static constexpr Duration fetch_max = std::chrono::seconds{10};

    // All three outlive this object.
    RivalNotices(gossip::Gossip& gossip, const Links& links, crdt::Store& store)
        : gossip_(gossip), links_(links), store_(store) {}

    // The HELLO with this claim came over `link`, and was refused as superseded.
    void notify(const gossip::Claim& claim, LinkId link, Effects& out);

    // The alias of the superseded process from which the store may take this frame (I1).
    [[nodiscard]] std::optional<NodeId> alias_of(const NodeId& from,
                                                 const FrameHeader& header) const;

    void on_event(const LinkEvent& event, Moment now, Effects& out);
    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Notice {
        gossip::Claim claim;
        LinkId incoming;
        bool fetches = false;
        std::size_t addresses_tried = 0;
        bool is_sent = false;
        std::optional<BootTime> due{};  // nothing while it is dialled
        BootTime connected{};
    };

    [[nodiscard]] bool dial_next(const NodeId& alias, Notice& notice, Effects& out) const;

    gossip::Gossip& gossip_;
    const Links& links_;
    crdt::Store& store_;
    std::map<NodeId, Notice> notices_;  // by alias
};

}  // namespace starling::node
