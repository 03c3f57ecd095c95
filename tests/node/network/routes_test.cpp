// Routers that talk over a fake network: detours, the map, and what a forwarder cannot do.
#include "base/protocol.hpp"
#include "node/links/envelope.hpp"
#include "node/routes/route_frames.hpp"
#include "node/routes/seals.hpp"
#include "node/routes/streams.hpp"
#include "tests/node/route_world.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

namespace starling::node::routes_test {
namespace {

using namespace std::chrono_literals;
using routes::Packet;

bool line(std::size_t lower, std::size_t higher) {
    return higher == lower + 1;
}

RouteWorld::Graph ring(std::size_t count) {
    return [=](std::size_t a, std::size_t b) { return b - a == 1 || b - a == count - 1; };
}

RouteWorld::Graph grid(std::size_t side) {
    return [=](std::size_t a, std::size_t b) {
        return b - a == side || (b - a == 1 && b % side != 0);
    };
}

// Nodes 0 to 3 are gateways, and each site has the even or the odd numbers.
bool sites(std::size_t lower, std::size_t higher) {
    return higher < 4 || lower % 2 == higher % 2;
}

std::int64_t ms_until_linked(RouteWorld& world, Duration limit = 30s) {
    return count_ms(world.run_until([&] { return world.is_linked(); }, limit));
}

void shape(RouteWorld& world, const RouteWorld::Graph& graph) {
    world.run(5s);
    world.connect_only(graph);
    REQUIRE(ms_until_linked(world) < 5000);
    world.run(2s);
}

Bytes numbered(std::uint64_t number, std::size_t size = 8) {
    Bytes body(size, static_cast<std::uint8_t>(number));
    store_u64(body, number);
    return body;
}

std::vector<std::uint64_t> numbers(RouteWorld& world, std::size_t from, std::size_t to, Kind kind) {
    std::vector<std::uint64_t> all;
    for (const RouteWorld::Message& each : world.received[{from, to}]) {
        if (each.kind != kind) continue;
        all.push_back(load_u64(each.body));
        CHECK(each.body == numbered(all.back(), each.body.size()));
    }
    return all;
}

std::vector<std::uint64_t> up_to(std::uint64_t count) {
    std::vector<std::uint64_t> all(count);
    for (std::uint64_t i = 0; i < count; ++i) all[i] = i;
    return all;
}

std::optional<Packet> packet_in(const RouteWorld::Wire& wire) {
    Decoder decoder;
    if (read_header(wire.frame)->kind == Kind::hop_news) return std::nullopt;
    return decoded<Packet>(decoder, body_of(wire.frame));
}

// Node 1 forwards between 0 and 2.
struct Detour : RouteWorld {
    Detour() : RouteWorld(3) { shape(*this, line); }

    bool inject_packet(std::size_t from, std::size_t to, const Packet& packet) {
        return inject({from, to, frame_of(from, to, Kind::routed_ordinary, encoded(packet))});
    }

