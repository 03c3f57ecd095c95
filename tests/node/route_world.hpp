// Routers and their Links on a small fake network, without the cores.
//
// Each node keeps a link to every other one, greets it, and pings it. A cut holds up frames as TCP
// does, and ends the connection after 10 s.
#pragma once

#include "node/links/links.hpp"
#include "node/routes/router.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

namespace starling::node {

class RouteWorld {
public:
    using Graph = std::function<bool(std::size_t lower, std::size_t higher)>;

    struct Wire {
        std::size_t from = 0;
        std::size_t to = 0;
        Bytes frame;
    };

    struct Message {
        LinkId link;
        Kind kind{};
        Bytes body;
    };

    struct Node;

    // All pairs are connected at first.
    explicit RouteWorld(std::size_t count);
    ~RouteWorld();

    void run(Duration time);
    // Returns how long it took, or `limit`.
    Duration run_until(const std::function<bool()>& done, Duration limit);

    void connect_only(const Graph& graph);
    void cut(std::size_t one, std::size_t other);
    void heal(std::size_t one, std::size_t other);
    // Ends the connections of this pair at once, with all that they hold.
    void reset(std::size_t one, std::size_t other);
    void kill(std::size_t index);  // its address refuses connections
    void start(std::size_t index);

    void send(std::size_t from, std::size_t to, Kind kind, const Bytes& body);
    // As if it had come over the direct link. Returns whether it was well-formed.
    bool inject(const Wire& wire);
    [[nodiscard]] Bytes frame_of(std::size_t from, std::size_t to, Kind kind, ByteView body) const;

    [[nodiscard]] Router& router(std::size_t index) const;
    [[nodiscard]] Links& links(std::size_t index) const;
    [[nodiscard]] const gossip::Paths& paths(std::size_t index) const;
    [[nodiscard]] const std::set<NodeId>& refused(std::size_t index) const;
    [[nodiscard]] RouterSetup setup_of(std::size_t index) const;

    [[nodiscard]] const NodeId& id(std::size_t index) const { return keys_[index].id(); }

    [[nodiscard]] BootTime now() const { return now_.boot_time; }

    // Whether every running node has a link to every other one, over connections that are not cut.
    [[nodiscard]] bool is_linked() const;

    Duration latency = std::chrono::milliseconds{5};
    std::uint64_t byte_rate = 0;  // of each connection; 0: unlimited
    bool keeps_links = true;
    bool has_quorum = true;
    std::set<std::size_t> dead;     // as far as the others know
    std::set<std::size_t> removed;  // likewise
    std::set<std::size_t> paused;
    bool suspects_refute = false;  // so no ping is overdue for long
    // A cut like that of `dev cut`: the higher node still connects, and its frames vanish.
    bool cuts_accept = false;
    bool cuts_refuse = false;  // like a firewall that rejects

    // It sees each frame of the router, may change it, and returns whether it passes.
    std::function<bool(Wire& wire)> on_wire{};

    std::map<std::pair<std::size_t, std::size_t>, std::vector<Message>> received;  // from, to
    std::uint64_t router_frames = 0;
    std::uint64_t router_bytes = 0;
    std::map<Event, std::size_t> traced;

private:
    struct Connection {
        LinkId link;
        Boot boot;  // of the acceptor
        BootTime began{};
        bool is_probe = false;
        bool is_connected = false;
        bool is_greeted = false;
        std::optional<BootTime> answered_at{};
        std::optional<BootTime> stalled{};
        BootTime wire_free{};
        std::vector<Bytes> waiting{};  // for HELLO
        std::deque<std::pair<BootTime, Bytes>> pipe{};
    };

    using Pair = std::pair<std::size_t, std::size_t>;

    [[nodiscard]] std::size_t index_of(const NodeId& peer) const;
    [[nodiscard]] bool passes(std::size_t one, std::size_t other) const;
    void step();
    [[nodiscard]] std::optional<LinkNews> advance(Pair pair, Connection& connection);
    [[nodiscard]] std::optional<LinkNews> advance_dial(Pair pair, Connection& connection);
    bool on_frame(Node& node, std::size_t from, ByteView frame);
    void settle(Node& node);
    void turn(Node& node);
    [[nodiscard]] RouterTick ping(Node& node);
    void carry_out(Node& node);
    void put(Pair pair, Connection& connection, Bytes frame);

    Moment now_;
    Verifier verifier_;
    std::vector<SigningKey> keys_;
    std::vector<Boot> boots_;
    std::vector<std::unique_ptr<Node>> nodes_;
    std::set<Pair> cuts_;
    std::map<Pair, Connection> connections_;
};

}  // namespace starling::node
