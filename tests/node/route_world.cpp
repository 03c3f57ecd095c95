#include "tests/node/route_world.hpp"

#include "base/limits.hpp"

#include <algorithm>
#include <string>

namespace starling::node {

using namespace std::chrono_literals;

struct RouteWorld::Node final : AddressBook, RouterHost {
    Node(RouteWorld& whole, std::size_t number)
        : world(whole),
          index(number),
          links(*this, Rng(number)),
          router(whole.setup_of(number), *this, links) {}

    [[nodiscard]] std::optional<Route> route_to(const NodeId& /*peer*/) const override {
        return Route{{}, {"host:1"}};
    }

    [[nodiscard]] bool has_path_to(const NodeId& peer, BootTime time) const override {
        return router.has_path_to(peer, time);
    }

    [[nodiscard]] std::optional<Known> member_with(std::uint64_t prefix) const override {
        for (std::size_t i = 0; i < world.keys_.size(); ++i) {
            if (world.id(i).prefix() != prefix || world.removed.contains(i)) continue;
            return Known{world.id(i), world.boots_[i], !world.dead.contains(i)};
        }
        return std::nullopt;
    }

    [[nodiscard]] std::vector<NodeId> belonging() const override {
        std::vector<NodeId> ids;
        for (std::size_t i = 0; i < world.keys_.size(); ++i) {
            if (!world.removed.contains(i)) ids.push_back(world.id(i));
        }
        return ids;
    }

    [[nodiscard]] std::size_t belonging_count() const override { return world.keys_.size(); }

    [[nodiscard]] std::uint8_t level() const override { return protocol; }

    [[nodiscard]] Duration farthest() const override {
        return std::max(2 * world.latency, paths.farthest);
    }