    Packet sealed_by(std::size_t author, std::size_t to, const routes::Contents& contents) {
        routes::Seals seals(setup_of(author));
        return *seals.seal({id(to), setup_of(to).boot},
                           {id(2 - to).prefix(), id(1).prefix(), id(to).prefix()},
                           encoded(contents));
    }
};

routes::Contents link_with(Kind kind, LinkId link, ByteView body) {
    routes::SendStream stream;
    stream.push(header_bytes({protocol, Kind::hello, link, 0}), {}, true);
    stream.push(header_bytes({protocol, kind, link, 0}), body, true);
    routes::Contents contents{stream.next({})};
    contents.segment->link = link;
    return contents;
}

TEST_CASE("the router sends nothing while direct links work", "[routes]") {
    RouteWorld world(5);
    world.latency = GENERATE(5ms, 150ms, 400ms);
    world.run(20s);
    CHECK(world.is_linked());
    world.kill(4);
    world.run(900ms + 4 * world.latency);
    world.dead.insert(4);
    world.run(10s);
    world.start(4);
    world.run(10s);
    CHECK(world.is_linked());
    CHECK(world.router_frames == 0);
}

TEST_CASE("a silent link takes a detour without a map, and returns when it heals", "[routes]") {
    RouteWorld world(6);
    world.suspects_refute = GENERATE(false, true);
    world.run(5s);
    world.cut(0, 1);
    CHECK(ms_until_linked(world) < 1500);
    CHECK(world.router(0).via(world.id(1)).size() == 1);
    for (std::uint64_t i = 0; i < 3000; ++i) {
        if (i == 1000) world.heal(0, 1);
        world.send(0, 1, Kind::cfp, numbered(i));
        world.run(10ms);
    }
    world.run(35s);
    CHECK(world.router(0).routed_links() + world.router(1).routed_links() == 0);
    CHECK(numbers(world, 0, 1, Kind::cfp) == up_to(3000));
    CHECK(world.traced[Event::map_started] == 0);
}

TEST_CASE("a routed link stays while only one end can connect", "[routes]") {
    const std::size_t count = GENERATE(3U, 5U);  // the longer line has a map
    RouteWorld world(count);
    world.cuts_accept = true;
    shape(world, line);
    for (std::uint64_t i = 0; i < 1500; ++i) {
        world.send(count - 1, 0, Kind::cfp, numbered(i));
        world.run(100ms);
    }
    CHECK(numbers(world, count - 1, 0, Kind::cfp) == up_to(1500));
    CHECK(world.router(0).has_map() == (count == 5));
}

TEST_CASE("a link without another path waits, so a short outage loses nothing", "[routes]") {
    RouteWorld world(4);
    world.run(5s);
    world.paused.insert(3);
    for (std::uint64_t i = 0; i < 25; ++i) {
        world.send(0, 3, Kind::cfp, numbered(i));
        world.run(100ms);
    }
    world.paused.clear();
    world.run(5s);
    CHECK(numbers(world, 0, 3, Kind::cfp) == up_to(25));
    CHECK(world.traced[Event::map_started] == 0);
}

TEST_CASE("a link that has just recovered from a stall is kept through a longer one", "[routes]") {
    RouteWorld world(5);
    const bool has_map = GENERATE(false, true);
    shape(world, [&](std::size_t lower, std::size_t higher) {
        return !has_map || lower > 0 || higher == 4;
    });
    world.run(10s);
    REQUIRE(world.router(1).has_map() == has_map);
    const LinkId link = world.links(1).link_to(world.id(2));
    std::uint64_t sent = 0;
    for (const Duration stall : {400ms, 3000ms, 6000ms}) {
        world.cut(1, 2);
        world.send(1, 2, Kind::cfp, numbered(sent++));
        world.send(2, 1, Kind::cfp, numbered(0));
        world.run(stall);
        world.heal(1, 2);
        world.run(1s);
    }
    CHECK(world.links(1).link_to(world.id(2)) == link);
    CHECK(numbers(world, 1, 2, Kind::cfp) == up_to(sent));

    // A real break is still repaired, and as quickly as ever after a calm minute.
    const bool was_calm = GENERATE(false, true);
    if (was_calm) world.run(60s);
    world.cut(1, 2);
    CHECK(ms_until_linked(world) < (was_calm ? 2000 : 13'000));
}

TEST_CASE("suspects get more time only while several are silent, and the map forms", "[routes]") {
    RouteWorld world(5);
    world.run(5s);
    world.paused.insert(4);
    world.run(1s);
    CHECK(count_ms(world.paths(0).grace) == 0);
    world.paused.insert(3);
    world.run(1s);
    CHECK(count_ms(world.paths(0).grace) > 0);
    world.run(4s);
    CHECK(world.router(0).has_map());
    CHECK(count_ms(world.paths(0).grace) == 0);
}

TEST_CASE("a detour finds another forwarder when its own is killed", "[routes]") {
    RouteWorld world(4);
    shape(world, [](std::size_t, std::size_t higher) { return higher != 1; });
    const std::size_t forwarder = world.router(0).via(world.id(1)).at(0) == world.id(2) ? 2 : 3;
    for (std::uint64_t i = 0; i < 100; ++i) {
        if (i == 50) world.kill(forwarder);
        if (i == 60) world.dead.insert(forwarder);
        world.send(0, 1, Kind::cfp, numbered(i));
        world.run(10ms);
    }
    world.run(1s);
    CHECK(numbers(world, 0, 1, Kind::cfp) == up_to(100));
}

TEST_CASE("a peer that is not kept is reached through a forwarder that dials it", "[routes]") {
    RouteWorld world(3);
    world.keeps_links = false;
    world.cuts_refuse = GENERATE(false, true);
    world.cut(0, 2);
    world.send(0, 1, Kind::cfp, numbered(0));
    world.run(5s);
    for (std::uint64_t i = 0; i < 20; ++i) {
        world.send(0, 2, Kind::cfp, numbered(i));
        world.run(100ms);
    }
    CHECK(numbers(world, 0, 2, Kind::cfp).size() >= 5);
    CHECK(world.router(2).via(world.id(0)) == std::vector{world.id(1)});
}

TEST_CASE("the map joins every connected graph, and ends after it has healed", "[routes]") {
    RouteWorld world(9);
    const RouteWorld::Graph star = [](std::size_t lower, std::size_t) { return lower == 0; };
    world.cuts_refuse = GENERATE(false, true);
    const std::vector<RouteWorld::Graph> graphs{line, ring(9), grid(3), sites, star};
    shape(world, graphs.at(GENERATE(0U, 1U, 2U, 3U, 4U)));
    world.run(10s);
    for (std::size_t i = 0; i < 9; ++i) {
        CHECK(world.paths(i).mapped.size() == 8);
        CHECK(world.refused(i).empty());
    }
    const std::size_t routed = world.traced[Event::link_routed];
    world.run(80s);
    CHECK(world.traced[Event::link_routed] == routed);
    CHECK(world.traced[Event::map_started] == 9);
    CHECK(world.traced[Event::hop_silent] == 0);

    world.connect_only([](std::size_t, std::size_t) { return true; });
    world.run(200s);
    CHECK(world.traced[Event::map_ended] == 9);
    const std::uint64_t frames = world.router_frames;
    world.run(20s);
    CHECK(world.router_frames == frames);
    CHECK(world.is_linked());
}

TEST_CASE("nodes that start apart find their neighbours by dialling", "[routes]") {
    RouteWorld world(25);
    world.keeps_links = false;
    world.has_quorum = false;
    world.connect_only(grid(5));
    world.send(0, 24, Kind::cfp, numbered(0));
    const auto is_mapped = [&] { return world.paths(0).mapped.size() == 24; };
    CHECK(count_ms(world.run_until(is_mapped, 40s)) < 30'000);
    world.run(10s);
    CHECK(world.router(0).via(world.id(24)).size() == 7);
    CHECK(world.router(0).hops_of(world.id(12)).size() == 4);
    CHECK(count_ms(world.paths(0).find(world.id(24))->round_trip) >= 80);
}

TEST_CASE("a ring repairs a silent hop in 2 s, and its routed links lose no frame", "[routes]") {
    RouteWorld world(8);
    shape(world, ring(8));
    world.run(GENERATE(0ms, 300ms, 600ms));
    std::int64_t repaired = 0;
    for (std::uint64_t i = 0; i < 400; ++i) {
        if (i == 100) world.cut(1, 2);
        world.send(0, 3, Kind::batches, numbered(i, 3000));
        world.send(0, 3, Kind::accept, numbered(i));
        world.run(10ms);
        repaired += world.is_linked() ? 0 : 10;
    }
    world.run(2s);
    CHECK(repaired < 2000);
    CHECK(numbers(world, 0, 3, Kind::batches) == up_to(400));
    CHECK(numbers(world, 0, 3, Kind::accept) == up_to(400));
}

TEST_CASE("frames arrive once and in order although forwarders drop packets", "[routes]") {
    RouteWorld world(5);
    shape(world, line);
    Rng rng(GENERATE(1U, 2U, 3U));
    world.on_wire = [&](RouteWorld::Wire& wire) { return !packet_in(wire) || !rng.chance(1, 50); };
    for (std::uint64_t i = 0; i < 200; ++i) {
        if (i == 120) world.reset(2, 3);
        world.send(0, 4, Kind::batches, numbered(i, i % 50 == 0 ? limits::body_bytes : 8 + i * 20));
        world.send(4, 0, Kind::cfp, numbered(i));
        world.run(20ms);
    }
    world.run(60s);
    CHECK(numbers(world, 0, 4, Kind::batches) == up_to(200));
    CHECK(numbers(world, 4, 0, Kind::cfp) == up_to(200));
}

TEST_CASE("bulk data crosses a slow path about once, and votes pass it", "[routes]") {
    RouteWorld world(4);
    shape(world, line);
    world.byte_rate = 16'000;
    world.run(5s);
    world.send(0, 3, Kind::batches, numbered(0));
    world.run(1s);
    const std::uint64_t before = world.router_bytes;
    for (std::uint64_t i = 1; i < 4; ++i) world.send(0, 3, Kind::batches, numbered(i, 200'000));
    world.send(0, 3, Kind::batches, numbered(3, 200'000));  // a timer repeats it
    world.run(10s);
    world.send(0, 3, Kind::accept, numbered(0));
    const auto has_vote = [&] { return !numbers(world, 0, 3, Kind::accept).empty(); };
    CHECK(count_ms(world.run_until(has_vote, 10s)) < 1000);
    world.run(45s);
    CHECK(numbers(world, 0, 3, Kind::batches) == up_to(4));
    CHECK(world.router_bytes - before < 3 * 600'000 * 13 / 10);
    CHECK(std::ranges::count(world.received[{0, 3}], Kind::backlog, &RouteWorld::Message::kind) >
          9);
}

TEST_CASE("a stream takes a long frame again only when all of it has arrived", "[routes]") {
    const std::size_t size = GENERATE(5'000U, 100'000U);  // within the window, and beyond it
    const auto header = header_bytes({protocol, Kind::blob_piece, LinkId{1}, 0});
    const Bytes body(size, 7);
    routes::SendStream stream;
    stream.push(header, body, true);
    const std::size_t whole = stream.bytes();
    for (std::size_t received = 0; received < whole; received += 1000) {
        stream.on_confirmation({{}, 0, received, 0}, {});
        while (stream.next({})) continue;
        stream.push(header, body, true);
        REQUIRE(stream.bytes() == whole - received);
    }
    stream.on_confirmation({{}, 0, whole, 0}, {});
    stream.push(header, body, true);
    CHECK(stream.bytes() == whole);
}

TEST_CASE("a refusal counts at a distance only if a hop saw it and no path is left", "[routes]") {
    RouteWorld world(5);
    shape(world, line);
    world.kill(3);
    world.run(500ms);
    CHECK(world.refused(0) == std::set{world.id(3)});  // not 4, which it has cut off
    CHECK_FALSE(world.links(0).is_up(world.id(3)));
    world.start(3);
    CHECK(ms_until_linked(world) < 3000);
    world.send(0, 3, Kind::cfp, numbered(0));
    world.run(1s);
    CHECK(numbers(world, 0, 3, Kind::cfp) == up_to(1));
    CHECK(world.refused(0).empty());
}

TEST_CASE("a node that stops loses its paths, and another gateway takes over", "[routes]") {
    RouteWorld world(12);
    shape(world, sites);
    world.run(10s);
    world.paused.insert(0);
    CHECK(ms_until_linked(world) < 2000);
    world.run(500ms);
    for (std::size_t i = 1; i < 12; ++i) {
        CHECK(world.paths(i).find(world.id(0)) == nullptr);
        CHECK(world.refused(i).empty());
    }
}

TEST_CASE("a forwarder can neither read, change nor replay a frame", "[routes]") {
    Detour world;
    std::vector<Packet> seen;
    world.on_wire = [&](RouteWorld::Wire& wire) {
        if (wire.from == 0 && packet_in(wire)) seen.push_back(*packet_in(wire));
        return wire.from != 1 || wire.to != 2;
    };
    const Bytes secret = bytes_of("the password is swordfish");
    world.send(0, 2, Kind::cfp, secret);
    world.run(30ms);
    REQUIRE_FALSE(seen.empty());
    for (const Packet& packet : seen) {
        const Bytes& sealed = packet.sealed;
        CHECK(std::search(sealed.begin(), sealed.end(), secret.begin(), secret.begin() + 6) ==
              sealed.end());
        CHECK_FALSE(routes::Seals(world.setup_of(1)).open({world.id(0), packet.boot}, packet));
        const Bytes bytes = encoded(packet);
        for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
            Bytes changed = bytes;
            changed[bit / 8] ^= static_cast<std::uint8_t>(1U << (bit % 8));
            world.inject({1, 2, world.frame_of(1, 2, Kind::routed_ordinary, changed)});
        }
    }
    CHECK(world.received[{0, 2}].empty());
    for (int time = 0; time < 2; ++time) {
        for (const Packet& packet : seen) CHECK(world.inject_packet(1, 2, packet));
        CHECK(world.received[{0, 2}].size() == 1);
    }

    world.on_wire = {};
    world.kill(2);
    world.start(2);
    world.run(8s);
    for (const Packet& packet : seen) world.inject_packet(1, 2, packet);
    CHECK(world.received[{0, 2}].size() == 1);
}

TEST_CASE("a forwarder cannot make up a link or a report of another node", "[routes]") {
    Detour world;
    const routes::Contents contents = link_with(Kind::cfp, LinkId{1000}, numbered(0));
    world.inject_packet(1, 2, world.sealed_by(1, 2, contents));
    CHECK(world.received[{0, 2}].empty());
    world.inject_packet(1, 2, world.sealed_by(0, 2, contents));
    CHECK(world.received[{0, 2}].size() == 1);

    RouteWorld mapped(4);
    shape(mapped, line);
    const std::size_t signer = GENERATE(1U, 3U);
    const Bytes report =
        encoded(routes::Report{{mapped.id(3).prefix(), mapped.setup_of(3).boot, 1000}, {}, {}});
    const Signature signature = mapped.setup_of(signer).key.sign(routes::Report::domain, report);
    const routes::HopNews news{.reports = {{report, signature}}};
    CHECK(mapped.inject({1, 0, mapped.frame_of(1, 0, Kind::hop_news, encoded(news))}));
    mapped.run(20ms);
    CHECK((mapped.paths(0).find(mapped.id(3)) == nullptr) == (signer == 3));
}

TEST_CASE("a packet is refused if its path loops, or did not lead from its sender", "[routes]") {
    Detour world;
    const auto with_path = [&](std::initializer_list<std::size_t> nodes) {
        Packet packet;
        for (const std::size_t each : nodes) packet.path.push_back(world.id(each).prefix());
        return packet;
    };
    CHECK(world.inject_packet(0, 1, with_path({0, 1, 2})));
    CHECK_FALSE(world.inject_packet(0, 1, with_path({0, 1, 2, 1})));
    CHECK_FALSE(world.inject_packet(0, 1, with_path({2, 1, 0})));
    CHECK_FALSE(world.inject_packet(0, 1, with_path({1, 0, 2})));
    CHECK_FALSE(world.inject_packet(0, 1, with_path({0, 1})));
    CHECK_FALSE(world.inject_packet(0, 1, with_path({})));
}

TEST_CASE("the router's own frames do not count if they come over a routed link", "[routes]") {
    Detour world;
    const Bytes news = encoded(routes::HopNews{.left_ms = 60'000});
    world.inject_packet(1, 2, world.sealed_by(0, 2, link_with(Kind::hop_news, LinkId{1000}, news)));
    world.run(100ms);
    CHECK_FALSE(world.router(2).has_map());
}

TEST_CASE("a forwarder passes on no packet of a removed node, or for one", "[routes]") {
    RouteWorld world(5);
    shape(world, line);
    world.removed.insert(0);
    world.send(0, 4, Kind::cfp, numbered(0));
    std::size_t passed = 0;
    world.on_wire = [&](RouteWorld::Wire& wire) {
        const auto packet = packet_in(wire);
        passed += packet && packet->nonce == 7 ? 1U : 0U;
        return true;
    };
    routes::Path path;
    for (std::size_t i = 0; i < 5; ++i) path.push_back(world.id(i).prefix());
    world.inject({1, 2, world.frame_of(1, 2, Kind::routed_bulk, encoded(Packet{path, {}, 7, {}}))});
    std::ranges::reverse(path);
    world.inject({3, 2, world.frame_of(3, 2, Kind::routed_bulk, encoded(Packet{path, {}, 7, {}}))});
    world.run(1s);
    CHECK(passed == 0);
    CHECK(world.received[{0, 4}].empty());
}

TEST_CASE("a routed link holds as much as a direct one, and then drops frames", "[routes]") {
    Detour world;
    constexpr std::size_t size = 128 * 1024 - 100;
    constexpr std::uint64_t fit = limits::link_queue_bytes / size;
    for (std::uint64_t i = 0; i <= fit; ++i) world.send(0, 2, Kind::batches, numbered(i, size));
    world.run(5s);
    CHECK(numbers(world, 0, 2, Kind::batches) == up_to(fit));
    CHECK(world.traced[Event::send_dropped] == 1);
}

}  // namespace
}  // namespace starling::node::routes_test
