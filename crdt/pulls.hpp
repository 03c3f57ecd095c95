// The receiving side of catching up: what is missing here, and which peers said that they have it.
//
//   wanted ──WANT──> asked ──the response moved the origin──> wanted again, from there
//     ^                ├──it reached the goal──> forgotten
//     │                ├──pull_timeout──> forgotten: the next exchange of heads finds it again
//     └──── peer lost ─┘
//
// Invariants:
//   I1  At most pulls_per_peer ranges are asked of one peer, pulls of all, so that the answers fit
//       into the peer's queue to us whatever the gap.
//   I2  Nothing here is believed: a range that nobody serves only costs the question.
//   I3  At most limits::origins goals; more are left to the next exchange of heads.
//   I4  The range that waits for longest is asked for first: one that nobody serves delays no
//       other.
//   I5  A range is not asked for while it is known to be on its way: in the response to an earlier
//       request, or as live batches in a peer's backlog.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/invariants.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include "crdt/frame_budget.hpp"
#include "crdt/messages.hpp"
#include "crdt/origins.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>

namespace starling::crdt {

class Pulls {
public:
    // `holder` has the origin up to `to`.
    void want(const Origin& origin, std::uint64_t to, const NodeId& holder);
    // The origin is at `counter` now.
    void moved(const Origin& origin, std::uint64_t counter, Freshness by = Freshness::stored);
    // Stored batches came, and are about to be applied.
    void on_response(const NodeId& from, const Origin& origin, std::size_t bytes, BootTime now);
    // A live batch came. After a gap, its sender's backlog cannot bring the origin further.
    void on_live(const NodeId& from, const Origin& origin, bool follows_gap);
    // More bulk data is waiting for the peer's link to this node.
    void on_backlog(const NodeId& from, BootTime now);
    // What was asked for came and waits for another origin, or has left the peer's log: the
    // question is answered, its place free.
    void parked(const Origin& origin);
    void forget(const Origin& origin);

    [[nodiscard]] bool wants(const Origin& origin) const { return goals_.contains(origin); }

    void forget_peer(const NodeId& peer);

    // Asks for what may be asked now.
    void ask(const Origins& origins, Moment now, Effects& out);

    void on_tick(Moment now);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::size_t count() const { return goals_.size(); }

    void check(Invariants& found) const;

private:
    struct Goal {
        std::uint64_t to = 0;
        NodeId holder;                    // who said so last
        NodeId asked;                     // while asked: of whom, and until when
        std::optional<BootTime> expires;  // of asked and resting ones
        std::uint64_t turn = 0;           // its key among the idle ones
        BootTime asked_at{};
        std::optional<NodeId> feeder;  // its live batches come from there, without a gap
        bool has_moved = false;        // by those, since it was asked for
    };

    struct Peer {
        FrameBudget budget;
        Duration patience = limits::pull_timeout;  // it grows with the round trip
        BootTime backlog_until{};
    };

    using Goals = std::map<Origin, Goal>;

    [[nodiscard]] std::optional<BootTime> fed_until(const Goal& goal, BootTime now) const;
    void wait(const Origin& origin, Goal& goal);
    void end_asking(const Origin& origin, Goal& goal);
    Goals::iterator erase(Goals::iterator goal);

    Goals goals_;
    std::map<std::uint64_t, Origin> idle_;  // goals that are not asked for, by turn (I4)
    std::uint64_t turns_ = 0;
    std::set<Origin> asked_;
    std::set<Origin> resting_;  // answered without progress: asked again once the origin moves
    std::map<NodeId, std::size_t> asked_of_;
    std::map<NodeId, Peer> peers_;
    std::optional<BootTime> held_until_;  // the first idle goal that waits for a backlog (I5)
};

}  // namespace starling::crdt
