// Old events: what somebody still needs stays, within bounds.
#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "tests/node/village.hpp"
#include <starling/mail.hpp>

#include <catch2/catch.hpp>

#include <memory>
#include <string>
#include <vector>

namespace starling::node::event_keeper_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t event_size = 2'000;
constexpr int full = 130;  // events that fill the log

// A mesh of one with a log of 256 KiB for events.
std::unique_ptr<Village> small_village(Duration events_age = limits::events_kept) {
    auto village = std::make_unique<Village>(1);
    village->kill(0);
    village->events_age = events_age;
    village->history_bytes = 1024 * 1024;
    village->start(0);
    REQUIRE(village->run_until([&] { return village->node(0).ready(); }));
    return village;
}

void publish(Village& village, int count) {
    for (int i = 0; i < count; ++i) {
        const Publication event{.type = "raw", .data = std::string(event_size, 'x')};
        REQUIRE(village.ask<Written>(0, WriteAsk{{WriteStep::publish(event)}}));
    }
}

std::vector<CloudEvent> events(Village& village, const std::string& type, std::size_t node = 0) {
    EventQuery query;
    query.type = type;
    query.since_ms = 0;
    query.max = 1000;
    std::vector<CloudEvent> all;
    while (true) {
        const auto page = village.ask<EventPage>(node, EventsAsk{query});
        REQUIRE(page);
        all.insert(all.end(), page->events.begin(), page->events.end());
        if (!page->more) return all;
        query.after = page->last;
    }
}

TEST_CASE("a message outlives the events around it until it was read", "[node][keeper]") {
    const auto village = small_village();
    for (const std::string text : {"look", "read before"}) {
        const Publication letter{
            .type = mail_type("bob"), .data = text, .subject = "ann", .id = text};
        WriteAsk ask{{WriteStep::publish(letter)}};
        ask.options.agent = "ann";
        REQUIRE(village->ask<Written>(0, ask));
    }
    const GroupOptions box = mailbox("bob");
    const GroupFinishAsk finish{box.group, box.type, events(*village, box.type).back().place};
    REQUIRE(village->ask<GroupChanged>(0, finish)->events == 1);
    publish(*village, 4 * full);
    CHECK(events(*village, "raw").size() < 2 * full);
    village->skip(limits::events_kept * 2);  // the flood has evicted only its own type
    village->run(1s);
    const auto left = events(*village, box.type);
    REQUIRE(left.size() == 1);
    CHECK(left.front().data == Value("look"));
    const CallId bob = village->call(0, GroupServeAsk{box});
    const auto work = village->answer<GroupWork>(bob, 1);
    REQUIRE(work);
    CHECK(work->events.front().id == "look");
}

TEST_CASE("a node that is still catching up keeps its unread messages", "[node][keeper]") {
    Village village(2);
    village.kill(1);
    village.history_bytes = 1024 * 1024;
    village.lost = {Kind::heads};
    village.start(1);
    village.run(2s);
    const Publication letter{.type = mail_type("bob"), .data = "look", .subject = "ann", .id = "1"};
    WriteAsk ask{{WriteStep::publish(letter)}};
    ask.options.agent = "ann";
    REQUIRE(village.ask<Written>(0, ask));
    publish(village, 4 * full);
    village.run(100ms);
    REQUIRE_FALSE(village.node(1).ready());
    village.lost = {};
    REQUIRE(village.run_until([&] { return village.node(1).ready(); }));
    CHECK(events(village, "raw", 1).size() < 3 * full);
    CHECK(events(village, mail_type("bob"), 1).size() == 1);
}

TEST_CASE("a log that is full of unread messages stands still", "[node][keeper]") {
    // With the short age and a slow disk, moved messages are old again before the last has moved.
    const auto village = small_village(GENERATE(as<Duration>{}, 24h, 1ms));
    for (int i = 0; i < 2 * full; ++i) {
        const Publication letter{.type = mail_type("bob"),
                                 .data = std::string(event_size, 'x'),
                                 .subject = "ann",
                                 .id = std::to_string(i)};
        WriteAsk ask{{WriteStep::publish(letter)}};
        ask.options.agent = "ann";
        REQUIRE(village->ask<Written>(0, ask));
    }
    village->reads_slowly = true;
    village->run(5s);
    const std::size_t reads = village->fetched;
    village->run(1s);
    REQUIRE(village->fetched == reads);
    const auto before = events(*village, mail_type("bob"));
    CHECK(before.size() == 2 * full);
    village->run(20s);
    CHECK(events(*village, mail_type("bob")).back().place == before.back().place);
}

TEST_CASE("a group finds what it has not done, and is told what became too much",
          "[node][keeper]") {
    const auto village = small_village();
    GroupOptions options{.group = "team", .type = "raw"};
    options.slots = 1;
    const CallId first = village->call(0, GroupServeAsk{options});
    REQUIRE(village->answer<GroupWork>(first));
    village->end_call(0, first);
    publish(*village, full + full / 2);
    CHECK(events(*village, "raw").size() == full + full / 2);
    publish(*village, 2 * full);
    CHECK(events(*village, "raw").size() < 3 * full);
    const CallId second = village->call(0, GroupServeAsk{options});
    bool is_told = false;
    for (std::size_t number = 1; !is_told; ++number) {
        const auto work = village->answer<GroupWork>(second, number);
        REQUIRE(work);
        const CloudEvent& event = work->events.front();
        is_told = event.type == "starling/gap/team";
        if (is_told) CHECK(*event.data.as<Value::Map>()->at("count").as<std::int64_t>() > 0);
        REQUIRE(village->ask<WorkReported>(0, GroupReportAsk{{.id = work->id}}));
    }
}

}  // namespace
}  // namespace starling::node::event_keeper_test
