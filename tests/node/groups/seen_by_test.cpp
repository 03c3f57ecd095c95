// A write that waits until consumer groups have handled its event.
#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "tests/node/calling_village.hpp"

namespace starling::node::seen_by_test {
namespace {

using namespace std::chrono_literals;

WriteAsk order_seen_by(const std::string& group) {
    return {{WriteStep::publish({.type = "order", .id = "o-1"})},
            {.seen_by = {group}, .seen_within = 2s}};
}

TEST_CASE("a write with seen_by is answered once the group has handled the event",
          "[node][seen_by]") {
    CallingVillage village(3);
    const GroupOptions ship{.group = "ship", .type = "order", .limit = 1min};
    const CallId consumer = village.call(1, GroupServeAsk{ship});
    REQUIRE(village.answer<GroupWork>(consumer));
    const CallId write = village.call(0, order_seen_by("ship"));
    const auto work = village.answer<GroupWork>(consumer, 1);
    REQUIRE(work);
    village.run(500ms);
    CHECK(village.answers(write).empty());
    village.value(1, GroupReportAsk{{.id = work->id}});
    CHECK(village.answer<Written>(write));
}

TEST_CASE("a write with seen_by fails if the group rejects the event", "[node][seen_by]") {
    CallingVillage village(1);
    const CallId consumer = village.call(0, GroupServeAsk{{.group = "ship", .type = "order"}});
    REQUIRE(village.answer<GroupWork>(consumer));
    const CallId write = village.call(0, order_seen_by("ship"));
    const auto work = village.answer<GroupWork>(consumer, 1);
    REQUIRE(work);
    village.value(0, GroupReportAsk{{.id = work->id, .end = WorkEnd::reject}});
    CHECK(village.answer<Written>(write).error().name == "event_rejected");
}

TEST_CASE("a failed wait for seen_by says that the event was published", "[node][seen_by]") {
    CallingVillage village(1);
    const Error error = village.error(0, order_seen_by("nobody"));
    CHECK(error.name == "not_seen");
    CHECK(error.changed == Changed::yes);
    CHECK_THAT(error.message, Catch::Contains("o-1") && Catch::Contains("nobody"));
    CHECK(village.value(0, EventsAsk{{.type = "order", .since_ms = 0}}).events.size() == 1);
}

TEST_CASE("seen_by is refused unless the last step is the only event", "[node][seen_by]") {
    CallingVillage village(1);
    WriteAsk write = order_seen_by("ship");
    write.steps.push_back(WriteStep::set("key", 1));
    CHECK(village.error(0, write).changed == Changed::no);
    CHECK(village.value(0, GetAsk{"key", {}}).entries.empty());
}

}  // namespace
}  // namespace starling::node::seen_by_test
