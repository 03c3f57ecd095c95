// Short connections that tell a removed node why it is refused.  They are not links: nothing else
// is sent over them.
//
// Invariants:
//   I1  A removed node is dialled only at the addresses that it had as a member.
//   I2  It gets at most one notice in each `period`, however much it sends.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "gossip/gossip.hpp"
#include "node/kit/inputs.hpp"
#include "node/links/links.hpp"

#include <cstddef>
#include <map>
#include <optional>

namespace starling::node {

class RemovalNotices {
public:
    static constexpr Duration period = std::chrono::seconds{4};

    // Both outlive this object.
    RemovalNotices(const gossip::Gossip& gossip, Links& links) : gossip_(gossip), links_(links) {}

    void notify(const NodeId& removed, BootTime now, Effects& out);
    void on_event(const LinkEvent& event, Effects& out);
    void on_tick(BootTime now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Attempt {
        BootTime until{};
        LinkId link{};
        std::size_t addresses_tried = 0;
    };

    void dial_next(const NodeId& removed, Attempt& attempt, Effects& out);

    const gossip::Gossip& gossip_;
    Links& links_;
    std::map<NodeId, Attempt> attempts_;
};

}  // namespace starling::node
