// Routed links at both of their ends, and the forwarding of their packets.
//
// Invariants:
//   I1  A routed link survives a change of its path, and loses no frame unless it ends or is full.
//   I2  A forwarder keeps no state. It passes a packet on only between members, and only along
//       the path that the packet names.
//   I3  HELLO is the first frame that arrives over a link, whatever the lanes of the others.
//   I4  The bytes of a lane are limited by limits::link_queue_bytes, and those of all links by
//       limits::all_queues_bytes.
//
// Not thread safe.
#pragma once

#include "node/routes/route_frames.hpp"
#include "node/routes/router.hpp"
#include "node/routes/seals.hpp"
#include "node/routes/streams.hpp"

#include <array>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace starling::node::routes {

// A path, and how long a response takes on it.
struct Way {
    Path path{};
    Duration round_trip{};
};

// A packet has shown that this path to its sender works.
struct Sighting {
    NodeId peer;
    Path path;
    std::optional<BootTime> probed;  // it responds to the probe of that time
    bool is_missing = false;         // see Contents
    Dialled dialled{};
};

class Tunnels {
public:
    struct Outflow {
        LinkId link;
        Boot boot;  // of the peer
        Way way;
        std::array<SendStream, lane_count> lanes{};
        bool is_greeted = false;
        bool is_missing = false;                   // see Contents
        std::optional<BootTime> draining_since{};  // new frames wait for the direct link
        std::optional<BootTime> backlog_since{};   // of the bulk lane, or its last notice

        [[nodiscard]] bool is_stalled() const;
        [[nodiscard]] std::size_t bytes() const;
    };

    // All outlive it.
    Tunnels(const NodeId& self, const RouterHost& host, Links& links, Seals& seals)
        : self_(self), host_(host), links_(links), seals_(seals) {}

    void open(const RouterHost::Known& peer, LinkId link, Way way);

    void close(const NodeId& peer) { outflows_.erase(peer); }

    void forget(const NodeId& peer);
    void set_way(const NodeId& peer, Way way, BootTime now);
    void set_missing(const NodeId& peer, bool is_missing);
    void drain(const NodeId& peer, BootTime now);
    void probe(const Path& path, Moment now, Effects& out);
    void tell(const Path& path, Dialled dialled, Moment now, Effects& out);

    // Without a map, a detour may need a connection that does not exist yet.
    void allow_dials(bool is_allowed) { may_dial_ = is_allowed; }

    [[nodiscard]] bool take(const NodeId& to, Kind kind, ByteView body, BootTime now);
    // False: its path or its contents are malformed.
    [[nodiscard]] bool on_packet(const NodeId& from, Kind kind, const Packet& packet, Moment now,
                                 Effects& out);
    void on_tick(Moment now, Effects& out);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return due_; }

    [[nodiscard]] std::vector<RoutedFrame> take_arrived() { return std::exchange(arrived_, {}); }

    [[nodiscard]] std::vector<Sighting> take_sightings() { return std::exchange(sightings_, {}); }

    // Whether a link has stalled or drained, or a peer has restarted, since the last call.
    [[nodiscard]] bool take_news() { return std::exchange(has_news_, false); }

    [[nodiscard]] const std::map<NodeId, Outflow>& outflows() const { return outflows_; }

    [[nodiscard]] const Outflow* outflow(const NodeId& peer) const;
    [[nodiscard]] bool is_routed_from(const NodeId& peer, LinkId link) const;

private:
    struct Inflow {
        Boot boot;
        LinkId link;
        Path back{};
        std::array<ReceiveStream, lane_count> lanes{};
        bool is_greeted = false;
        std::optional<BootTime> confirm_at{};
    };

    [[nodiscard]] bool receive(const RouterHost::Known& origin, const Packet& packet, Moment now,
                               Effects& out);
    void on_confirmation(const NodeId& peer, const Confirmation& confirmation, BootTime now);
    void on_segment(const NodeId& peer, Inflow& inflow, const Segment& segment, BootTime now);
    void push(Outflow& outflow, Kind kind, ByteView body, BootTime now) const;
    [[nodiscard]] bool has_room(const SendStream& lane, std::size_t bytes) const;
    void pump(const NodeId& peer, Outflow& outflow, Moment now, Effects& out);
    [[nodiscard]] std::vector<Confirmation> take_confirmations(const NodeId& peer);
    void send(const Path& path, Lane lane, const Contents& contents, Moment now, Effects& out);
    void pass(Prefix next, Kind kind, const Packet& packet, Moment now, Effects& out);

    NodeId self_;
    const RouterHost& host_;
    Links& links_;
    Seals& seals_;
    Decoder decoder_;
    std::map<NodeId, Outflow> outflows_;
    std::map<NodeId, Inflow> inflows_;  // they stay, so that no packet can be replayed
    std::vector<RoutedFrame> arrived_;
    std::vector<Sighting> sightings_;
    std::vector<std::pair<NodeId, Kind>> dropped_;  // until the next tick traces them
    std::optional<BootTime> due_;
    bool may_dial_ = true;
    bool has_news_ = false;
};

}  // namespace starling::node::routes
