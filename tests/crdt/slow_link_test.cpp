// Catching up over a slow link: the size of responses, and what is not asked for twice.
#include "base/value_codec.hpp"
#include "crdt/frame_budget.hpp"
#include "crdt/pulls.hpp"
#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>

namespace starling::crdt::slow_link_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t ann = World::ann;
constexpr std::size_t bob = World::bob;
constexpr std::size_t eve = World::eve;

// Bob's pulls of what Ann wrote.
struct Puller {
    // Returns how many requests leave.
    std::size_t ask(Duration later = {}) {
        now.boot_time += later;
        Effects out;
        pulls.on_tick(now);
        pulls.ask(origins, now, out);
        return out.outgoing().size();
    }

    World world{3};
    Origins origins{world.store(bob).origin(), world.disk(bob)};
    Origin origin = world.store(ann).origin();
    Pulls pulls;
    Moment now{BootTime{1h}, {}};
};

}  // namespace

TEST_CASE("responses grow on a fast link however far, and stay small on a slow one",
          "[crdt][pulls]") {
    const auto after_five = [](std::int64_t rate, Duration round_trip) {
        FrameBudget budget;
        for (int i = 0; i < 5; ++i) {
            const auto bytes = static_cast<std::int64_t>(budget.bytes());
            budget.on_response(budget.bytes(), round_trip + Duration{1s} * bytes / rate);
        }
        return budget.bytes();
    };
    CHECK(after_five(10'000'000, 2s) == limits::frame_bytes);
    CHECK(after_five(8000, 20ms) <= 2 * FrameBudget::bytes_min);
}

TEST_CASE("the first response has the size that was asked for", "[crdt][pulls]") {
    const std::uint64_t log_bytes = GENERATE(limits::log_bytes, limits::log_bytes_min);
    World world(2, log_bytes);
    for (int i = 0; i < 100; ++i)
        world.must_write(ann,
                         Operation::assign(std::to_string(i), value_bytes(std::string(500, 'x'))));
    world.flying().clear();
    world.step(bob, [&](Store& store, Effects& out) {
        store.on_reconcile(world.id(ann), world.now(bob), out);
    });
    std::size_t first = 0;
    for (; !world.flying().empty(); world.deliver(0)) {
        if (first < 1000) first = world.flying().front().body.size();
    }
    CHECK(first <= FrameBudget::bytes_min + 200);
    CHECK(world.settle());
}

TEST_CASE("live batches do not repeat a request whose response is on its way", "[crdt][pulls]") {
    Puller at;
    at.pulls.want(at.origin, 100, at.world.id(eve));
    REQUIRE(at.ask() == 1);
    at.pulls.moved(at.origin, 5, Freshness::direct);
    CHECK(at.ask() == 0);
    at.pulls.on_response(at.world.id(eve), at.origin, 100, at.now.boot_time);
    CHECK(at.ask() == 1);
}

TEST_CASE("nobody else is asked for what waits in its writer's backlog", "[crdt][pulls]") {
    Puller at;
    at.pulls.on_backlog(at.world.id(ann), at.now.boot_time);
    at.pulls.want(at.origin, 100, at.world.id(eve));
    CHECK(at.ask(1s) == 0);
    SECTION("until the notices end") {
        REQUIRE(at.pulls.next_deadline());
        CHECK(at.ask(*at.pulls.next_deadline() - at.now.boot_time) == 1);
    }
    SECTION("unless the backlog has a gap") {
        at.pulls.on_live(at.world.id(ann), at.origin, true);
        CHECK(at.ask() == 1);
    }
}

TEST_CASE("a request waits for a backlog, but not for ever", "[crdt][pulls]") {
    Puller at;
    at.pulls.want(at.origin, 100, at.world.id(eve));
    REQUIRE(at.ask() == 1);
    Duration waited{};
    for (; at.pulls.wants(at.origin) && waited < 1h; waited += 1s) {
        at.pulls.on_backlog(at.world.id(eve), at.now.boot_time);
        REQUIRE(at.ask(1s) == 0);
    }
    CHECK((waited >= limits::backlog_awaited && waited < limits::backlog_awaited + 5s));
}

TEST_CASE("a peer that responds too late gets more time", "[crdt][pulls]") {
    Puller at;
    for (const Duration patience : {limits::pull_timeout, 2 * limits::pull_timeout}) {
        at.pulls.want(at.origin, 100, at.world.id(eve));
        REQUIRE(at.ask() == 1);
        CHECK(at.pulls.next_deadline() == at.now.boot_time + patience);
        at.ask(patience);
    }
}

}  // namespace starling::crdt::slow_link_test
