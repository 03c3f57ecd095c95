// Decides which links are routed and on which paths, and whether this node needs the map.
//
//             silent, and a probe is answered
//    direct ───────────────────────────────────> routed ──10 s without a path──> no link
//       ^────── a trial has connected, and ────────┘ ^────────── a path ───────────┘
//               the routed link has drained
//
// Invariants:
//   I1  A direct link is given up only for a path that has just carried a packet. Without one it
//       waits, so a short outage loses nothing.
//   I2  Only links that the cores want cause probes, so a forwarder's dial causes no further ones.
//   I3  One member that is paused or gone does not start the map.
//   I4  A path that works is given up only once both ends have connected. A connection that
//       works in one direction would never become a hop, and the link would change for ever.
//
// Not thread safe.
#pragma once

#include "base/rng.hpp"
#include "node/routes/hops.hpp"
#include "node/routes/router.hpp"
#include "node/routes/stalls.hpp"
#include "node/routes/tunnels.hpp"

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace starling::node::routes {

class Pathfinder {
public:
    struct Parts {
        const RouterHost& host;
        Links& links;
        Seals& seals;
        Tunnels& tunnels;
        Hops& hops;
        const Stalls& stalls;
    };

    // All parts outlive it.
    Pathfinder(const RouterSetup& setup, const Parts& parts)
        : self_(setup.key.id()), parts_(parts), rng_(setup.random_seed, 0x7061746873) {}

    // See Router.
    [[nodiscard]] bool on_link(const LinkChanged& changed, BootTime now);

    // Returns whether the peer was silent until now.
    bool on_heard(const NodeId& peer) { return !silences_.empty() && silences_.erase(peer) > 0; }

    void on_greeted(const NodeId& peer, BootTime now);
    void forget(const NodeId& peer);
    [[nodiscard]] bool has_path_to(const NodeId& peer, BootTime now) const;

    void on_sighting(Sighting sighting, Moment now, Effects& out);

    // Returns whether they give reason for a review.
    [[nodiscard]] bool on_conditions(const RouterTick& tick, BootTime now);
    // Looks at every link, and returns when to do so again.
    [[nodiscard]] std::optional<BootTime> review(Moment now, Effects& out);

    // See gossip::Paths. It is as of the last review.
    [[nodiscard]] Duration grace() const { return grace_; }

    [[nodiscard]] bool has_refused() const { return !refused_.empty(); }

    [[nodiscard]] std::vector<NodeId> take_refused() { return std::exchange(refused_, {}); }

private:
    // A wanted link does not seem to work.
    struct Trouble {
        BootTime since{};  // the answer to an earlier probe does not count
        BootTime probe_at{};
        unsigned probes = 0;  // since then
        std::optional<Way> answered{};
        bool is_current = true;
        BootTime noticed{};  // last
    };

    // It lasts until a frame comes. The detector begins anew with each refutation, which other
    // members may pass on for ever.
    struct Silence {
        BootTime since{};
        Duration round_trip{};
    };

    // How the dials of a peer have failed. It says nothing about a later boot.
    struct Failure {
        Boot boot;
        BootTime since{};
        std::optional<LinkChange> how{};
    };

    struct Seen {
        Way way;
        BootTime at{};
    };

    [[nodiscard]] std::optional<Way> mapped_way(const NodeId& peer) const;
    [[nodiscard]] std::optional<Way> known_way(const NodeId& peer, BootTime now) const;
    [[nodiscard]] bool has_come(std::optional<BootTime> time, BootTime now);
    [[nodiscard]] std::optional<BootTime> response_due(const NodeId& peer,
                                                       const OutletView& view) const;
    [[nodiscard]] std::size_t count_missed(BootTime now);
    [[nodiscard]] bool is_silent(const NodeId& peer, const OutletView& view, BootTime now);
    [[nodiscard]] bool review_direct(const NodeId& peer, const OutletView& view, Moment now,
                                     Effects& out);
    [[nodiscard]] bool review_routed(const RouterHost::Known& peer, const OutletView& view,
                                     Moment now, Effects& out);
    [[nodiscard]] bool is_trial_over(const NodeId& peer, const OutletView& view, Moment now,
                                     Effects& out);
    [[nodiscard]] bool review_unlinked(const RouterHost::Known& peer, const OutletView& view,
                                       Moment now, Effects& out);
    void on_trouble(const NodeId& peer, Moment now, Effects& out);
    void end_troubles(Moment now, Effects& out);
    void probe(const NodeId& peer, Moment now, Effects& out);
    void take_way(const NodeId& peer, Way way, Moment now, Effects& out);
    void review_refusals(Moment now, Effects& out);
    [[nodiscard]] Duration usual_round_trip() const;
    [[nodiscard]] Duration probe_patience() const;
    [[nodiscard]] bool needs_map(BootTime now);
    void review_grace(BootTime now);

    NodeId self_;
    Parts parts_;
    Rng rng_;
    std::map<NodeId, Trouble> troubles_;
    std::map<NodeId, Seen> seen_;         // paths that have just carried a packet
    std::map<NodeId, BootTime> greeted_;  // when they last connected to this node
    std::map<NodeId, BootTime> trials_;   // since when this node waits for that (I4)
    std::map<NodeId, Failure> failures_;  // since their links were last up
    std::set<NodeId> ending_;             // routed links whose peers are gone
    std::vector<NodeId> refused_;
    std::map<NodeId, Silence> silences_;
    std::optional<BootTime> began_;
    std::optional<BootTime> without_quorum_;  // since
    std::optional<BootTime> due_;
    Duration grace_{};
};

}  // namespace starling::node::routes
