// Who is connected to whom: one outgoing connection per peer, and the newest incoming link of each
// sender.
//
//            keep() / want()                connected
//    idle ───────────────────> dialling ──────────────> up
//      ^                       ^   |                     | lost
//      |              accepted |   | refused, failed     v
//      |                       └───┼────────────────  probing
//      |                           v                     | refused, failed
//      └──── not kept ───────── waiting <────────────────┘
//                                  └── kept, jitter over ──> dialling
//
// The router (node/routes) can replace a link by a routed one, which is up at once and has no
// connection. A trial is a dial beside such a link, which may then take its place.
//
// Invariants:
//   I1  A peer has at most one outgoing connection; every dial has a link id greater than all
//       before.
//   I2  Frames of any but the newest link that a sender introduced by HELLO are refused.
//   I3  A kept peer is never given up: it is redialled with full jitter, at most limits::redial_cap
//       apart.
//   I4  Of connections that nobody keeps, at most limits::push_sockets are idle; the one unused
//       for longest goes.  One used within flush_time stays, because closing it drops its queue.
//   I5  An accepted probe proves nothing: it leads to a dial, whose failure leads back to a probe.
//   I6  A failed dial is reported once every address was tried: a member may have moved.  A refusal
//       is not reported if the peer said HELLO since it was dialled: the refusal may be older.
//       Nor is it reported from an address that is not the peer's.
//   I7  look_at_ is never later than the first thing that time will bring: a tick before it does
//       nothing, however many outlets there are.
//   I8  A trial has a greater id than its routed link.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/hash_index.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include "base/rng.hpp"
#include "node/kit/inputs.hpp"

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace starling::node {

// How to dial a member.
struct Route {
    CurveKey curve;
    std::vector<std::string> addresses;  // tried in turn; never empty
};

class AddressBook {
public:
    AddressBook() = default;
    AddressBook(const AddressBook&) = delete;
    AddressBook& operator=(const AddressBook&) = delete;
    virtual ~AddressBook() = default;

    // Nothing for a node that is unknown, expired or without an address.
    [[nodiscard]] virtual std::optional<Route> route_to(const NodeId& peer) const = 0;

    // Whether a new link to this peer should be a routed one.
    [[nodiscard]] virtual bool has_path_to(const NodeId& /*peer*/, BootTime /*now*/) const {
        return false;
    }
};

// News for the other cores.
enum class LinkChange : std::uint8_t {
    up,       // frames can go out: HELLO comes first
    lost,     // the connection ended, by itself or hung up here
    refused,  // nobody listens there any more: the process is gone
    failed,   // no answer or a network error: proves nothing
    denied,   // the other side does not admit us
};

struct LinkChanged {
    NodeId peer;
    LinkChange change{};
    std::uint32_t detail = 0;  // errno where the system gave one
};

enum class Incoming : std::uint8_t { newest, unknown, old };

// One outlet, as the router sees it.
struct OutletView {
    LinkId link;
    bool is_up = false;
    bool is_routed = false;
    bool is_wanted = false;    // by the cores, and not only by the router
    bool is_dialling = false;  // or probing; also for a trial
    bool has_trial_connected = false;
    BootTime since{};      // when it came up, or else began to try
    Duration handshake{};  // how long its last successful dial took

    [[nodiscard]] bool is_direct() const { return is_up && !is_routed; }
};

class Links {
public:
    static constexpr Duration unused_kept = std::chrono::seconds{30};
    static constexpr Duration flush_time = std::chrono::milliseconds{50};

    // `book` outlives this object.
    Links(const AddressBook& book, Rng rng)
        : book_(book), rng_(rng), outlets_(rng.next()), inlets_(rng.next()) {}

    // Stays connected to exactly these (any order); the others go when unused.
    void keep(std::span<const NodeId> peers, Moment now, Effects& out);

    // Somebody sends to this peer: dials unless that is under way or done.
    void want(const NodeId& peer, Moment now, Effects& out);

    // It said HELLO: whoever waits to dial it again does so at once, for it listens now.
    void answer(const NodeId& peer, Moment now, Effects& out);

    // This node has another address, so none of its connections can carry a reply any more.
    void redial_all(Moment now, Effects& out);

    // The peer has other addresses: dials it anew, unless its connection uses one of them.
    void follow(const NodeId& peer, Moment now, Effects& out);

    // Dials the peer once at this address, unless it is linked.
    void try_address(const NodeId& peer, const std::string& address, Moment now, Effects& out);

    // Closes the connection and stops dialling, kept or not, until the next keep() or want().
    void forget(const NodeId& peer, Effects& out);

    // For the router. Dials the peer directly, unless that is under way or done. Beside a routed
    // link it is a trial. An empty address stands for the next one of the peer.
    void seek(const NodeId& peer, const std::string& address, Moment now, Effects& out);
    // Replaces the link or the dial by a routed link.
    void go_around(const NodeId& peer, Moment now, Effects& out);
    // Replaces the routed link by its trial. REQUIRES: the trial has connected.
    void go_direct(const NodeId& peer, Moment now, Effects& out);
    // Closes the trial. REQUIRES: it has connected, and no frame waits for it.
    void drop_trial(const NodeId& peer, Effects& out);
    // Ends the routed link, which has no path any more.
    void end_routed(const NodeId& peer, Moment now, Effects& out);

    void on_event(const LinkEvent& event, Moment now, Effects& out);
    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] bool is_up(const NodeId& peer) const;

    // Peers with an outgoing connection, ids ascending.
    [[nodiscard]] const std::vector<NodeId>& linked() const { return linked_; }

    // Those of linked() whose links are not routed.
    [[nodiscard]] const std::vector<NodeId>& direct() const { return direct_; }

    [[nodiscard]] bool is_direct(const NodeId& peer) const;
    [[nodiscard]] bool is_routed(const NodeId& peer) const;

    // The peers with an outlet in any state, ids ascending.
    [[nodiscard]] const std::vector<NodeId>& peers() const { return peers_; }

    [[nodiscard]] OutletView view(const NodeId& peer) const;

    // It grows whenever a view() may have changed.
    [[nodiscard]] std::uint64_t version() const { return version_; }

    // The link id of the connection to this peer; zero when there is none.
    [[nodiscard]] LinkId link_to(const NodeId& peer) const;

    // For a connection that is not one of these links.
    [[nodiscard]] LinkId next_id() { return LinkId{++last_link_}; }

    [[nodiscard]] std::vector<LinkChanged> take_changes();

    [[nodiscard]] bool has_changes() const { return !changes_.empty(); }

    // A frame's link against what its sender introduced.
    [[nodiscard]] Incoming check(const NodeId& from, LinkId link) const;

    // HELLO: true when this link is now the sender's newest, false when an older one came late.
    bool introduce(const NodeId& from, Boot boot, LinkId link);

private:
    enum class State : std::uint8_t { idle, dialling, up, probing, waiting };

    struct Outlet {
        State state = State::idle;
        bool kept = false;
        bool met = false;  // it said HELLO since it was dialled or probed
        LinkId link;
        unsigned attempts = 0;  // since the last connection
        BootTime used{};        // last want()
        BootTime deadline{};    // of waiting
        std::string address;    // last one tried
        bool is_wanted = false;
        bool is_routed = false;  // then its state is `up`
        bool has_trial_connected = false;
        LinkId trial;  // zero: there is none
        BootTime since{};
        BootTime dialled{};
        Duration handshake{};
    };

    struct Inlet {
        Boot boot;
        LinkId link;
    };

    // References to outlets end with the next make() or remove().
    Outlet& make(const NodeId& peer);
    void remove(const NodeId& peer);
    void dial(const NodeId& peer, Outlet& outlet, Moment now, Effects& out);
    void dial_directly(const NodeId& peer, Outlet& outlet, Moment now, Effects& out);
    void connect(const NodeId& peer, const CurveKey& curve, Outlet& outlet, Moment now,
                 Effects& out);
    void begin_wanting(const NodeId& peer, Outlet& outlet, Moment now, Effects& out);
    void on_trial(Outlet& outlet, const LinkEvent& event, Moment now, Effects& out);
    void redial(const NodeId& peer, Moment now, Effects& out);
    void probe(const NodeId& peer, Outlet& outlet, Effects& out);
    void pause(Outlet& outlet, Moment now);
    void report(const NodeId& peer, LinkChange change, std::uint32_t detail, Effects& out);
    void on_connected(const NodeId& peer, Moment now, Effects& out);
    void on_lost(const NodeId& peer, Outlet& outlet, Moment now, Effects& out);
    void on_failure(const NodeId& peer, Outlet& outlet, const LinkEvent& event, Moment now,
                    Effects& out);
    void hang_up(const NodeId& peer, Outlet& outlet, Effects& out);
    void evict_unused(std::size_t most, Moment now, Effects& out);
    void refresh_linked();

    void look_by(BootTime time) { look_at_ = earlier(look_at_, time); }

    [[nodiscard]] std::optional<BootTime> due_of(const Outlet& outlet) const;

    const AddressBook& book_;
    Rng rng_;
    std::uint32_t last_link_ = 0;
    HashIndex<NodeId, Outlet> outlets_;
    std::vector<NodeId> peers_;  // those with an outlet, ascending
    HashIndex<NodeId, Inlet> inlets_;
    std::vector<NodeId> linked_;
    std::vector<NodeId> direct_;
    std::uint64_t version_ = 0;
    std::optional<BootTime> look_at_;  // when a tick has to look at the outlets
    std::vector<LinkChanged> changes_;
};

}  // namespace starling::node