    RouteWorld& world;
    std::size_t index;
    Links links;
    Router router;
    Effects out;
    gossip::Paths paths;
    std::set<NodeId> refused;
    std::vector<NodeId> kept;
    std::map<NodeId, BootTime> asked;
    std::vector<std::pair<std::size_t, Bytes>> inbox;
    std::vector<LinkEvent> events;
    BootTime ping_at{};
    BootTime wake_at{};
};

RouteWorld::RouteWorld(std::size_t count) : nodes_(count) {
    now_.boot_time += 1h;
    for (std::size_t i = 0; i < count; ++i) {
        SigningKey::Seed seed{};
        store_u64(seed, i + 1);
        keys_.emplace_back(seed);
        boots_.push_back({1'800'000'000'000});
    }
    for (std::size_t i = 0; i < count; ++i) start(i);
}

RouteWorld::~RouteWorld() = default;

RouterSetup RouteWorld::setup_of(std::size_t index) const {
    return {keys_[index], boots_[index], boots_[index].value + 1000 * index, verifier_};
}

Router& RouteWorld::router(std::size_t index) const {
    return nodes_[index]->router;
}

Links& RouteWorld::links(std::size_t index) const {
    return nodes_[index]->links;
}

const gossip::Paths& RouteWorld::paths(std::size_t index) const {
    return nodes_[index]->paths;
}

const std::set<NodeId>& RouteWorld::refused(std::size_t index) const {
    return nodes_[index]->refused;
}

std::size_t RouteWorld::index_of(const NodeId& peer) const {
    return static_cast<std::size_t>(std::ranges::find(keys_, peer, &SigningKey::id) -
                                    keys_.begin());
}

// ---------------------------------------------------------------- faults

void RouteWorld::connect_only(const Graph& graph) {
    for (std::size_t higher = 0; higher < keys_.size(); ++higher) {
        for (std::size_t lower = 0; lower < higher; ++lower) {
            graph(lower, higher) ? heal(lower, higher) : cut(lower, higher);
        }
    }
}

void RouteWorld::cut(std::size_t one, std::size_t other) {
    cuts_.insert(std::minmax(one, other));
}

void RouteWorld::heal(std::size_t one, std::size_t other) {
    cuts_.erase(std::minmax(one, other));
}

bool RouteWorld::passes(std::size_t one, std::size_t other) const {
    return !cuts_.contains(std::minmax(one, other));
}

void RouteWorld::reset(std::size_t one, std::size_t other) {
    for (const Pair& pair : {Pair(one, other), Pair(other, one)}) {
        const auto ended = connections_.extract(pair);
        if (!ended) continue;
        nodes_[pair.first]->events.push_back(
            {id(pair.second), ended.mapped().link, LinkNews::lost, 0});
    }
}

void RouteWorld::kill(std::size_t index) {
    nodes_[index].reset();
    std::erase_if(connections_, [&](const auto& each) { return each.first.first == index; });
}

void RouteWorld::start(std::size_t index) {
    ++boots_[index].value;
    dead.erase(index);
    nodes_[index] = std::make_unique<Node>(*this, index);
    nodes_[index]->ping_at = now() + 37ms * static_cast<int>(index % 13);
}

bool RouteWorld::is_linked() const {
    for (std::size_t from = 0; from < nodes_.size(); ++from) {
        for (std::size_t to = 0; to < nodes_.size(); ++to) {
            const auto runs = [&](std::size_t each) {
                return nodes_[each] && !paused.contains(each);
            };
            if (from == to || !runs(from) || !runs(to)) continue;
            if (keeps_links && !links(from).is_up(id(to))) return false;
            std::size_t last = from;
            for (const NodeId& forwarder : router(from).via(id(to))) {
                const std::size_t next = index_of(forwarder);
                if (!runs(next) || !passes(std::exchange(last, next), next)) return false;
            }
            if (!passes(last, to)) return false;
        }
    }
    return true;
}

// ---------------------------------------------------------------- the network

void RouteWorld::run(Duration time) {
    run_until([] { return false; }, time);
}

Duration RouteWorld::run_until(const std::function<bool()>& done, Duration limit) {
    const BootTime began = now();
    while (now() - began < limit && !done()) {
        step();
        step();
    }
    return now() - began;
}

void RouteWorld::step() {
    now_.boot_time += 5ms;
    for (auto each = connections_.begin(); each != connections_.end();) {
        auto& [pair, connection] = *each;
        const auto news =
            connection.is_connected ? advance(pair, connection) : advance_dial(pair, connection);
        if (news)
            nodes_[pair.first]->events.push_back({id(pair.second), connection.link, *news, 0});
        each = news && news != LinkNews::connected ? connections_.erase(each) : std::next(each);
    }
    for (const auto& node : nodes_) {
        if (node && !paused.contains(node->index)) turn(*node);
    }
}

std::optional<LinkNews> RouteWorld::advance_dial(Pair pair, Connection& connection) {
    const Duration age = now() - connection.began;
    const bool is_open =
        passes(pair.first, pair.second) || (cuts_accept && pair.first > pair.second);
    const bool sends_syn = age <= 5ms || age == 1s || age == 3s;
    if (!connection.answered_at && sends_syn && (is_open || cuts_refuse)) {
        connection.answered_at = now() + 2 * latency;
    }
    if (!connection.answered_at) {
        const Duration most = connection.is_probe ? limits::probe_timeout : limits::dial_timeout;
        return age >= most ? std::optional(LinkNews::timed_out) : std::nullopt;
    }
    if (now() < *connection.answered_at) return std::nullopt;
    if (!nodes_[pair.second] || (!is_open && cuts_refuse)) return LinkNews::refused;
    if (connection.is_probe) return LinkNews::probe_accepted;
    if (age >= limits::handshake_timeout) return LinkNews::timed_out;
    if (now() < *connection.answered_at + 7 * latency || !is_open || paused.contains(pair.second)) {
        return std::nullopt;
    }
    connection.is_connected = true;
    connection.boot = boots_[pair.second];
    return LinkNews::connected;
}

std::optional<LinkNews> RouteWorld::advance(Pair pair, Connection& connection) {
    if (!passes(pair.first, pair.second)) {
        if (cuts_refuse) return LinkNews::lost;
        if (cuts_accept && pair.first > pair.second) {
            connection.pipe.clear();
            return std::nullopt;
        }
        if (!connection.stalled) connection.stalled = now();
        return now() - *connection.stalled >= 10s ? std::optional(LinkNews::lost) : std::nullopt;
    }
    connection.stalled.reset();
    if (!nodes_[pair.second] || boots_[pair.second] != connection.boot) return LinkNews::lost;
    while (!connection.pipe.empty() && connection.pipe.front().first <= now()) {
        nodes_[pair.second]->inbox.emplace_back(pair.first, connection.pipe.front().second);
        connection.pipe.pop_front();
    }
    return std::nullopt;
}

void RouteWorld::put(Pair pair, Connection& connection, Bytes frame) {
    const Kind kind = read_header(frame)->kind;
    if (!connection.is_greeted && (kind != Kind::hello || !connection.is_connected)) {
        return connection.waiting.push_back(std::move(frame));
    }
    Wire wire{pair.first, pair.second, std::move(frame)};
    if (is_routing(kind)) {
        ++router_frames;
        router_bytes += wire.frame.size();
        if (on_wire && !on_wire(wire)) return;
    }
    connection.wire_free = std::max(connection.wire_free, now());
    if (byte_rate != 0) {
        connection.wire_free += Duration{1'000'000'000 / byte_rate * wire.frame.size()};
    }
    connection.pipe.emplace_back(connection.wire_free + latency, std::move(wire.frame));
    connection.is_greeted = true;
    for (Bytes& each : std::exchange(connection.waiting, {}))
        put(pair, connection, std::move(each));
}

// ---------------------------------------------------------------- a node

void RouteWorld::send(std::size_t from, std::size_t to, Kind kind, const Bytes& body) {
    Node& node = *nodes_[from];
    node.out.send_encoded(id(to), kind, body);
    node.wake_at = now();
}

Bytes RouteWorld::frame_of(std::size_t from, std::size_t to, Kind kind, ByteView body) const {
    const auto found = connections_.find({from, to});
    const LinkId link = found == connections_.end() ? LinkId{} : found->second.link;
    const auto header = header_bytes({protocol, kind, link, sent_ms_of(now())});
    Bytes frame(header.begin(), header.end());
    append(frame, body);
    return frame;
}

bool RouteWorld::inject(const Wire& wire) {
    nodes_[wire.to]->wake_at = now();
    return on_frame(*nodes_[wire.to], wire.from, wire.frame);
}

bool RouteWorld::on_frame(Node& node, std::size_t from, ByteView frame) {
    const auto header = read_header(frame);
    if (!header || removed.contains(from)) return false;
    const NodeId& peer = id(from);
    if (header->kind == Kind::hello) node.links.introduce(peer, boots_[from], header->link);
    if (node.links.check(peer, header->link) != Incoming::newest) return true;
    bool is_well_formed = true;
    if (is_routing(header->kind)) {
        Decoder decoder;
        Reader body = decoder.parse(body_of(frame));
        is_well_formed =
            body.ok() && node.router.on_frame(peer, header->kind, body, now_, node.out);
    } else if (header->kind == Kind::ping) {
        node.out.send_encoded(peer, Kind::pong, {});
    } else if (header->kind != Kind::pong && header->kind != Kind::hello) {
        received[{from, node.index}].push_back(
            {header->link, header->kind, copy_of(body_of(frame))});
    }
    node.asked.erase(peer);
    node.router.on_heard(peer, *header, now());
    if (header->kind == Kind::hello) node.links.answer(peer, now_, node.out);
    settle(node);
    for (const RoutedFrame& inner : node.router.take_arrived()) {
        on_frame(node, index_of(inner.from), inner.frame);
    }
    return is_well_formed;
}

void RouteWorld::settle(Node& node) {
    if (node.router.has_news()) {
        node.paths = node.router.take_paths();
        for (const NodeId& peer : node.router.take_refused()) node.refused.insert(peer);
    }
    for (const LinkChanged& changed : node.links.take_changes()) {
        if (!node.router.on_link(changed, now())) continue;
        if (changed.change == LinkChange::refused) node.refused.insert(changed.peer);
        if (changed.change != LinkChange::up) continue;
        node.refused.erase(changed.peer);
        node.out.send_encoded(changed.peer, Kind::hello, {});
    }
}

// Like the detector, but simpler.
RouterTick RouteWorld::ping(Node& node) {
    std::vector<NodeId> subjects;
    for (std::size_t i = 0; keeps_links && i < keys_.size(); ++i) {
        if (i != node.index && !dead.contains(i) && !removed.contains(i)) subjects.push_back(id(i));
    }
    std::vector<NodeId> kept = subjects;
    kept.insert(kept.end(), node.paths.hops.begin(), node.paths.hops.end());
    if (std::exchange(node.kept, kept) != kept) node.links.keep(kept, now_, node.out);
    const bool is_due = now() >= node.ping_at;
    if (is_due) node.ping_at = now() + 500ms;
    RouterTick tick{.has_quorum = has_quorum};
    for (const NodeId& peer : subjects) {
        if (node.paths.find(peer) != nullptr || node.refused.contains(peer)) {
            node.asked.erase(peer);
        } else if (is_due && node.links.is_up(peer)) {
            node.out.send_encoded(peer, Kind::ping, {});
            node.asked.try_emplace(peer, now());
        }
        const auto asked = node.asked.find(peer);
        if (asked != node.asked.end() && now() - asked->second >= 250ms) {
            tick.overdue.push_back({peer, now() - asked->second, 2 * latency});
            if (suspects_refute) node.asked.erase(asked);
        }
    }
    return tick;
}

// It runs only when the router asks for it or has input, so a missing deadline shows.
void RouteWorld::turn(Node& node) {
    if (node.events.empty() && node.inbox.empty() && now() < node.wake_at) return;
    for (const LinkEvent& event : std::exchange(node.events, {})) {
        node.links.on_event(event, now_, node.out);
        settle(node);
    }
    for (const auto& [from, frame] : std::exchange(node.inbox, {})) on_frame(node, from, frame);
    RouterTick tick;
    for (int round = 0; round < 2; ++round) {
        if (round == 1) node.router.on_tick(tick, now_, node.out);
        if (round == 0) tick = ping(node);
        for (std::size_t i = 0; i < node.out.outgoing().size(); ++i) {
            const Outgoing frame = node.out.outgoing()[i];
            if (!is_routing(frame.kind)) node.links.want(frame.to, now_, node.out);
        }
        node.links.on_tick(now_, node.out);
        settle(node);
    }
    carry_out(node);
    const auto next = earlier(node.router.next_deadline(), node.links.next_deadline());
    node.wake_at = *earlier(next, node.asked.empty() ? node.ping_at : now() + 50ms);
}

void RouteWorld::carry_out(Node& node) {
    for (const TraceRecord& record : node.out.traced()) ++traced[record.event];
    for (const LinkCommand& command : node.out.links()) {
        const Pair pair(node.index, index_of(command.peer));
        connections_.erase(pair);
        if (command.action == LinkAction::hang_up) continue;
        connections_[pair] = {command.link, {}, now(), command.action == LinkAction::probe};
    }
    for (const Outgoing& frame : node.out.outgoing()) {
        const ByteView body = node.out.view(frame.body);
        if (node.router.take(frame.to, frame.kind, body, now())) continue;
        const auto found = connections_.find({node.index, index_of(frame.to)});
        if (found == connections_.end()) continue;
        put(found->first, found->second,
            frame_of(node.index, found->first.second, frame.kind, body));
    }
    node.out.clear();
}

}  // namespace starling::node
