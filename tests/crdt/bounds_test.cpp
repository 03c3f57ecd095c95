// What the parts of the store hold at most.
#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <set>

namespace starling::crdt::bounds_test {
namespace {

using namespace std::chrono_literals;

Origin origin_of(std::uint64_t number) {
    NodeId node;
    store_u64(node.bytes, number);
    return {node, Boot{1}};
}

Parcel parcel_of(const Origin& origin, std::uint64_t first, std::size_t bytes) {
    Parcel parcel;
    parcel.batch.origin = origin;
    parcel.batch.first = first;
    parcel.body.resize(bytes);
    return parcel;
}

TEST_CASE("waiting batches are bounded in number", "[crdt][limits]") {
    Waiting waiting;
    for (std::uint64_t i = 0; i < limits::batches_waiting; ++i) {
        REQUIRE(waiting.park(parcel_of(origin_of(i), 2, 1)) == ParkVerdict::parked);
    }
    CHECK(waiting.park(parcel_of(origin_of(1), 2, 1)) == ParkVerdict::parked_already);
    CHECK(waiting.park(parcel_of(origin_of(1), 3, 1)) == ParkVerdict::no_room);
    waiting.pop(origin_of(7));
    CHECK(waiting.park(parcel_of(origin_of(1), 3, 1)) == ParkVerdict::parked);
}

TEST_CASE("a batch that is needed sooner takes the room of a later one", "[crdt][limits]") {
    constexpr std::uint64_t of_each = limits::batches_waiting_per_origin;
    const std::uint64_t origins = GENERATE(std::uint64_t{1}, limits::batches_waiting / of_each);
    Waiting waiting;
    for (std::uint64_t i = 0; i < origins * of_each; ++i) {
        const Parcel parcel = parcel_of(origin_of(i % origins), 1000 + i, 1);
        REQUIRE(waiting.park(parcel) == ParkVerdict::parked);
    }
    CHECK(waiting.park(parcel_of(origin_of(0), 9000, 1)) == ParkVerdict::no_room);
    CHECK(waiting.park(parcel_of(origin_of(0), 1, 1)) == ParkVerdict::parked);
    CHECK(waiting.front(origin_of(0))->batch.first == 1);
    CHECK(waiting.count() == origins * of_each);
    CHECK(waiting.park(parcel_of(origin_of(origins), 1, 1)) == ParkVerdict::parked);
    CHECK(waiting.count() <= limits::batches_waiting);
    CHECK(waiting.bytes() == waiting.count() * parcel_of(origin_of(0), 1, 1).size());
}

TEST_CASE("waiting batches are bounded in bytes", "[crdt][limits]") {
    Waiting waiting;
    const std::size_t count = limits::batches_waiting_bytes / limits::batch_bytes;
    const std::size_t body = limits::batch_bytes - parcel_of(origin_of(0), 2, 0).size();
    for (std::uint64_t i = 0; i < count; ++i) {
        REQUIRE(waiting.park(parcel_of(origin_of(i), 2, body)) == ParkVerdict::parked);
    }
    CHECK(waiting.bytes() == limits::batches_waiting_bytes);
    CHECK(waiting.park(parcel_of(origin_of(count), 2, 1)) == ParkVerdict::no_room);
    CHECK(waiting.front(origin_of(count)) == nullptr);
    waiting.drop(origin_of(0));
    CHECK(waiting.park(parcel_of(origin_of(count), 2, 1)) == ParkVerdict::parked);
}

TEST_CASE("goals are bounded by the number of origins there may be", "[crdt][limits]") {
    Pulls pulls;
    for (std::uint64_t i = 0; i <= limits::origins; ++i) pulls.want(origin_of(i), 1, NodeId{});
    CHECK(pulls.count() == limits::origins);
    pulls.forget(origin_of(3));
    pulls.want(origin_of(limits::origins), 1, NodeId{});
    CHECK(pulls.count() == limits::origins);
}

TEST_CASE("ranges that nobody serves hold up no other", "[crdt][pulls]") {
    World world(1);
    const Origins origins(world.store(World::ann).origin(), world.disk(World::ann));
    Pulls pulls;
    Effects out;
    std::set<std::uint64_t> asked;
    for (const Duration time : {0s, 10s}) {
        const Moment now{BootTime{1h + time}, {}};
        pulls.on_tick(now);
        for (std::uint64_t i = 0; i <= limits::pulls_per_peer; ++i) {
            pulls.want(origin_of(i), i + 1, NodeId{});
        }
        pulls.ask(origins, now, out);
    }
    for (const TraceRecord& each : out.traced()) asked.insert(each.fields[2]);
    CHECK(asked.size() == limits::pulls_per_peer + 1);
}

TEST_CASE("one origin more than the limit is refused", "[crdt][limits]") {
    World world(3);
    {
        Origins origins(world.store(World::ann).origin(), world.disk(World::ann));
        Effects out;
        for (std::uint64_t i = 1; i < limits::origins; ++i) {
            Batch batch;
            batch.origin = origin_of(i);
            origins.advance(batch, Hash256{}, 1, out);
        }
        world.disk(World::ann).commit(out);
    }
    world.restart(World::ann);
    const auto batch_of = [&](std::size_t node, Boot boot, Bytes& body) {
        Batch batch;
        batch.origin = {world.id(node), boot};
        batch.sections = {{}};
        batch.sections[0].operations = {Operation::increment("c", 1)};
        body = encoded(batch);
        return Batches{Freshness::stored, {sealed(world.key(node), body, chain_of(body))}};
    };
    const auto hear = [&](std::size_t node, Boot boot) {
        Bytes body;
        return world.receive(World::ann, node, batch_of(node, boot, body));
    };
    CHECK(hear(World::bob, Boot{1}) == BatchVerdict::applied);
    CHECK(hear(World::eve, Boot{1}) == BatchVerdict::too_many_origins);
    CHECK(hear(World::bob, Boot{2}) == BatchVerdict::applied);  // it may retire the first
    CHECK(world.store(World::ann).values().sum_of("c") == 2);
}

TEST_CASE("a frame takes exactly the most batches that it may", "[crdt][limits]") {
    Batches message{Freshness::stored, std::vector<SealedBatch>(limits::batches_per_frame)};
    Decoder decoder;
    CHECK(decoded<Batches>(decoder, encoded(message)));
    message.batches.emplace_back();
    CHECK_FALSE(decoded<Batches>(decoder, encoded(message)));
}

TEST_CASE("what does not fit into one frame waits for the next question", "[crdt][limits]") {
    Serves serves;
    Effects out;
    const Range range{origin_of(1), 1, 9};
    REQUIRE(serves.on_want(NodeId{}, {{range}}, VolatileOrder(), out) == WantVerdict::served);
    const Bytes large = encoded(SealedBatch{Bytes(limits::batch_bytes - 100), {}});
    const std::vector<ByteView> stored(3, large);
    REQUIRE(serves.on_fetched(out.fetches()[0].tag, stored, out));
    REQUIRE(out.outgoing().size() == 1);
    CHECK(out.outgoing()[0].body.size <= limits::body_bytes);
    Decoder decoder;
    const auto message = decoded<Batches>(decoder, out.view(out.outgoing()[0].body));
    REQUIRE(message);
    CHECK(message->batches.size() == 2);
}

}  // namespace
}  // namespace starling::crdt::bounds_test
