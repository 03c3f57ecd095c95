// Large values in a mesh that has a slow link.
#include "node/links/envelope.hpp"
#include "node/links/messages.hpp"
#include "node/routes/streams.hpp"
#include "tests/node/large_value_mesh.hpp"
#include "tests/node/route_world.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

namespace starling::node::large_values_test {
namespace {

TEST_CASE("a write of a large value does not wait for a distant neighbour", "[large]") {
    const std::size_t distant = GENERATE(1U, 2U);
    LargeMesh mesh(3);
    mesh.delays = [&](std::size_t from, std::size_t to, Kind kind) -> Duration {
        if (from != distant && to != distant) return {};
        return kind == Kind::blob_piece ? 1500ms : 40ms;
    };
    mesh.run(10s);
    must(mesh.write(0, WriteStep::set("doc", large('x'))));
    CHECK(mesh.pieces(3 - distant) == 3);
    CHECK(mesh.pieces(distant) == 0);
}

TEST_CASE("a piece is not requested again while late notices of a backlog arrive", "[large]") {
    LargeMesh mesh(2);
    std::size_t requests = 0;
    mesh.drops = [&](std::size_t, std::size_t, Kind kind) {
        requests += kind == Kind::blob_wanted ? 1U : 0U;
        return kind == Kind::blob_piece;
    };
    mesh.call(0, WriteAsk{{WriteStep::set("doc", large('x'))}});
    REQUIRE(mesh.run_until([&] { return requests == 1; }));
    Bytes notice = copy_of(header_bytes({protocol, Kind::backlog, mesh.link_between(0, 1), 0}));
    append(notice, encoded(BacklogNotice{}));
    for (int i = 0; i < 20; ++i) {
        REQUIRE(mesh.inject(1, 0, notice) == FrameVerdict::handled);
        mesh.run(4s);
    }
    CHECK(requests == 1);
    mesh.drops = {};
    CHECK(mesh.run_until([&] { return mesh.pieces(1) == 3; }));
}

TEST_CASE("a routed link tells of its backlog while only its bulk data is held up", "[routes]") {
    RouteWorld world(3);
    world.byte_rate = 16'000;
    world.run(5s);
    world.connect_only([](std::size_t lower, std::size_t higher) { return higher == lower + 1; });
    world.run(15s);
    world.send(0, 2, Kind::batches, Bytes(200'000));
    world.run(3s);
    world.on_wire = [](RouteWorld::Wire& wire) {
        return read_header(wire.frame)->kind != Kind::routed_bulk;
    };
    world.run(1s);
    world.received.clear();
    world.run(4s);
    CHECK(std::ranges::count(world.received[{0, 2}], Kind::backlog, &RouteWorld::Message::kind) >
          1);
}

TEST_CASE("the acknowledgement of a replica overtakes the payload of a task", "[routes]") {
    RouteWorld world(3);
    world.byte_rate = 8000;
    world.run(5s);
    world.connect_only([](std::size_t lower, std::size_t higher) { return higher == lower + 1; });
    world.run(15s);
    world.send(0, 2, Kind::record, Bytes(200'000));
    world.run(15s);
    world.send(0, 2, Kind::copies, Bytes(45));
    world.run(2s);
    const auto& received = world.received[{0, 2}];
    CHECK(std::ranges::count(received, Kind::copies, &RouteWorld::Message::kind) == 1);
    CHECK(std::ranges::count(received, Kind::record, &RouteWorld::Message::kind) == 0);
}

TEST_CASE("the confirmation of an earlier copy is no sample of the round trip", "[routes]") {
    routes::SendStream stream;
    const BootTime start{1s};
    stream.on_path(130ms, start);
    stream.push(Bytes(8), Bytes(100), true);
    const routes::Segment first = stream.next(start).value();
    REQUIRE_FALSE(stream.on_confirmation({{}, 0, 0, first.round}, start + 130ms));
    REQUIRE(stream.next(start + 130ms).has_value());
    REQUIRE(stream.on_confirmation({{}, 0, first.bytes.size(), 0}, start + 139ms));
    CHECK(stream.least_round_trip() == Duration{});
    stream.push(Bytes(8), Bytes(100), true);
    REQUIRE(stream.next(start + 1s).has_value());
    REQUIRE(stream.on_confirmation({{}, 0, 2 * first.bytes.size(), 0}, start + 1130ms));
    CHECK(stream.least_round_trip() == 130ms);
}

TEST_CASE("a routed stream queues no more when its path is set again", "[routes]") {
    const auto most_queued = [](bool sets_path) {
        routes::SendStream stream;
        stream.on_path(20ms, {});
        stream.push(header_bytes({protocol, Kind::blob_piece, LinkId{1}, 0}), Bytes(250'000), true);
        BootTime now{};
        std::uint64_t sent = 0;
        std::uint64_t most = 0;
        for (std::uint64_t kib = 1; kib < 240; ++kib) {
            while (const auto segment = stream.next(now)) sent += segment->bytes.size();
            now += 128ms;  // 64 kbit/s
            if (kib > 100) most = std::max(most, sent - kib * 1024);
            if (sets_path && kib > 100 && kib % 20 == 0) stream.on_path(20ms, now);
            stream.on_confirmation({{}, 0, kib * 1024, 0}, now);
        }
        return most;
    };
    CHECK(most_queued(true) <= most_queued(false));
}

}  // namespace
}  // namespace starling::node::large_values_test
