#include "gossip/beats.hpp"

#include "tests/gossip/mesh_test_world.hpp"

namespace starling::gossip::beats_test {
namespace {

const NodeId bob_id = test_key(bob).id();
const NodeId eve_id = test_key(eve).id();
const NodeId dan_id = test_key(dan).id();
constexpr Duration period = limits::heartbeat_period;

BootTime after(Duration time) {
    return BootTime{time};
}

TEST_CASE("each observer hears a beat when it was told to expect one", "[gossip][beats]") {
    Beats beats{after(0ms)};
    beats.tell(std::array{bob_id, eve_id, dan_id});
    std::map<NodeId, BootTime> expected;
    for (int round = 0; round < 9; ++round) {
        const BootTime now = after(round * period);
        const auto observer = beats.tick(now);
        REQUIRE(observer);
        if (round >= 3) CHECK(expected.at(*observer) == now);
        expected[*observer] = now + beats.next_to(*observer, now);
        CHECK_FALSE(beats.tick(now));
    }
    CHECK(expected.size() == 3);
}

TEST_CASE("who is awake anyway beats early, and next time not earlier for that",
          "[gossip][beats]") {
    Beats beats{after(0ms)};
    beats.tell(std::array{bob_id, eve_id});
    REQUIRE(beats.tick(after(0ms)) == bob_id);
    CHECK_FALSE(beats.tick(after(period / 10)));
    CHECK(beats.tick(after(period * 3 / 4)) == eve_id);
    CHECK_FALSE(beats.tick(after(period)));
    CHECK(beats.deadline() == after(2 * period));
    CHECK(beats.next_to(bob_id, after(period)) == period);
}

TEST_CASE("a beat takes a period for each hop, within a bounded round", "[gossip][beats]") {
    Beats beats{after(0ms)};
    beats.tell(std::array{bob_id, eve_id});
    beats.set_hops(bob_id, 3);
    REQUIRE(beats.tick(after(0ms)) == bob_id);
    CHECK(beats.deadline() == after(3 * period));
    CHECK(beats.next_to(bob_id, after(0ms)) == 4 * period);
    beats.set_hops(bob_id, 30);
    beats.set_hops(eve_id, 30);
    REQUIRE(beats.tick(after(3 * period)) == eve_id);
    CHECK(beats.next_to(eve_id, after(3 * period)) == Beats::round_max);
}

TEST_CASE("an observer that comes breaks no promise to the others", "[gossip][beats]") {
    Beats beats{after(0ms)};
    beats.tell(std::array{bob_id, eve_id});
    REQUIRE(beats.tick(after(0ms)) == bob_id);
    const Duration told = beats.next_to(bob_id, after(0ms));
    beats.tell(std::array{bob_id, eve_id, dan_id});
    CHECK(beats.next_to(bob_id, after(0ms)) == told);
}

TEST_CASE("nothing is due where nobody observes", "[gossip][beats]") {
    Beats beats{after(0ms)};
    CHECK_FALSE(beats.tick(after(1h)));
    CHECK_FALSE(beats.deadline());
    CHECK(beats.next_to(bob_id, after(0ms)) == Duration{});
}

TEST_CASE("members at rest beat, and hardly ping", "[gossip][beats]") {
    World world = settled({.nodes = 16});
    world.run(5s);
    const std::size_t pings = world.frames(Kind::ping);
    const std::size_t pongs = world.frames(Kind::pong);
    world.run(60s);
    const std::size_t asked = world.frames(Kind::ping) - pings;
    const std::size_t beats = world.frames(Kind::pong) - pongs - asked;
    CHECK(beats >= 16 * 115);
    CHECK(beats <= 16 * 121);
    CHECK(10 * asked < beats);
}

}  // namespace
}  // namespace starling::gossip::beats_test
