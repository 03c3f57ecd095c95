// Whether this node has caught up with its mesh since it started.
//
//   linked ──HEADS(reconcile)──> asked ──HEADS(answer), range by range──> told ──all of it came──>
//   even
//
//   caught up: even with a neighbour that has caught up itself, or with every neighbour while none
//              of them has: then the whole mesh has just started
//
// Invariants:
//   I1  What a neighbour had when it was asked counts, not what came later: one that writes all the
//       time can be caught up with, too.
//   I2  An answer with a gap counts for nothing; the next question begins it anew.
//   I3  What nobody brings is not waited for: after `patience` without progress this node has
//       caught up, too.
//
// Not thread safe.
#pragma once

#include "base/ids.hpp"
#include "base/moment.hpp"
#include "crdt/messages.hpp"
#include "crdt/origins.hpp"

#include <map>
#include <optional>
#include <span>
#include <vector>

namespace starling::crdt {

class CatchUp {
public:
    static constexpr Duration patience = std::chrono::seconds{30};

    [[nodiscard]] bool is_done() const { return done_; }

    // Also for who has nobody to catch up with.
    void finish();

    // One frame of the answer to a question that listed all origins of this node.
    void on_answer(const NodeId& from, const Heads& answer, const Origins& origins);

    void on_peer_lost(const NodeId& peer) { peers_.erase(peer); }

    // Progress waits for something that will come: patience begins anew.
    void wait_on() { moved_.reset(); }

    // Looks at what came since.  `neighbours`: everybody who may have something; none: that is not
    // known yet.
    void look(std::span<const NodeId> neighbours, const Origins& origins, BootTime now);

private:
    struct Peer {
        std::optional<Origin> told_to;  // while an answer goes on
        bool is_told = false;           // an answer is complete
        bool has_caught_up = false;     // said so in it
        bool is_even = false;           // this node once had all that an answer named
        std::vector<Dot> lacking;       // what it named and is not here
    };

    [[nodiscard]] bool has_patience(const Origins& origins, BootTime now);

    std::map<NodeId, Peer> peers_;
    std::uint64_t progress_ = 0;  // changes with everything that comes
    std::optional<BootTime> moved_;
    bool done_ = false;
};

}  // namespace starling::crdt
