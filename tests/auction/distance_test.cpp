// Tasks where members are far from each other, so that bids take longer than the usual window.
#include "tests/auction/world.hpp"

#include <catch2/catch.hpp>

namespace starling::auction::test::distance_test {
namespace {

constexpr Duration one_way = 150ms;  // a question and its answer take three usual windows

// Everybody but ann serves.
struct FarMembers {
    explicit FarMembers(std::uint64_t seed = 1)
        : world({.seed = seed, .latency_min = one_way, .latency_max = one_way + 5ms}) {
        for (std::size_t node = bob; node < world.size(); ++node)
            world.serve(node, "quote", 2, 20ms);
        world.run(2s);
    }

    World world;
};

TEST_CASE("waits for answers are stretched to the distance, and not without limit",
          "[auction][distance]") {
    const Timing near;
    CHECK(near.stretched(20ms).agree_within == near.agree_within);
    const Timing far = near.stretched(300ms);
    CHECK(far.agree_within == 1200ms);
    CHECK(far.answer_within == 2400ms);
    CHECK(near.stretched(400ms).answer_within < 4s);  // the default timeout, which grows from there
    CHECK(near.stretched(1h).answer_within < limits::operation_lifetime);
}

TEST_CASE("where answers are known to take long, no award is repeated before it can be agreed to",
          "[auction][distance]") {
    FarMembers far;
    World& world = far.world;
    for (std::size_t node = 0; node < world.size(); ++node) {
        world.step(node, [](Auctions& core, Moment, Effects&) { core.on_round_trip(2 * one_way); });
    }
    const TaskId task = world.offer(ann, quote());
    world.run(3s);
    REQUIRE(world.outcome(task));
    CHECK(world.executions(task) == 1);
    CHECK(world.sent[Kind::accept_proposal] == 1);
}

TEST_CASE("the award of a long payload is not repeated while a slow link carries it",
          "[auction][distance]") {
    FarMembers far;
    World& world = far.world;
    world.step(ann, [](Auctions& core, Moment, Effects&) { core.on_round_trip(2 * one_way); });
    TaskSpec spec = quote();
    spec.payload = bytes_of('"' + std::string(5000, 'x') + '"');
    const TaskId task = world.offer(ann, spec);
    REQUIRE(world.run_until([&] { return world.sent[Kind::accept_proposal] == 1; }, 3s));
    world.set_filter([](std::size_t, std::size_t to, Kind) { return to != ann; });
    world.run(1500ms);
    CHECK(world.sent[Kind::accept_proposal] == 1);
    world.set_filter([](std::size_t, std::size_t, Kind) { return true; });
    CHECK(world.run_until([&] { return world.outcome(task).has_value(); }, 10s));
}

TEST_CASE("a silent member delays the news of a finished task by only three round trips",
          "[auction][distance]") {
    FarMembers far;
    World& world = far.world;
    const TaskId task = world.offer(ann, quote());
    world.run(5s);
    REQUIRE(world.outcome(task));
    world.finished.clear();
    world.step(eve, [](Auctions& core, Moment, Effects&) { core.on_round_trip(1s); });
    // The coordinator's response would end the wait at once.
    world.set_filter([](std::size_t from, std::size_t, Kind kind) {
        return from != ann || kind != Kind::query_answer;
    });
    world.wait(eve, task);
    CHECK(world.run_until([&] { return !world.finished.empty(); }, 3100ms));
}

TEST_CASE("a bid that comes too late for its round is taken while the task has no worker",
          "[auction][distance]") {
    FarMembers far(GENERATE(range(1U, 21U)));
    World& world = far.world;
    const TaskId task = world.offer(ann, quote());
    // To the custodians and back, to the workers and back, to the winner.
    CHECK(world.run_until([&] { return world.executions(task) > 0; }, 5 * one_way + 100ms));
}

}  // namespace
}  // namespace starling::auction::test::distance_test
