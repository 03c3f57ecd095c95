// Events as local programs publish and read them.
#include "node/calls/events.hpp"

#include "node/calls/state.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node::events_test {
namespace {

using namespace std::chrono_literals;

struct Mesh : Village {
    explicit Mesh(std::size_t count) : Village(count) {
        REQUIRE(run_until([&] { return all_ready(count); }));
    }

    bool all_ready(std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) {
            if (!node(i).ready()) return false;
        }
        return true;
    }

    static WriteAsk publication(const Publication& event) {
        WriteAsk ask{{WriteStep::publish(event)}};
        ask.options.id = event.id;
        ask.options.agent = "ann";
        return ask;
    }

    Written publish(std::size_t index, const Publication& event) {
        const auto written = ask<Written>(index, publication(event));
        REQUIRE(written);
        return *written;
    }

    EventPage read(std::size_t index, const EventQuery& query) {
        const auto page = ask<EventPage>(index, EventsAsk{query});
        REQUIRE(page);
        return *page;
    }

    // Of all pages from the beginning.
    std::vector<std::string> all(std::size_t index, const std::string& type = "*",
                                 std::uint32_t max = 256) {
        std::vector<std::string> data;
        EventQuery query{.type = type, .after = {}, .since_ms = 0, .max = max};
        EventPage page;
        do {
            page = read(index, query);
            CHECK(page.events.size() <= max);
            for (const CloudEvent& event : page.events)
                data.push_back(*event.data.as<std::string>());
            query.after = page.last;
        } while (page.more);
        return data;
    }
};

using Texts = std::vector<std::string>;

TEST_CASE("an event has what its program said, and who said it", "[node][events]") {
    Mesh mesh(3);
    const Written written = mesh.publish(0, {.type = "order.paid",
                                             .data = Value::Map{{"sum", 12}},
                                             .subject = "o-17",
                                             .attributes = Value::Map{{"partitionkey", "eu"}}});
    CHECK(written.copies == 2);
    mesh.run(20ms);
    for (const std::size_t index : {0U, 1U, 2U}) {
        const EventPage page = mesh.read(index, {.type = "order.*", .after = {}, .since_ms = 0});
        REQUIRE(page.events.size() == 1);
        const CloudEvent& event = page.events[0];
        CHECK(event.type == "order.paid");
        CHECK(event.subject == "o-17");
        CHECK(event.id == written.version);
        CHECK(event.data == Value(Value::Map{{"sum", 12}}));
        CHECK(event.attributes == Value(Value::Map{{"partitionkey", "eu"}}));
        CHECK(event.agent == "ann");
        CHECK(event.node == mesh.id(0).hex());
        CHECK_FALSE(page.more);
    }
}

TEST_CASE("pages have every event once, in order", "[node][events]") {
    Mesh mesh(2);
    Texts expected;
    for (std::size_t number = 0; number < 25; ++number) {
        expected.push_back(std::to_string(number));
        mesh.publish(number % 2, {.type = "log.raw", .data = expected.back()});
        mesh.publish(0, {.type = "other", .data = "x"});
    }
    CHECK(mesh.all(0, "log.raw", 7) == expected);
    CHECK(mesh.all(1, "log.*", 1) == expected);
    CHECK(mesh.all(1, "log", 7).empty());
}

// The data of all pages, in the order of the log.
Texts read_newest(Mesh& mesh, EventQuery query) {
    query.newest = true;
    Texts data;
    EventPage page;
    do {
        page = mesh.read(0, query);
        CHECK(page.events.size() <= query.max);
        CHECK_FALSE((page.more && page.events.empty()));
        for (const CloudEvent& event : page.events) data.push_back(*event.data.as<std::string>());
        query.after = page.last;
    } while (page.more);
    return {data.rbegin(), data.rend()};
}

