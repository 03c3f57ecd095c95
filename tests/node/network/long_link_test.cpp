// Leases and strict keys of a node whose round trip to all others is 2 s.
#include "node/calls/agreement.hpp"
#include "quorum/lease.hpp"
#include "tests/node/village.hpp"
#include <starling/lock.hpp>

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::long_link_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t robot = 2;
constexpr const char* task_lock = "starling/task-lock/door";

struct FarRobot : Village {
    FarRobot() : Village(3) { run(2s); }

    void drive_away() {
        delays = [](std::size_t from, std::size_t to, Kind) {
            return (from == robot) != (to == robot) ? 1000ms : 0ms;
        };
        run(40s);
    }

    // The last item of a stream, which must have been granted and renewed without a gap.
    LeaseAnswer still_held(CallId hold) {
        const std::size_t count = answers(hold).size();
        REQUIRE(count > 1);
        const auto last = answer<LeaseAnswer>(hold, count - 1);
        REQUIRE(last.has_value());
        CHECK(last->lease.mine);
        CHECK(last->until > now().boot_time.time_since_epoch());
        return *last;
    }
};

TEST_CASE("a round to distant voters keeps its ballot", "[node][long_link]") {
    FarRobot mesh;
    mesh.drive_away();
    const BootTime asked = mesh.now().boot_time;
    const auto grant = mesh.ask<LeaseAnswer>(robot, LeaseAcquireAsk{"l", "", 10s, 4s});
    REQUIRE(grant.has_value());
    CHECK(grant->lease.mine);
    CHECK(count_ms(mesh.now().boot_time - asked) < 4100);
    CHECK(grant->until <= asked.time_since_epoch() + 10ms + quorum::held_for(10s));
}

TEST_CASE("default leases and locks stay held at a round trip of 2 s", "[node][long_link]") {
    FarRobot mesh;
    mesh.drive_away();
    const CallId lease = mesh.call(robot, LeaseHoldAsk{"l", {}});
    const CallId act = mesh.call(robot, LeaseHoldAsk{"act/k", {.term = lock_term}});
    const CallId lock = mesh.call(robot, LeaseHoldAsk{task_lock, {.term = 5s}});
    const CallId near = mesh.call(0, LeaseHoldAsk{"act/near", {.term = lock_term}});
    mesh.run(10s);
    for (int tries = 0; tries < 4; ++tries) {
        for (const char* name : {"l", "act/k", task_lock}) {
            CHECK_FALSE(mesh.ask<LeaseAnswer>(0, LeaseAcquireAsk{name, "", 1s, 4s})->lease.mine);
        }
        mesh.run(9s);
    }
    CHECK(mesh.still_held(lease).lease.term == 10s);
    CHECK(mesh.still_held(act).lease.term > 10s);
    CHECK(mesh.still_held(lock).lease.term > 10s);
    CHECK(mesh.still_held(near).lease.term == lock_term);
}

TEST_CASE("a lock's term grows while it is held, and is not cut short", "[node][long_link]") {
    FarRobot mesh;
    LeaseOptions options{.term = 5s, .session = std::string(32, 'a')};
    const CallId lock = mesh.call(robot, LeaseHoldAsk{task_lock, options});
    mesh.run(1s);
    mesh.drive_away();
    const LeaseAnswer held = mesh.still_held(lock);
    CHECK(held.lease.term > 10s);
    options.fence = held.lease.fence;
    mesh.end_call(robot, mesh.call(robot, LeaseHoldAsk{task_lock, options}));
    const auto next = mesh.call(0, LeaseHoldAsk{task_lock, {.term = 5s, .wait = 1min}});
    REQUIRE(mesh.run_until([&] { return !mesh.answers(next).empty(); }, 1min));
    CHECK(mesh.answer<LeaseAnswer>(next)->lease.mine);
    CHECK(mesh.now().boot_time.time_since_epoch() >= held.until);
}

TEST_CASE("a term that is too short for the link names the round trip", "[node][long_link]") {
    FarRobot mesh;
    mesh.drive_away();
    for (const CallId call : {mesh.call(robot, LeaseHoldAsk{"a", {.term = 5s, .wait = 1min}}),
                              mesh.call(robot, LeaseAcquireAsk{"b", "", 2s, 4s})}) {
        const auto refused = mesh.answer<LeaseAnswer>(call);
        REQUIRE_FALSE(refused.has_value());
        CHECK_THAT(refused.error().message, Catch::Contains("a round trip to a quorum takes"));
    }
}

TEST_CASE("a timeout with a reachable quorum suggests no recovery", "[node][long_link]") {
    FarRobot mesh;
    mesh.drive_away();
    const auto late = mesh.ask<RegisterState>(robot, RegisterGetAsk{"r", 1s});
    REQUIRE_FALSE(late.has_value());
    CHECK_THAT(late.error().message, Catch::Contains("fewer than 2 responded in time"));
    CHECK_THAT(late.error().hint, !Catch::Contains("recover"));
}

}  // namespace
}  // namespace starling::node::long_link_test
