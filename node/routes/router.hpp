// Carries frames through other members where a direct link does not work. The design is in
// docs/internals/design/routes.md.
//
//   Pathfinder   which links are routed, on which paths, and whom to dial
//   Hops         the beats of direct links, and the reports that make the HopMap
//   Tunnels      routed links: sealed packets that are sent again until they are confirmed
//
// Invariants:
//   I1  While direct links work, it sends nothing and takes no frame.
//   I2  Its own frames travel only over direct links.
//
// This header hides the parts, so that an edit of them does not recompile the node.
// Not thread safe.
#pragma once

#include "base/crypto.hpp"
#include "base/effects.hpp"
#include "gossip/paths.hpp"
#include "node/kit/inputs.hpp"
#include "node/links/envelope.hpp"
#include "node/links/links.hpp"
#include <starling/member.hpp>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

inline constexpr std::size_t map_members_max = 256;  // a larger mesh has only detours

// The router's view of its node.
class RouterHost {
public:
    struct Known {
        NodeId id;
        Boot boot;
        bool is_alive = false;  // or suspect
    };

    RouterHost() = default;
    RouterHost(const RouterHost&) = delete;
    RouterHost& operator=(const RouterHost&) = delete;
    virtual ~RouterHost() = default;

    // The member whose id has this prefix. A removed node is not a member.
    [[nodiscard]] virtual std::optional<Known> member_with(std::uint64_t prefix) const = 0;
    // The members that have not left, this node included.
    [[nodiscard]] virtual std::vector<NodeId> belonging() const = 0;
    [[nodiscard]] virtual std::size_t belonging_count() const = 0;
    [[nodiscard]] virtual std::uint8_t level() const = 0;
    // The longest round trip to a peer.
    [[nodiscard]] virtual Duration farthest() const = 0;
};

struct RouterSetup {
    const SigningKey& key;
    Boot boot;
    std::uint64_t random_seed = 0;
    const Verifier& verifier;
};

// The node's condition at the end of a turn.
struct RouterTick {
    std::vector<gossip::Overdue> overdue{};
    bool has_quorum = true;
    bool has_backlog = false;  // frames are unread, so silence proves nothing
};

class Router {
public:
    // All references outlive it.
    Router(const RouterSetup& setup, const RouterHost& host, Links& links);
    ~Router();
    Router(const Router&) = delete;
    Router& operator=(const Router&) = delete;

    // See NodeCore::route() and NodeCore::take_routed().
    [[nodiscard]] bool take(const NodeId& to, Kind kind, ByteView body, BootTime now);
    [[nodiscard]] std::vector<RoutedFrame> take_arrived();

    // Decodes and handles a frame for which is_routing() holds. False: it is malformed.
    [[nodiscard]] bool on_frame(const NodeId& from, Kind kind, Reader& body, Moment now,
                                Effects& out);
    // Any frame that the node has accepted. For a HELLO, call it before Links::answer().
    void on_heard(const NodeId& from, const FrameHeader& header, BootTime now);
    // Returns whether the cores should hear of it. A refusal proves nothing while there is a path.
    [[nodiscard]] bool on_link(const LinkChanged& changed, BootTime now);
    // The peer is within range at this address.
    void on_hint(const NodeId& peer, const std::string& address, Moment now, Effects& out);
    // The peer is no longer a member, or was forgotten with its boot.
    void forget(const NodeId& peer);

    // Idempotent. It may change the links.
    void on_tick(const RouterTick& tick, Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // Whether paths() may have changed since it was last taken, or take_refused() has any.
    [[nodiscard]] bool has_news() const;
    [[nodiscard]] gossip::Paths take_paths();
    // Members without a path that have refused a connection of a former hop.
    [[nodiscard]] std::vector<NodeId> take_refused();

    // See AddressBook::has_path_to().
    [[nodiscard]] bool has_path_to(const NodeId& peer, BootTime now) const;

    [[nodiscard]] bool has_map() const;
    // The hops that a flood from this peer has not reached yet. REQUIRES: has_map().
    [[nodiscard]] std::vector<NodeId> hops_beyond(const NodeId& peer) const;

    // For displays. A routed link stays open for a while without a path, to lose no frame in a
    // short outage. Only is_routed() counts such a link.
    [[nodiscard]] bool is_direct(const NodeId& peer) const;
    [[nodiscard]] bool is_routed(const NodeId& peer) const;
    [[nodiscard]] bool has_link(const NodeId& peer) const;
    [[nodiscard]] std::vector<NodeId> via(const NodeId& peer) const;
    [[nodiscard]] std::vector<MemberHop> hops_of(const NodeId& member) const;
    [[nodiscard]] std::size_t routed_links() const;

private:
    struct Parts;

    std::unique_ptr<Parts> parts_;
};

}  // namespace starling::node
