// Disturbed links of this node to others, by order of the program, so that a partition or a slow
// link can be tried on one machine.
//
//   Node::disturb ──set──> rule of a peer, until its time is over ──of──> Transport
//
// Thread safe.
#pragma once

#include "base/ids.hpp"
#include "base/moment.hpp"

#include <atomic>
#include <cstddef>
#include <map>
#include <mutex>
#include <optional>

namespace starling::io {

struct LinkRule {
    bool cut = false;  // nothing passes
    Duration delay{};  // of each frame to the peer
    std::optional<BootTime> until{};

    [[nodiscard]] bool is_nothing() const { return !cut && delay <= Duration{0}; }
};

class Disturbances {
public:
    // In the place of the one before; one that is nothing ends it.
    void set(const NodeId& peer, const LinkRule& rule);

    // Costs next to nothing while there are none.
    [[nodiscard]] LinkRule of(const NodeId& peer, BootTime now) const;

private:
    std::atomic<std::size_t> count_{0};
    mutable std::mutex lock_;
    std::map<NodeId, LinkRule> rules_;
};

}  // namespace starling::io
