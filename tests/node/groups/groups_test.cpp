// Consumer groups: each event is handled by one program, and comes out once.
#include "node/calls/groups.hpp"

#include "node/calls/state.hpp"
#include "node/services/groups/delivery/slot_queue.hpp"
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace starling::node::groups_test {
namespace {

using namespace std::chrono_literals;

using group_mesh::Mesh;
using group_mesh::Program;

using Texts = std::vector<std::string>;

Texts sorted(Texts texts) {
    std::ranges::sort(texts);
    return texts;
}

TEST_CASE("an event of a group is handled once, and its output is everywhere once",
          "[node][groups]") {
    Mesh mesh(3);
    Program ann = mesh.join(0);
    mesh.publish(1, "a", 1);
    const GroupWork work = mesh.next(ann);
    REQUIRE(work.events.size() == 1);
    CHECK(work.attempt == 1);
    CHECK(Mesh::name_of(work.events[0]) == "a1");
    CHECK(mesh.outputs(2).empty());
    CHECK(mesh.info(2).lag == 1);
    CHECK(mesh.finish(ann, work, 7));
    CHECK_FALSE(mesh.finish(ann, work, 8));
    mesh.run(200ms);
    for (const std::size_t index : {0U, 1U, 2U}) {
        CHECK(mesh.outputs(index) == Texts{"a7"});
        const GroupInfo info = mesh.info(index);
        CHECK(info.lag == 0);
        CHECK(info.members == 1);
        CHECK(info.repeated == 0);
        CHECK(info.type == "raw");
    }
    const auto page =
        mesh.ask<EventPage>(1, EventsAsk{{.type = "cooked", .after = {}, .since_ms = 0}});
    REQUIRE(page);
    const Value& cause = page->events.at(0).attributes.as<Value::Map>()->at("causationid");
    CHECK(cause == Value(work.events[0].id));
}

TEST_CASE("a new group begins now, or earlier if it says so", "[node][groups]") {
    Mesh mesh(2);
    mesh.publish(0, "a", 1);
    mesh.publish(1, "b", 2);
    mesh.run(20ms);
    Program now = mesh.join(0);
    GroupOptions options;
    options.group = "all";
    options.since_ms = 0;
    Program all = mesh.join(1, options);
    mesh.publish(0, "a", 3);
    mesh.work_on({&now});
    CHECK(mesh.handled == Texts{"a3"});
    mesh.handled.clear();
    mesh.work_on({&all});
    CHECK(sorted(mesh.handled) == Texts{"a1", "a3", "b2"});
}

TEST_CASE("members share the events, and each subject keeps its order", "[node][groups]") {
    Mesh mesh(3);
    Program ann = mesh.join(0);
    Program bob = mesh.join(1);
    std::map<std::string, Texts> expected;
    for (int number = 0; number < 10; ++number) {
        for (const std::string subject : {"a", "b", "c", "d", "e", "f"}) {
            mesh.publish(static_cast<std::size_t>(number) % 3, subject, number);
            expected[subject].push_back(subject + std::to_string(number));
        }
    }
    mesh.work_on({&ann, &bob}, 2s);
    CHECK(mesh.handled.size() == 60);
    for (const std::size_t index : {0U, 2U}) {
        std::map<std::string, Texts> outputs;
        for (const std::string& name : mesh.outputs(index)) {
            outputs[name.substr(0, 1)].push_back(name);
        }
        CHECK(outputs == expected);
    }
    CHECK(mesh.info(2).lag == 0);
}

TEST_CASE("what a program had in hand when it ended is handled by the next", "[node][groups]") {
    Mesh mesh(3);
    Program ann = mesh.join(0);
    mesh.publish(2, "a", 1);
    mesh.publish(2, "a", 2);
    const GroupWork lost = mesh.next(ann);
    Program bob = mesh.join(1);
    mesh.end_call(0, ann.call);
    const GroupWork again = mesh.next(bob);
    CHECK(Mesh::name_of(again.events[0]) == "a1");
    CHECK(again.attempt > 1);
    CHECK_FALSE(mesh.finish(ann, lost, 100));
    CHECK(mesh.finish(bob, again, 1));
    mesh.work_on({&bob});
    CHECK(mesh.outputs(2) == Texts{"a1", "a2"});
    const GroupInfo info = mesh.info(2);
    CHECK(info.repeated == 1);
    CHECK(info.members == 1);
}

TEST_CASE("a killed node's events are handled elsewhere, and come out once", "[node][groups]") {
    Mesh mesh(3);
    Program ann = mesh.join(2);
    Program bob = mesh.join(1);
    for (int number = 0; number < 8; ++number) {
        for (const std::string subject : {"a", "b", "c", "d"}) mesh.publish(0, subject, number);
    }
    mesh.work_on({&ann, &bob}, 5ms);
    mesh.kill(2);
    mesh.work_on({&bob}, 12s);
    const Texts outputs = mesh.outputs(0);
    CHECK(outputs.size() == 32);
    CHECK(std::set<std::string>(outputs.begin(), outputs.end()).size() == 32);
    mesh.start(2);
    REQUIRE(mesh.run_until([&] { return mesh.node(2).ready(); }));
    mesh.run(6s);
    CHECK(sorted(mesh.outputs(2)) == sorted(outputs));
}

TEST_CASE("what a killed node's program had in hand counts as repeated", "[node][groups]") {
    Mesh mesh(3);
    GroupOptions options;
    options.batch = 10;
    options.since_ms = 0;
    for (int number = 0; number < 10; ++number) mesh.publish(0, "a", number);
    Program ann = mesh.join(2, options);
    REQUIRE(mesh.next(ann).events.size() == 10);
    mesh.kill(2);
    Program bob = mesh.join(1, options);
    mesh.work_on({&bob}, 12s);
    CHECK(mesh.handled.size() == 10);
    CHECK(mesh.info(0).repeated == 10);
}

TEST_CASE("what is committed comes out once, even if its node does not hear of it",
          "[node][groups]") {
    const int heard = GENERATE(1, 2, 3, 4, 5, 6);  // milliseconds
    Mesh mesh(3);
    Program ann = mesh.join(0);
    mesh.publish(1, "a", 1);
    WorkReport done{.id = mesh.next(ann).id};
    done.output = 1;
    mesh.call(0, GroupReportAsk{done});
    mesh.run(heard * 1ms);
    mesh.deaf = {0};
    mesh.run(7s);
    mesh.deaf.clear();
    mesh.work_on({&ann}, 8s);
    CHECK(mesh.outputs(2) == Texts{"a1"});
}

TEST_CASE("retry holds up its own subject alone", "[node][groups]") {
    Mesh mesh(1);
    Program ann = mesh.join(0);
    mesh.publish(0, "slow", 1);
    mesh.publish(0, "slow", 2);
    const GroupWork first = mesh.next(ann);
    CHECK(mesh.report(
        0, {.id = first.id, .end = WorkEnd::retry, .output = {}, .reason = {}, .after = 2s}));
    mesh.publish(0, "quick", 1);
    mesh.work_on({&ann}, 1s);
    CHECK(mesh.handled == Texts{"quick1"});
    const GroupWork again = mesh.next(ann);
    CHECK(Mesh::name_of(again.events[0]) == "slow1");
    CHECK(again.attempt == 2);
    mesh.finish(ann, again);
    CHECK(Mesh::name_of(mesh.next(ann).events[0]) == "slow2");
}

TEST_CASE("a handler that is too slow loses its event", "[node][groups]") {
    Mesh mesh(1);
    GroupOptions options;
    options.limit = 1s;
    Program ann = mesh.join(0, options);
    mesh.publish(0, "a", 1);
    const GroupWork first = mesh.next(ann);
    const GroupWork again = mesh.next(ann);
    CHECK(again.attempt == 2);
    CHECK_FALSE(mesh.finish(ann, first, 1));
    CHECK(mesh.finish(ann, again, 2));
    mesh.run(100ms);
    CHECK(mesh.outputs(0) == Texts{"a2"});
    CHECK(mesh.info(0).repeated == 1);
}

TEST_CASE("rejected events are counted, hold nobody up, and can be tried again", "[node][groups]") {
    Mesh mesh(2);
    Program ann = mesh.join(0);
    for (int number = 0; number < 6; ++number) mesh.publish(1, "a", number);
    for (int number = 0; number < 6; ++number) {
        const GroupWork work = mesh.next(ann);
        const bool is_bad = number % 3 == 0;
        if (!is_bad) mesh.finish(ann, work, number);
        if (is_bad)
            mesh.report(0, {.id = work.id,
                            .end = WorkEnd::reject,
                            .output = {},
                            .reason = "bad",
                            .after = {}});
    }
    mesh.run(200ms);
    CHECK(mesh.info(1).dead == 2);
    CHECK(mesh.info(1).lag == 0);
    const auto changed = mesh.ask<GroupChanged>(1, GroupRequeueAsk{"team"});
    REQUIRE(changed);
    CHECK(changed->events == 2);
    mesh.work_on({&ann});
    CHECK(sorted(mesh.handled) == Texts{"a0", "a3"});
    CHECK(mesh.info(1).dead == 0);
    CHECK(sorted(mesh.outputs(1)) == Texts{"a0", "a1", "a2", "a3", "a4", "a5"});
}

TEST_CASE("after a reset everything is handled once more, with new outputs", "[node][groups]") {
    Mesh mesh(2);
    Program ann = mesh.join(0);
    for (int number = 0; number < 5; ++number) mesh.publish(1, "a", number);
    mesh.work_on({&ann});
    REQUIRE(mesh.handled.size() == 5);
    REQUIRE(mesh.ask<GroupChanged>(1, GroupResetAsk{"team", 0}));
    mesh.work_on({&ann});
    CHECK(mesh.handled == Texts{"a0", "a1", "a2", "a3", "a4", "a0", "a1", "a2", "a3", "a4"});
    const auto page =
        mesh.ask<EventPage>(1, EventsAsk{{.type = "cooked", .after = {}, .since_ms = 0}});
    REQUIRE(page);
    std::set<std::string> ids;
    for (const CloudEvent& event : page->events) ids.insert(event.id);
    CHECK(ids.size() == 10);
    const auto missing = mesh.ask<GroupChanged>(1, GroupResetAsk{"nobody", 0});
    REQUIRE_FALSE(missing);
    CHECK(missing.error().name == "group_missing");
}

TEST_CASE("an event at which programs die again and again becomes a dead letter",
          "[node][groups]") {
    Mesh mesh(1);
    mesh.publish(0, "other", 0);
    Program ann = mesh.join(0);
    mesh.publish(0, "a", 1);
    for (int death = 0; death < 3; ++death) {
        CHECK(Mesh::name_of(mesh.next(ann).events[0]) == "a1");
        mesh.end_call(0, ann.call);
        mesh.run(100ms);
        ann = mesh.join(0);
    }
    mesh.publish(0, "a", 2);
    mesh.work_on({&ann});
    CHECK(mesh.handled == Texts{"a2"});
    CHECK(mesh.info(0).dead == 1);
}

TEST_CASE("batches are no larger than asked for and leave nothing out", "[node][groups]") {
    Mesh mesh(2);
    GroupOptions options;
    options.batch = 4;
    Program ann = mesh.join(0, options);
    for (int number = 0; number < 30; ++number) mesh.publish(1, "a", number);
    std::size_t events = 0;
    std::size_t largest = 0;
    while (events < 30) {
        const GroupWork work = mesh.next(ann);
        events += work.events.size();
        largest = std::max(largest, work.events.size());
        mesh.finish(ann, work, 1);
    }
    CHECK(events == 30);
    CHECK(largest == 4);
}

TEST_CASE("a group handles one type, and its records are in nobody's way", "[node][groups]") {
    Mesh mesh(1);
    const Program ann = mesh.join(0);
    GroupOptions other{.group = "team", .type = "else"};
    const auto refused = mesh.answer<GroupWork>(mesh.call(0, GroupServeAsk{other}));
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "group_differs");
    other.group = "a/b";
    const auto malformed = mesh.answer<GroupWork>(mesh.call(0, GroupServeAsk{other}));
    REQUIRE_FALSE(malformed);
    CHECK(malformed.error().name == "group_malformed");
    const auto keys = mesh.ask<EntryPage>(0, ListAsk{"", ""});
    REQUIRE(keys);
    CHECK(keys->entries.empty());
}

TEST_CASE("a backlog beyond the room of a slot is handled though nothing new comes",
          "[node][groups]") {
    Mesh mesh(1);
    constexpr std::size_t at_once = 256;
    constexpr std::size_t events = SlotQueue::room + at_once;
    const WriteAsk many{std::vector(at_once, WriteStep::publish({.type = "raw"}))};
    for (std::size_t sent = 0; sent < events; sent += at_once) REQUIRE(mesh.ask<Written>(0, many));
    Program ann = mesh.join(0, {.group = "team", .type = "raw", .batch = at_once, .since_ms = 0});
    for (std::size_t handled = 0; handled < events;) {
        const GroupWork work = mesh.next(ann);
        handled += work.events.size();
        mesh.finish(ann, work);
    }
}

}  // namespace
}  // namespace starling::node::groups_test
