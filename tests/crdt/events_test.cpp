// Events: told once, kept apart from the values, dropped when they are old or too many.
#include "crdt/twin_events.hpp"
#include "tests/crdt/world.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <vector>

namespace starling::crdt::events_test {
namespace {

using namespace std::chrono_literals;

constexpr auto ann = World::ann;
constexpr auto bob = World::bob;
constexpr auto eve = World::eve;

Bytes raw(std::string_view contents) {
    return copy_of(view_of(contents));
}

struct Town : World {
    using World::World;

    Dot publish(std::size_t node, const std::string& type, const std::string& contents,
                const std::string& id = {}) {
        const auto dot = write(node, {Operation::publish(type, raw(contents))}, {"", "", "", id});
        REQUIRE(dot);
        return *dot;
    }

    // All that the node has, in the order in which it came.
    std::vector<StoredEvent> events(std::size_t node) {
        std::vector<StoredEvent> all;
        Decoder decoder;
        for (const auto& [key, value] : disk(node).tables[Table::events]) {
            const auto event = decoded<StoredEvent>(decoder, value);
            REQUIRE(event);
            all.push_back(*event);
        }
        return all;
    }

    std::vector<std::string> contents(std::size_t node) {
        std::vector<std::string> all;
        for (const StoredEvent& event : events(node)) {
            if (!twin_in(event)) all.emplace_back(text_of(event.contents));
        }
        return all;
    }

    // Of the event that a record of the times names.
    std::string content_at(std::size_t node, ByteView record) {
        const auto number = event_number(record);
        REQUIRE(number);
        Decoder decoder;
        const auto event = decoded<StoredEvent>(
            decoder, disk(node).tables.at(Table::events).at(crdt::key_of(*number)));
        REQUIRE(event);
        return std::string(text_of(event->contents));
    }

