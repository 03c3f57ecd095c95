// Tests which services tick at the end of a turn, and how the audit reports a missed wake-up.
#include "node/calls/events.hpp"
#include "node/services/events/event_service.hpp"
#include "tests/node/tamper.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace starling::node::wakeups_test {
namespace {

using namespace std::chrono_literals;

// The test ends the turns of this node itself.
struct SoleNode : Village {
    SoleNode() : Village(1) {
        REQUIRE(run_until([&] { return node(0).ready(); }));
        run(3s);
        for (int turn = 0; turn < 3; ++turn) tick_after(WakeOn::own_input);
    }

    NodeCore::Parts& parts() { return Tamper<NodeCore>::parts_of(node(0)); }

    // Returns how many parts were ticked.
    std::uint64_t tick_after(WakeOn news) {
        const std::uint64_t before = parts().wakeups.ticks();
        parts().touch(news);
        node(0).on_tick(now(), Backlog::drained, out);
        return parts().wakeups.ticks() - before;
    }

    std::vector<std::string> broken() {
        Invariants found;
        node(0).check(CheckedPart::services, found);
        return {found.broken().begin(), found.broken().end()};
    }

    Effects out;
};

TEST_CASE("an input ticks only the parts that it concerns", "[node][wakeups]") {
    SoleNode sole;
    const std::uint64_t polling = sole.tick_after(WakeOn::own_input);
    CHECK(polling < Wakeups::count / 3);
    for (const WakeOn core : {WakeOn::store, WakeOn::quorum, WakeOn::auctions}) {
        const std::uint64_t ticked = sole.tick_after(core);
        CHECK(ticked > polling);
        CHECK(ticked < Wakeups::count / 2);
        CHECK(sole.tick_after(WakeOn::own_input) == polling);
    }
    sole.parts().touch();
    CHECK(sole.tick_after(WakeOn::own_input) == Wakeups::count);
    CHECK(sole.broken().empty());
}

TEST_CASE("the audit names a service that got work without being woken", "[node][wakeups]") {
    const bool is_woken = GENERATE(true, false);
    SoleNode sole;
    NodeCore::Parts& parts = sole.parts();
    EventService& events =
        is_woken ? parts.the<EventService>() : parts.services.the<EventService>();
    events.on(CallId{1}, EventsAsk{{.type = "work", .wait = 5s}}, parts.turn(sole.now(), sole.out));
    sole.tick_after(WakeOn::own_input);
    const std::vector<std::string> broken = sole.broken();
    REQUIRE(broken.size() == (is_woken ? 0 : 1));
    if (!is_woken) CHECK_THAT(broken.front(), Catch::Contains("EventService had a new deadline"));
}

}  // namespace
}  // namespace starling::node::wakeups_test