TEST_CASE("pages of the newest events have every match once, newest first", "[node][events]") {
    Mesh mesh(1);
    CHECK(read_newest(mesh, {}).empty());
    const std::string padding(GENERATE(0U, 30'000U), ' ');  // a few fill a fetch, and a page
    Texts even;
    for (std::size_t number = 0; number < 60; ++number) {
        const std::string data = std::to_string(number) + padding;
        const char* type = number == 3 ? "rare" : number % 3 == 0 ? "log.a" : "log.b";
        mesh.publish(0, {.type = type, .data = data, .subject = number % 2 == 0 ? "even" : "odd"});
        if (number % 2 == 0) even.push_back(data);
    }
    for (const std::uint32_t max : {1U, 7U, 256U}) {
        for (const char* type : {"*", "log.*", "log.a", "rare", "log", "absent*"}) {
            CHECK((read_newest(mesh, {.type = type, .max = max}) == mesh.all(0, type)));
        }
        CHECK((read_newest(mesh, {.max = max, .subject = "even"}) == even));
    }
    mesh.run(10ms);
    const std::uint64_t since_ms = wall_ms(mesh.now().wall);
    mesh.publish(0, {.type = "rare", .data = "late"});
    CHECK(read_newest(mesh, {.since_ms = since_ms}) == Texts{"late"});
    CHECK_FALSE(mesh.ask<EventPage>(0, EventsAsk{{.wait = 1s, .newest = true}}));
}

TEST_CASE("a page of the newest events reads little of a long log", "[node][events]") {
    Mesh mesh(1);
    mesh.kill(0);
    mesh.history_bytes = 4 * 1024 * 1024;  // its segments have about 100 of these events
    mesh.start(0);
    REQUIRE(mesh.run_until([&] { return mesh.all_ready(1); }));
    mesh.publish(0, {.type = "rare.one", .data = "first"});
    for (int i = 0; i < 600; ++i) mesh.publish(0, {.type = "log", .data = std::string(1000, 'x')});
    mesh.run(1s);
    mesh.fetched = 0;
    CHECK(mesh.read(0, {.max = 10, .newest = true}).events.size() == 10);
    CHECK(std::exchange(mesh.fetched, 0) < 300);
    CHECK(read_newest(mesh, {.type = "rare.*"}) == Texts{"first"});
    CHECK(mesh.fetched < 300);
}

TEST_CASE("events of a type are read by their writers' clocks, too", "[node][events]") {
    Mesh mesh(2);
    Texts expected;
    for (std::size_t number = 0; number < 25; ++number) {
        expected.push_back(std::to_string(number));
        mesh.publish(number % 2, {.type = "log.raw", .data = expected.back()});
        mesh.publish(0, {.type = "log.rawer", .data = "x"});
    }
    mesh.run(10ms);
    for (const std::uint32_t max : {1U, 7U, 128U}) {
        EventQuery query{.type = "log.raw", .after = {}, .since_ms = 0, .max = max};
        query.by_time = true;
        Texts read;
        EventPage page;
        do {
            page = mesh.read(1, query);
            CHECK(page.events.size() <= max);
            for (const CloudEvent& event : page.events)
                read.push_back(*event.data.as<std::string>());
            query.after = page.last;
        } while (page.more);
        CHECK(read == expected);
    }
    EventQuery several{.type = "log.*", .after = {}, .since_ms = 0};
    several.by_time = true;
    CHECK_FALSE(mesh.ask<EventPage>(1, EventsAsk{several}));
}

TEST_CASE("who waits gets what comes, and nothing else", "[node][events]") {
    Mesh mesh(2);
    mesh.publish(0, {.type = "log.raw", .data = "before"});
    mesh.run(10ms);
    const EventQuery query{.type = "log.raw", .after = {}, .since_ms = {}, .max = 256, .wait = 30s};
    const CallId first = mesh.call(1, EventsAsk{query});
    const CallId second = mesh.call(1, EventsAsk{query});
    mesh.publish(0, {.type = "log.other", .data = "another type"});
    mesh.run(50ms);
    CHECK(mesh.answers(first).empty());
    mesh.publish(0, {.type = "log.raw", .data = "now"});
    for (const CallId call : {first, second}) {
        const auto page = mesh.answer<EventPage>(call);
        REQUIRE(page);
        REQUIRE(page->events.size() == 1);
        CHECK(page->events[0].data == Value("now"));
        EventQuery next = query;
        next.after = page->last;
        next.wait = {};
        CHECK(mesh.read(1, next).events.empty());
    }
}

TEST_CASE("an empty page comes when its time has passed, and is gone on with", "[node][events]") {
    Mesh mesh(1);
    EventQuery query{.type = "log.raw", .after = {}, .since_ms = {}, .max = 256, .wait = 100ms};
    const CallId call = mesh.call(0, EventsAsk{query});
    mesh.run(90ms);
    CHECK(mesh.answers(call).empty());
    const auto page = mesh.answer<EventPage>(call);
    REQUIRE(page);
    CHECK(page->events.empty());
    mesh.publish(0, {.type = "log.raw", .data = "in between"});
    query.after = page->last;
    CHECK(mesh.read(0, query).events.size() == 1);
}

TEST_CASE("the same type and id again is the same event", "[node][events]") {
    Mesh mesh(2);
    const Publication event{.type = "log.raw", .data = "disk full", .subject = {}, .id = "a1"};
    const Written first = mesh.publish(0, event);
    mesh.run(10ms);
    const BootTime repeated = mesh.now().boot_time;
    CHECK(mesh.publish(0, event).version == first.version);
    CHECK(mesh.now().boot_time - repeated < 10ms);  // one round trip of simulated time
    CHECK(mesh.publish(1, event).version == first.version);
    Publication other = event;
    other.data = "something else";
    const auto refused = mesh.ask<Written>(1, Mesh::publication(other));
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "id_differs");
    other.type = "log.other";
    mesh.publish(1, other);
    CHECK(mesh.all(0) == Texts{"disk full", "something else"});
    CHECK(mesh.read(1, {.type = "log.raw", .after = {}, .since_ms = 0}).events.at(0).id == "a1");
}

TEST_CASE("a node that is left alone keeps an event and says so", "[node][events]") {
    Mesh mesh(3);
    mesh.kill(1);
    mesh.kill(2);
    const auto written = mesh.ask<Written>(0, Mesh::publication({.type = "log.raw", .data = "x"}));
    REQUIRE_FALSE(written);
    CHECK(written.error().name == "copies_missing");
    CHECK(written.error().changed == Changed::yes);
    mesh.start(1);
    CHECK(mesh.run_until([&] { return mesh.all(1) == Texts{"x"}; }));
}

TEST_CASE("events that make no sense are refused", "[node][events]") {
    Mesh mesh(1);
    for (const Publication& event :
         {Publication{.type = ""}, Publication{.type = "log.*"},
          Publication{.type = "log", .data = {}, .subject = std::string(257, 's')},
          Publication{.type = "log",
          .data = {},
          .subject = {},
          .id = {},
          .attributes = Value::Map{{"subject", 7}}}}) {
        const auto refused = mesh.ask<Written>(0, Mesh::publication(event));
        REQUIRE_FALSE(refused);
        CHECK(refused.error().name == "event_malformed");
    }
    CHECK(mesh.all(0).empty());
}

TEST_CASE("a type that is named like a strict key is refused, and is no key", "[node][events]") {
    Mesh mesh(1);
    const auto published =
        mesh.ask<Written>(0, Mesh::publication({.type = "starling/policy", .data = "x"}));
    REQUIRE_FALSE(published);
    CHECK(published.error().name == "event_malformed");
    const auto page = mesh.ask<EntryPage>(0, GetAsk{"starling/policy", {}});
    REQUIRE(page);
    CHECK(page->entries.empty());
}

TEST_CASE("missed events are waited for while the node that has them is away", "[node][events]") {
    Mesh mesh(3);
    mesh.history_bytes = 64 * 1024;
    for (const std::size_t node : {0U, 1U, 2U}) mesh.kill(node);
    mesh.start(0);
    REQUIRE(mesh.run_until([&] { return mesh.node(0).ready(); }));
    mesh.call(0, Mesh::publication({.type = "log.raw", .data = "missed"}));
    for (int i = 0; i < 100; ++i) {
        REQUIRE(mesh.ask<Written>(0, WriteAsk{{WriteStep::set("key", std::string(900, 'x'))}}));
    }
    mesh.start(1);
    REQUIRE(mesh.run_until([&] { return mesh.traced(Event::events_missed) == 1; }));
    mesh.kill(0);
    mesh.start(2);
    mesh.run(15s);
    CHECK(mesh.traced(Event::events_came) == 0);
    if (GENERATE(true, false)) {
        mesh.start(0);
        CHECK(mesh.run_until([&] { return mesh.all(1) == Texts{"missed"}; }));
    } else {  // it stays away: they are given up
        CHECK(mesh.run_until([&] { return mesh.traced(Event::events_came) > 0; }, 1min));
    }
}

TEST_CASE("an event of a lost publisher is fetched from the only peer that has it",
          "[node][events][bulk]") {
    const std::size_t holder = GENERATE(1U, 2U, 3U);
    const std::size_t taker = holder % 3 + 1;
    const std::size_t other = taker % 3 + 1;
    Mesh mesh(4);
    mesh.history_bytes = 64 * 1024;
    for (const std::size_t node : {std::size_t{0}, taker, other}) mesh.kill(node);
    mesh.start(0);
    REQUIRE(mesh.run_until([&] { return mesh.node(0).ready(); }));
    mesh.run(2s);
    mesh.publish(0, {.type = "log.raw", .data = "rare"});
    mesh.kill(holder);
    for (int i = 0; i < 100; ++i) {
        REQUIRE(mesh.ask<Written>(0, WriteAsk{{WriteStep::set("key", std::string(900, 'x'))}}));
    }
    mesh.lost = {Kind::events_wanted};
    mesh.start(taker);
    REQUIRE(mesh.run_until([&] { return mesh.traced(Event::events_missed) == 1; }));
    mesh.kill(0);
    mesh.lost.clear();
    mesh.start(other);
    mesh.run(20s);  // so these two stop waiting before the holder does
    mesh.start(holder);
    mesh.run(50s);
    for (const std::size_t node : {holder, taker, other}) CHECK(mesh.all(node) == Texts{"rare"});
}

TEST_CASE("who was away for too long gets the events from those who have them", "[node][events]") {
    Mesh mesh(2);
    mesh.kill(1);
    mesh.history_bytes = 256 * 1024;
    mesh.kill(0);
    mesh.start(0);
    REQUIRE(mesh.run_until([&] { return mesh.node(0).ready(); }));
    const CallId alone = mesh.call(0, Mesh::publication({.type = "log.raw", .data = "missed"}));
    WriteAsk write{{WriteStep::set("key", std::string(2000, 'x'))}};
    for (int i = 0; i < 400; ++i) {
        write.steps[0].value = std::to_string(i) + std::string(900, 'x');
        REQUIRE(mesh.ask<Written>(0, write));
    }
    REQUIRE(mesh.traced(Event::volume_dropped) > 0);
    CHECK_FALSE(mesh.answer<Written>(alone));
    mesh.start(1);
    CHECK(mesh.run_until([&] { return mesh.all(1) == Texts{"missed"}; }));
    CHECK(mesh.traced(Event::events_missed) == 1);
    CHECK(mesh.traced(Event::events_came) == 1);
    mesh.publish(0, {.type = "log.raw", .data = "new"});
    mesh.run(10s);
    CHECK(mesh.all(1) == Texts{"missed", "new"});
}

TEST_CASE("a fetch of missed events starts again if the peer lost its disk between two pages",
          "[node][events]") {
    constexpr std::size_t missed = 20;
    const std::string padding(30'000, 'x');  // the events take several pages
    Mesh mesh(3);
    mesh.history_bytes = 4 * 1024 * 1024;
    for (const std::size_t node : {0U, 1U, 2U}) mesh.kill(node);
    for (const std::size_t node : {0U, 2U}) mesh.keep_shelf(node);
    for (const std::size_t node : {0U, 2U}) mesh.start(node);
    REQUIRE(mesh.run_until([&] { return mesh.node(0).ready() && mesh.node(2).ready(); }));
    for (std::size_t i = 0; i < missed; ++i) mesh.publish(0, {.type = "log.raw", .data = padding});
    for (int i = 0; i < 150; ++i) {
        REQUIRE(mesh.ask<Written>(0, WriteAsk{{WriteStep::set("key", padding)}}));
    }
    std::optional<std::size_t> giver;
    mesh.drops = [&](std::size_t from, std::size_t /*to*/, Kind kind) {
        return kind == Kind::events_given && std::exchange(giver, from).has_value();
    };
    mesh.start(1);
    REQUIRE(mesh.run_until([&] { return giver.has_value(); }));
    const std::size_t lost = giver.value_or(0);
    mesh.run(100ms);
    mesh.kill(lost);
    mesh.put_shelf_back(lost);
    mesh.drops = [&](std::size_t /*from*/, std::size_t to, Kind kind) {
        return kind == Kind::events_given && to == lost;
    };
    mesh.start(lost);
    mesh.run(15s);
    CHECK(mesh.all(1).size() == missed);
}

TEST_CASE("a fetch of missed events moves on if the peer pauses between two pages",
          "[node][events]") {
    constexpr std::size_t missed = 20;
    const std::string padding(30'000, 'x');  // the events take several pages
    Mesh mesh(3);
    mesh.history_bytes = 4 * 1024 * 1024;
    for (const std::size_t node : {0U, 1U, 2U}) mesh.kill(node);
    for (const std::size_t node : {0U, 2U}) mesh.start(node);
    REQUIRE(mesh.run_until([&] { return mesh.node(0).ready() && mesh.node(2).ready(); }));
    for (std::size_t i = 0; i < missed; ++i) mesh.publish(0, {.type = "log.raw", .data = padding});
    for (int i = 0; i < 150; ++i) {
        REQUIRE(mesh.ask<Written>(0, WriteAsk{{WriteStep::set("key", padding)}}));
    }
    std::optional<std::size_t> paused;
    mesh.drops = [&](std::size_t from, std::size_t to, Kind kind) {
        if (paused) return from == *paused || to == *paused;
        if (kind == Kind::events_given) paused = from;
        return false;
    };
    mesh.start(1);
    REQUIRE(mesh.run_until([&] { return paused.has_value(); }));
    mesh.run(15s);
    CHECK(mesh.all(1).size() == missed);
}

TEST_CASE("a node that restarts while it fetches missed events stores each once",
          "[node][events]") {
    constexpr std::size_t missed = 20;
    const std::string padding(30'000, 'x');  // the events take several pages
    Mesh mesh(2);
    mesh.history_bytes = 4 * 1024 * 1024;
    mesh.kill(1);
    mesh.kill(0);
    mesh.start(0);
    REQUIRE(mesh.run_until([&] { return mesh.node(0).ready(); }));
    for (std::size_t i = 0; i < missed; ++i) {
        mesh.call(0, Mesh::publication({.type = "log.raw", .data = padding}));
    }
    for (int i = 0; i < 150; ++i) {
        REQUIRE(mesh.ask<Written>(0, WriteAsk{{WriteStep::set("key", padding)}}));
    }
    REQUIRE(mesh.all(0).size() == missed);
    mesh.start(1);
    REQUIRE(mesh.run_until([&] { return mesh.traced(Event::events_missed) == 1; }));
    const EventQuery first{.type = "*", .after = {}, .since_ms = 0, .max = 1};
    REQUIRE(mesh.run_until([&] { return !mesh.read(1, first).events.empty(); }));
    mesh.kill(1);
    REQUIRE(mesh.traced(Event::events_came) == 0);
    mesh.start(1);
    REQUIRE(mesh.run_until([&] { return mesh.traced(Event::events_came) == 1; }));
    CHECK(mesh.all(1).size() == missed);
}

}  // namespace
}  // namespace starling::node::events_test