    // Of a type, by the writers' clocks.
    std::vector<std::string> by_time(std::size_t node, std::string_view type) {
        std::vector<std::string> all;
        const auto& tables = disk(node).tables;
        const auto [first, last] = store(node).events().volumes();
        for (std::uint64_t volume = first; volume <= last; ++volume) {
            const auto& times = tables.at(Table::event_times);
            auto place = times.lower_bound(event_times_begin(volume, type, {}));
            for (; place != times.end() && place->first <= event_times_end(volume, type); ++place) {
                all.push_back(content_at(node, place->second));
            }
        }
        return all;
    }
};

TEST_CASE("an event reaches every node once and is no value", "[crdt][events]") {
    Town town(3);
    const Dot dot = town.publish(ann, "log.raw", "disk full");
    town.deliver_all();
    for (const std::size_t node : {ann, bob, eve}) {
        const auto events = town.events(node);
        REQUIRE(events.size() == 1);
        CHECK(events[0].dot == dot);
        CHECK(events[0].type == "log.raw");
        CHECK(text_of(events[0].contents) == "disk full");
        CHECK(town.store(node).values().rows() == 0);
        CHECK(town.disk(node).tables[Table::history].empty());
    }
    CHECK(town.equal_roots());
}

TEST_CASE("an event takes effect with the rest of its write, or not at all", "[crdt][events]") {
    Town town(2);
    REQUIRE(town.write(ann, {Operation::assign("stock", number(3)),
                             Operation::publish("stock.low", raw("3 left"))}));
    const auto refused = town.write(
        ann, {Operation::publish("stock.low", raw("never")), Operation::clear("no such key")});
    CHECK_FALSE(refused);
    town.deliver_all();
    CHECK(town.contents(bob) == std::vector<std::string>{"3 left"});
    CHECK(town.store(bob).values().read("stock").size() == 1);
}

TEST_CASE("a long event comes whole, also when it was missed at first", "[crdt][events]") {
    Town town(2);
    const std::string long_text(20'000, 'x');
    town.publish(ann, "log.raw", long_text);
    town.flying().clear();
    CHECK(town.settle());
    CHECK(town.contents(bob) == std::vector<std::string>{long_text});
}

TEST_CASE("events of a type are found by their writers' clocks", "[crdt][events]") {
    Town town(2);
    town.skew(bob, 5s);
    town.publish(bob, "log.raw", "later");
    town.publish(ann, "log.other", "another type");
    town.publish(ann, "log.raw", "earlier");
    town.deliver_all();
    CHECK(town.by_time(ann, "log.raw") == std::vector<std::string>{"earlier", "later"});
    CHECK(town.by_time(bob, "log.raw") == std::vector<std::string>{"earlier", "later"});
    CHECK(town.by_time(bob, "log").empty());
}

TEST_CASE("an event that two nodes took under one id happened once", "[crdt][events]") {
    Town town(2);
    town.cut(ann, bob);
    town.publish(ann, "log.raw", "same", "a");
    town.publish(bob, "log.raw", "same", "a");
    town.publish(ann, "log.raw", "mine", "b");
    town.publish(bob, "log.raw", "yours", "b");
    town.heal();
    REQUIRE(town.settle());
    CHECK(town.contents(ann) == std::vector<std::string>{"same", "mine", "yours"});
    CHECK(town.contents(bob) == std::vector<std::string>{"same", "yours", "mine"});
    const auto twin = twin_in(town.events(ann).at(2));
    REQUIRE(twin);
    CHECK(twin->first == town.events(ann).front().dot);
    CHECK(twin->event == town.events(bob).front());
}

TEST_CASE("numbers of events rise over restarts", "[crdt][events]") {
    Town town(1);
    for (int round = 0; round < 3; ++round) {
        town.publish(ann, "log.raw", std::to_string(round));
        CHECK(town.store(ann).events().end() == std::uint64_t(round) + 1);
        const std::uint64_t bytes = town.store(ann).events().bytes();
        town.restart(ann);
        CHECK(town.store(ann).events().bytes() == bytes);
    }
    CHECK(town.contents(ann) == std::vector<std::string>{"0", "1", "2"});
}

TEST_CASE("after a restart the first event is still the first", "[crdt][events]") {
    Town town(1);
    town.ticks = true;
    for (int number = 0; number < 3; ++number) town.publish(ann, "log.raw", std::to_string(number));
    town.advance(limits::events_kept / 4);
    town.publish(ann, "log.raw", "3");
    REQUIRE(town.store(ann).events().volumes().second > 0);
    const std::uint64_t bytes = town.store(ann).events().bytes();
    town.restart(ann);
    CHECK(town.store(ann).events().first() == 0);
    CHECK(town.store(ann).events().bytes() == bytes);
    CHECK(town.store(ann).events().number_at(0) == 0);
}

std::size_t bytes_in(Town& town, Table table) {
    std::size_t bytes = 0;
    for (const auto& [key, value] : town.disk(ann).tables[table])
        bytes += key.size() + value.size();
    return bytes;
}

TEST_CASE("events stay within their budget, the latest ones stay", "[crdt][events]") {
    constexpr std::uint64_t budget = 64 * 1024;
    Town town(1, 4 * budget);
    for (int number = 0; number < 1000; ++number) {
        town.publish(ann, "log.raw", std::to_string(number) + std::string(400, 'x'));
    }
    const EventLog& log = town.store(ann).events();
    CHECK(log.bytes() <= budget);
    CHECK(log.bytes() > budget / 2);
    CHECK(bytes_in(town, Table::events) + bytes_in(town, Table::event_times) <= budget);
    CHECK(town.disk(ann).tables[Table::event_volumes].size() <= limits::event_volumes + 2);
    CHECK(log.end() == 1000);
    const auto left = town.events(ann);
    CHECK(left.size() == log.end() - log.first());
    CHECK(town.by_time(ann, "log.raw").size() == left.size());
}

TEST_CASE("events go when they are old", "[crdt][events]") {
    Town town(1);
    town.ticks = true;
    town.publish(ann, "log.raw", "old");
    town.advance(limits::events_kept / 2);
    town.publish(ann, "log.raw", "young");
    town.advance(limits::events_kept / 2 - 1min);
    town.step(ann, [](Store&, Effects&) {});
    CHECK(town.contents(ann) == std::vector<std::string>{"old", "young"});
    town.advance(limits::events_kept / 4);
    town.step(ann, [](Store&, Effects&) {});
    CHECK(town.contents(ann) == std::vector<std::string>{"young"});
}

TEST_CASE("what a snapshot brings no events of is known as missed", "[crdt][events]") {
    Town town(2, 16 * 1024);
    town.publish(bob, "log.raw", "bob's");
    town.deliver_all();
    town.cut(ann, bob);
    const Dot missed = town.publish(ann, "log.raw", "missed");
    for (int i = 0; i < 300; ++i) town.must_write(ann, Operation::assign("key", number(i)));
    REQUIRE(town.traced(ann, Event::volume_dropped) > 0);
    town.heal();
    REQUIRE(town.settle());
    const EventGaps& gaps = town.store(bob).event_gaps();
    CHECK(gaps.has(missed));
    CHECK_FALSE(gaps.has({missed.origin, missed.counter - 1}));
    CHECK(town.store(ann).event_gaps().empty());

    const auto events = town.events(ann);
    town.step(bob, [&](Store& store, Effects& out) {
        for (const StoredEvent& event : events) {
            CHECK(store.take_missed(event, town.now(bob), out) == (event.dot == missed));
        }
    });
    CHECK(town.contents(bob) == std::vector<std::string>{"bob's", "missed"});
    town.restart(bob);
    REQUIRE(town.store(bob).event_gaps().has(missed));
    town.step(bob, [&](Store& store, Effects& out) {
        for (const EventGap& gap : store.event_gaps().some(100)) store.close_gap(gap, out);
    });
    town.restart(bob);
    CHECK(town.store(bob).event_gaps().empty());
}

TEST_CASE("events of boots that retired meanwhile are known as missed", "[crdt][events]") {
    Town town(2);
    const Dot early = town.publish(ann, "log.raw", "early");
    town.deliver_all();
    const auto kept = town.disk(bob).tables;
    const Dot missed = town.publish(ann, "log.raw", "missed");
    town.restart(ann);
    const Dot later = town.publish(ann, "log.raw", "later");
    town.deliver_all();
    town.restart(ann);
    town.retire_fully(ann);
    REQUIRE(town.traced(ann, Event::origins_retired) == 1);
    town.put_back(bob, kept);
    REQUIRE(town.settle());
    const EventGaps& gaps = town.store(bob).event_gaps();
    CHECK(gaps.has(missed));
    CHECK(gaps.has(later));
    CHECK_FALSE(gaps.has(early));
    CHECK(gaps.touch({missed, missed}));
    CHECK_FALSE(gaps.touch({early, early}));
}

TEST_CASE("events of one node have rising orders, whatever becomes of its clock and its origins",
          "[crdt][events]") {
    Town town(2);
    town.publish(ann, "log.raw", "by a clock ahead");
    town.skew(ann, -1h);
    town.restart(ann);
    town.publish(ann, "log.raw", "set back");
    town.deliver_all();
    town.retire_fully(ann);
    REQUIRE(town.traced(ann, Event::origins_retired) == 1);
    town.publish(ann, "log.raw", "after the first boot retired");
    town.restart(ann);
    town.publish(ann, "log.raw", "of a third boot");
    town.deliver_all();
    for (const std::size_t node : {ann, bob}) {
        const auto events = town.events(node);
        REQUIRE(events.size() == 4);
        CHECK(std::ranges::is_sorted(events, {}, &StoredEvent::order));
    }
    CHECK(town.events(ann) == town.events(bob));
}

}  // namespace
}  // namespace starling::crdt::events_test
