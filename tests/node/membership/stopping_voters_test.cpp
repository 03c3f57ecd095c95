// Voters that stop keep the quorum alive, and copy nothing when they need not.
#include "node/calls/agreement.hpp"
#include "node/calls/members.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <map>
#include <vector>

namespace starling::node::stopping_voters_test {
namespace {

using namespace std::chrono_literals;

// The first five nodes vote.
struct Fleet : CallingVillage {
    explicit Fleet(std::size_t count) : CallingVillage(count) {
        queues_behind_hello = true;
        run(1s);
    }

    // As SIGTERM does. Returns how long the slowest drained.
    Duration stop(const std::vector<std::size_t>& nodes, Duration within = 8s) {
        const BootTime began = now().boot_time;
        Duration slowest{};
        std::map<std::size_t, CallId> draining;
        std::map<std::size_t, CallId> leaving;
        for (const std::size_t each : nodes) draining[each] = call(each, StopAsk{within});
        const auto is_answered = [&](const auto& each) { return !answers(each.second).empty(); };
        const bool has_stopped = run_until([&] {
            if (auto one = std::ranges::find_if(draining, is_answered); one != draining.end()) {
                slowest = now().boot_time - began;
                leaving[one->first] = call(one->first, LeaveAsk{});
                draining.erase(one);
            }
            if (auto one = std::ranges::find_if(leaving, is_answered); one != leaving.end()) {
                kill(one->first);
                leaving.erase(one);
            }
            return draining.empty() && leaving.empty();
        });
        REQUIRE(has_stopped);
        return slowest;
    }

    bool locks(std::size_t at) {
        return result(at, LeaseAcquireAsk{"door", "", 1s, 3s, 3s}).has_value();
    }
};

TEST_CASE("locks go on when three of five voters stop", "[node][voters]") {
    Fleet fleet(9);
    const auto before = fleet.value(8, RegisterCasAsk{"leader", Value("ann")});
    SECTION("one by one") {
        for (const std::size_t voter : {0U, 1U, 2U}) fleet.stop({voter});
    }
    SECTION("together") {
        fleet.stop({0, 1, 2});
    }
    CHECK(fleet.locks(8));
    CHECK(fleet.value(8, RegisterCasAsk{"leader", Value("bob")}).version > before.version);
    for (const std::size_t each : {3U, 5U, 8U}) {
        const Status status = fleet.value(each, StatusAsk{});
        CHECK(status.voters_available == 4);
        CHECK(status.voters_awaited.size() == 1);
    }
}

TEST_CASE("a rolling restart changes no seat", "[node][voters]") {
    Fleet fleet(7);
    for (std::size_t each = 0; each < 7; ++each) {
        CHECK(fleet.stop({each}) < 500ms);
        fleet.start(each);
        fleet.await_ready(each);
    }
    CHECK(fleet.traced(Event::electorate_changed) == 0);
}

TEST_CASE("a fleet that stops all at once changes no seat", "[node][voters]") {
    Fleet fleet(7);
    CHECK(fleet.stop({0, 1, 2, 3, 4, 5, 6}) < 2s);
    CHECK(fleet.traced(Event::electorate_changed) == 0);
}

TEST_CASE("a fleet that stopped one by one needs three of its last nodes", "[node][voters]") {
    Fleet fleet(8);
    for (std::size_t each = 0; each < 8; ++each) fleet.stop({each});
    for (const std::size_t each : {7U, 6U, 5U, 4U}) fleet.start(each);
    fleet.run(20s);
    CHECK(fleet.locks(7));
}

TEST_CASE("a seat does not pass if its copy could not end in time", "[node][voters]") {
    Fleet fleet(7);
    fleet.stop({0, 1}, 2s);
    CHECK(fleet.traced(Event::electorate_changed) == 0);
}

}  // namespace
}  // namespace starling::node::stopping_voters_test
