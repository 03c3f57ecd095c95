// The home of shared keys gives the turn of each to one node at a time (key_turns.hpp).
//
//   turn_wanted ──> queue ──given──> the first node ──returned──> its writes are here ──> next
//
// Invariants:
//   I1  A turn is given with the position of the key, which includes every returned turn's writes.
//   I2  A node that is silent or dead loses its place, also while it has the turn.
//   I3  Nothing is stored, and nothing is kept of a key that no node asks for.
//
// Not thread safe.
#pragma once

#include "node/kit/position.hpp"
#include "node/kit/service.hpp"
#include "node/services/state/turn_routes.hpp"

#include <deque>
#include <map>
#include <optional>
#include <string>

namespace starling::node {

// Says how far this node has a key, and finds out whether it has come as far as another node.
class KeyPositions {
public:
    explicit KeyPositions(crdt::Store& store) : store_(store), position_(store) {}

    [[nodiscard]] TurnTold told(const std::string& key, const TurnTicket& ticket, TurnStep step,
                                const Turn& turn);
    [[nodiscard]] bool is_absent(const std::string& key, const Turn& turn);

    // It asks the sender for what is missing, if the frame came at `since` and that is late.
    [[nodiscard]] bool has_reached(const TurnTold& told, const NodeId& sender, BootTime since,
                                   const Turn& turn);

private:
    crdt::Store& store_;
    Position position_;
};

class TurnHome {
public:
    TurnHome(const Cores& cores, KeyPositions& positions, const TurnRoutes& routes)
        : gossip_(cores.gossip), store_(cores.store), positions_(positions), routes_(routes) {}

    [[nodiscard]] bool is_wanted(const std::string& key) const { return queues_.contains(key); }

    void on_wanted(const NodeId& from, const TurnWanted& frame, const Turn& turn);
    void on_returned(const NodeId& from, const TurnTold& frame, const Turn& turn);
    void on_tick(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return due_; }

private:
    struct Asker {
        NodeId node;
        TurnTicket ticket;
        BootTime heard{};
        std::optional<BootTime> given_at{};  // when the turn was last sent
        std::optional<TurnTold> returned{};
        BootTime returned_at{};
    };

    using Queue = std::deque<Asker>;

    void advance(const std::string& key, Queue& queue, const Turn& turn);

    const gossip::Gossip& gossip_;
    const crdt::Store& store_;
    KeyPositions& positions_;
    const TurnRoutes& routes_;
    std::map<std::string, Queue> queues_;
    std::optional<BootTime> due_;
};

}  // namespace starling::node
