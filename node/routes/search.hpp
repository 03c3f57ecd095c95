// Chooses the peers to dial directly: routed peers, and those that would improve the map.
//
// Invariants:
//   I1  At most `dials_max` of its dials are open, apart from those to lost hops.
//   I2  The pause between two dials of a member doubles, unless it is a lost hop.
//
// Not thread safe.
#pragma once

#include "base/rng.hpp"
#include "node/routes/hops.hpp"
#include "node/routes/router.hpp"

#include <map>
#include <optional>
#include <set>
#include <string>

namespace starling::node::routes {

class Search {
public:
    static constexpr std::size_t dials_max = 16;

    // All references outlive it.
    Search(const RouterSetup& setup, const RouterHost& host, Links& links, const Hops& hops)
        : self_(setup.key.id()),
          host_(host),
          links_(links),
          hops_(hops),
          rng_(setup.random_seed, 0x726f75746573) {}

    // The peer has just connected to this node, so a dial should succeed.
    void on_greeted(const NodeId& peer) { greeters_.insert(peer); }

    void on_hint(const NodeId& peer, const std::string& address, Moment now, Effects& out);

    void forget(const NodeId& peer) { attempts_.erase(peer); }

    // Dials what is due, and returns when there may be more.
    [[nodiscard]] std::optional<BootTime> dial(Moment now, Effects& out);

private:
    struct Attempts {
        unsigned count = 0;
        BootTime last{};
    };

    [[nodiscard]] bool is_useful(const NodeId& peer) const;
    [[nodiscard]] BootTime due_of(const NodeId& peer) const;
    [[nodiscard]] std::size_t review_attempts(BootTime now);
    void seek(const NodeId& peer, Moment now, Effects& out);

    NodeId self_;
    const RouterHost& host_;
    Links& links_;
    const Hops& hops_;
    Rng rng_;
    std::map<NodeId, Attempts> attempts_;
    std::set<NodeId> greeters_;
    std::size_t reached_ = 0;  // by the map, at the last look
};

}  // namespace starling::node::routes
