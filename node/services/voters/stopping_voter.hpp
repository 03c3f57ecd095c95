// Decides how long a voter that is about to stop keeps voting, and which seats it hands to spares
// meanwhile. It changes only when seats pass; quorum/seating.hpp decides whether that is safe.
//
// Invariants:
//   I1  The voter announces that it drains and waits for the replies. Of two voters that stop
//       together, at least one therefore knows of the other.
//   I2  While all other seats work, no seat passes, so a rolling restart copies nothing.
//   I3  No seat passes in the first second, so a fleet that stops all at once copies nothing.
//   I4  A seat passes only if its copy can end in time, or if the others can end it alone.
//
// Not thread safe.
#pragma once

#include "gossip/gossip.hpp"
#include "node/kit/turn.hpp"
#include "quorum/registers.hpp"

#include <cstddef>
#include <optional>
#include <vector>

namespace starling::node {

class StoppingVoter {
public:
    StoppingVoter(const gossip::Gossip& gossip, const quorum::Registers& registers, BootTime now,
                  Duration within);

    // Adds to the wishes of a voter that stays. Call it in every tick.
    void on_tick(quorum::Wishes& wishes, const Turn& turn);

    [[nodiscard]] bool is_needed() const { return is_needed_ && registers_.acceptor() != nullptr; }

    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    // The seats of the other nodes.
    struct Others {
        std::size_t working = 0;
        std::size_t copying = 0;
        std::size_t absent = 0;
        std::vector<NodeId> draining;
    };

    [[nodiscard]] Others others(BootTime now) const;
    [[nodiscard]] bool is_draining(const NodeId& node) const;
    [[nodiscard]] bool awaits_replies(const Turn& turn);

    const gossip::Gossip& gossip_;
    const quorum::Registers& registers_;
    BootTime passes_from_;
    BootTime until_;
    BootTime looked_;
    std::optional<BootTime> asked_;
    bool has_replies_ = false;
    bool is_needed_ = true;
};

}  // namespace starling::node
