// Consumer groups when handlers fail, hang or crash, and what operators do about it.
#include "node/services/groups/records/group_records.hpp"
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace starling::node::group_retries_test {
namespace {

using namespace std::chrono_literals;
using group_mesh::Mesh;
using group_mesh::Program;
using Texts = std::vector<std::string>;

Texts names_in(const GroupWork& work) {
    Texts names;
    for (const CloudEvent& event : work.events) names.push_back(Mesh::name_of(event));
    return names;
}

std::vector<RejectedEvent> dead_letters(Mesh& mesh, std::size_t node = 0) {
    mesh.run(50ms);
    std::vector<RejectedEvent> all;
    RejectedPage page;
    do {
        page = mesh.ask<RejectedPage>(node, DeadEventsAsk{page.last}).value();
        all.insert(all.end(), page.events.begin(), page.events.end());
    } while (page.more);
    return all;
}

bool gets_nothing(Mesh& mesh, Program& program, Duration time) {
    mesh.run(time);
    mesh.hear(program);
    return program.works.empty();
}

TEST_CASE("a node does not accept the id of another node's delivery", "[node][groups]") {
    Mesh mesh(1);
    Program ann = mesh.join(0, {.max_attempts = 3});
    mesh.publish(0, "a", 1);
    const std::string id = mesh.next(ann).id;
    CHECK_FALSE(mesh.report(0, {.id = "00000000" + id.substr(8), .end = WorkEnd::done}));
    CHECK(mesh.report(0, {.id = id, .end = WorkEnd::done}));
}

TEST_CASE("failures back off and end in a dead letter, and retries cost no attempt",
          "[node][groups]") {
    Mesh mesh(1);
    Program ann = mesh.join(0, {.max_attempts = 3, .backoff = 100ms});
    mesh.publish(0, "a", 1);
    for (const WorkEnd end : {WorkEnd::retry, WorkEnd::released, WorkEnd::retry, WorkEnd::retry}) {
        CHECK(mesh.report(0, {.id = mesh.next(ann).id, .end = end}));
    }
    for (std::uint32_t failures = 0; failures < 3; ++failures) {
        const GroupWork work = mesh.next(ann);
        CHECK(work.failures == failures);
        CHECK(work.attempt == 5 + failures);
        CHECK(mesh.report(0, {.id = work.id, .end = WorkEnd::failed, .reason = "no disk"}));
        CHECK(gets_nothing(mesh, ann, 95ms * (1U << failures)));
    }
    CHECK(dead_letters(mesh).at(0).reason == "no disk");
}

TEST_CASE("the count of failures moves with the partition", "[node][groups]") {
    Mesh mesh(2);
    Program ann = mesh.join(0, {.backoff = 1s});
    mesh.publish(0, "a", 1);
    mesh.report(0, {.id = mesh.next(ann).id, .end = WorkEnd::failed});
    mesh.end_call(0, ann.call);
    Program bob = mesh.join(1);
    CHECK(mesh.next(bob).failures == 1);
}

TEST_CASE("a batch that fails is split until the guilty event is alone", "[node][groups]") {
    const WorkEnd end = GENERATE(WorkEnd::failed, WorkEnd::reject);
    Mesh mesh(1);
    for (int number = 0; number < 20; ++number) mesh.publish(0, "a", number);
    Program ann = mesh.join(0, {.batch = 20, .since_ms = 0, .max_attempts = 1});
    Texts good;
    std::size_t deliveries = 0;
    for (; good.size() < 19; ++deliveries) {
        const GroupWork work = mesh.next(ann);
        const Texts names = names_in(work);
        const bool is_bad = std::ranges::count(names, "a7") > 0;
        if (!is_bad) good.insert(good.end(), names.begin(), names.end());
        mesh.report(0, {.id = work.id, .end = is_bad ? end : WorkEnd::done});
    }
    CHECK(deliveries <= 12);
    CHECK(good.at(7) == "a8");
    const auto dead = dead_letters(mesh);
    REQUIRE(dead.size() == 1);
    CHECK(Mesh::name_of(dead[0].event) == "a7");
}

TEST_CASE("a batch that asks for a retry is redelivered by subject", "[node][groups]") {
    Mesh mesh(1);
    for (int number = 0; number < 40; ++number) mesh.publish(0, "s" + std::to_string(number), 1);
    Program ann = mesh.join(0, {.batch = 40, .slots = 1, .since_ms = 0});
    std::size_t done = 0;
    for (int deliveries = 0; done < 20 && deliveries < 100; ++deliveries) {
        const GroupWork work = mesh.next(ann);
        const bool is_blocked = std::ranges::any_of(
            work.events, [](const CloudEvent& event) { return event.subject.back() % 2 == 0; });
        if (!is_blocked) done += work.events.size();
        mesh.report(
            0, {.id = work.id, .end = is_blocked ? WorkEnd::retry : WorkEnd::done, .after = 200ms});
    }
    CHECK(done == 20);
}

TEST_CASE("a handler that times out gets a stop notice, and its subject waits until it ends",
          "[node][groups]") {
    Mesh mesh(1);
    Program ann = mesh.join(0, {.limit = 100ms, .max_attempts = 2, .backoff = 0s, .grace = 300ms});
    mesh.publish(0, "a", 1);
    mesh.publish(0, "a", 2);
    for (const Duration stops_after : {Duration(200ms), Duration(600ms)}) {
        const GroupWork work = mesh.next(ann);
        CHECK(names_in(work) == Texts{"a1"});
        CHECK(gets_nothing(mesh, ann, stops_after));
        CHECK(ann.stopped.back() == work.id);
        CHECK_FALSE(mesh.finish(ann, work));
    }
    CHECK(names_in(mesh.next(ann)) == Texts{"a2"});
    CHECK(dead_letters(mesh).size() == 1);
}

TEST_CASE("a handler's timeout starts when its delivery no longer waits for the disk",
          "[node][groups]") {
    Mesh mesh(1);
    Program ann = mesh.join(0, {.limit = 400ms, .max_attempts = 1});
    mesh.set_health(0, {.oldest_batch = 1h});
    mesh.publish(0, "a", 1);
    const GroupWork work = mesh.next(ann);
    CHECK(gets_nothing(mesh, ann, 2s));
    mesh.set_health(0, {});
    CHECK(gets_nothing(mesh, ann, 390ms));
    CHECK(ann.stopped.empty());
    CHECK(gets_nothing(mesh, ann, 70ms));
    CHECK(ann.stopped == Texts{work.id});
}

TEST_CASE("another consumer gets the event of a handler that does not stop", "[node][groups]") {
    Mesh mesh(2);
    const GroupOptions options{.limit = 100ms, .grace = 100ms};
    Program ann = mesh.join(0, options);
    Program bob = mesh.join(1, options);
    mesh.publish(0, "a", 1);
    const bool is_bobs = gets_nothing(mesh, ann, 50ms);
    Program& stuck = is_bobs ? bob : ann;
    CHECK(mesh.next(stuck).attempt == 1);
    const GroupWork again = mesh.next(is_bobs ? ann : bob);
    CHECK(again.failures == 1);
    CHECK(gets_nothing(mesh, stuck, 10ms));
}

TEST_CASE("only the event that crashes its consumer when it is alone is dead-lettered",
          "[node][groups]") {
    const bool node_dies = GENERATE(false, true);
    const std::uint32_t batch = GENERATE(1U, 4U);
    Mesh mesh(1);
    for (const std::string subject : {"a", "b", "c", "poison"}) mesh.publish(0, subject, 1);
    mesh.publish(0, "a", 2);
    const GroupOptions options{.batch = batch, .since_ms = 0};
    Program ann = mesh.join(0, options);
    int crashes = 0;
    for (int round = 0; round < 40 && crashes < 8; ++round) {
        if (gets_nothing(mesh, ann, 30ms)) continue;
        const auto has_poison = [](const GroupWork& work) {
            return std::ranges::count(names_in(work), "poison1") > 0;
        };
        if (std::ranges::none_of(ann.works, has_poison)) {
            for (const GroupWork& work : std::exchange(ann.works, {})) mesh.finish(ann, work);
            continue;
        }
        ++crashes;
        node_dies ? mesh.kill(0) : mesh.end_call(0, ann.call);
        if (node_dies) mesh.start(0);
        ann = mesh.join(0, options);
    }
    CHECK(crashes == 3);
    const auto dead = dead_letters(mesh);
    REQUIRE(dead.size() == 1);
    CHECK(dead[0].event.subject == "poison");
    CHECK(mesh.info(0).lag == 0);
}

// The node of the consumer that has the event fails until the other consumer has taken over.
void fail_node_with_event(Mesh& mesh, Program& ann, Program& bob, bool is_killed) {
    mesh.hear(ann);
    mesh.hear(bob);
    if (ann.works.empty() && bob.works.empty()) return;
    Program& holder = ann.works.empty() ? bob : ann;
    const GroupWork work = std::exchange(holder.works, {}).back();
    if (is_killed) {
        mesh.kill(holder.node);
        mesh.run(4s);
        mesh.start(holder.node);
        holder = mesh.join(holder.node);
    } else {
        mesh.deaf = {holder.node};
        mesh.run(4s);
        mesh.deaf.clear();
        mesh.run(3s);
        CHECK_FALSE(mesh.finish(holder, work));
    }
    mesh.run(1s);
}

TEST_CASE("a takeover blames an event only if the process of its node ended", "[node][groups]") {
    const bool is_killed = GENERATE(false, true);
    Mesh mesh(3);
    Program ann = mesh.join(1);
    Program bob = mesh.join(2);
    mesh.publish(0, "a", 1);
    mesh.run(200ms);
    for (int round = 0; round < 5; ++round) fail_node_with_event(mesh, ann, bob, is_killed);
    mesh.work_on({&ann, &bob});
    CHECK(dead_letters(mesh).size() == (is_killed ? 1U : 0U));
    CHECK(mesh.handled.size() == (is_killed ? 0U : 1U));
}

TEST_CASE("a consumer that drains gets nothing new, and its end costs no attempt",
          "[node][groups]") {
    Mesh mesh(1);
    mesh.publish(0, "a", 1);
    for (int deploy = 0; deploy < 5; ++deploy) {
        Program ann = mesh.join(0, {.slots = 16, .since_ms = 0});
        mesh.run(20ms);
        CHECK(mesh.next(ann).failures == 0);
        ann.works.clear();
        REQUIRE(mesh.ask<GroupChanged>(0, GroupDrainAsk{ann.id}));
        mesh.publish(0, "new" + std::to_string(deploy), 1);
        CHECK(gets_nothing(mesh, ann, 20ms));
        mesh.end_call(0, ann.call);
    }
    Program bob = mesh.join(0);
    mesh.work_on({&bob}, 100ms);
    CHECK(mesh.handled.size() == 6);
}

TEST_CASE("a handler that never ends does not freeze its partition when a consumer joins",
          "[node][groups]") {
    Mesh mesh(1);
    Program ann = mesh.join(0, {.slots = 64});
    for (int number = 0; number < 32; ++number) mesh.publish(0, "h" + std::to_string(number), 1);
    mesh.run(20ms);
    mesh.hear(ann);
    REQUIRE(std::exchange(ann.works, {}).size() == 32);
    Program bob = mesh.join(0);
    for (int number = 0; number < 32; ++number) mesh.publish(0, "q" + std::to_string(number), 1);
    mesh.work_on({&ann, &bob}, 1200ms);
    CHECK(mesh.handled.size() == 32);
}

TEST_CASE("no dead letter is forgotten, and each can be requeued or dropped", "[node][groups]") {
    constexpr std::size_t count = 512;
    const std::string reason(128, 'r');  // so that they fill more than one page
    Mesh mesh(1);
    Program ann = mesh.join(0);
    for (std::int64_t sent = 0; sent < std::int64_t{count};) {
        WriteAsk many;
        while (many.steps.size() < 256) many.steps.push_back(WriteStep::publish({"raw", sent++}));
        REQUIRE(mesh.ask<Written>(0, many));
    }
    for (std::size_t i = 0; i < count; ++i) {
        mesh.report(0, {.id = mesh.next(ann).id, .end = WorkEnd::reject, .reason = reason});
    }
    const auto dead = dead_letters(mesh);
    REQUIRE(dead.size() == count);
    CHECK(dead.front().reason == reason);
    const auto change = [&](std::size_t index, bool requeue) {
        return mesh.ask<GroupChanged>(0, DeadEventAsk{"team", dead[index].event.place, requeue});
    };
    CHECK(change(3, true).value().events == 1);
    CHECK(change(4, false).value().events == 1);
    CHECK(change(4, true).error().name == "event_gone");
    mesh.work_on({&ann}, 50ms);
    CHECK(mesh.handled == Texts{"3"});
    CHECK(mesh.ask<GroupChanged>(0, GroupRequeueAsk{"team"}).value().events == count - 2);
    CHECK(mesh.info(0).dead == 0);
    for (std::size_t i = 0; i < count; ++i) {
        if (i == 3 || i == 4) continue;
        const GroupWork work = mesh.next(ann);
        REQUIRE(names_in(work) == Texts{std::to_string(i)});
        mesh.finish(ann, work);
    }
    mesh.run(300ms);
    CHECK(mesh.info(0).lag == 0);
    const auto keys = mesh.ask<EntryPage>(0, ListAsk{"starling/group/", ""}).value();
    CHECK(keys.entries.size() == 2);  // the group and one slot: no page is left
}

TEST_CASE("an unordered group spreads events without a subject", "[node][groups]") {
    Mesh mesh(2);
    const bool ordered = GENERATE(false, true);
    Program ann = mesh.join(0, {.ordered = ordered});
    Program bob = mesh.join(1, {.ordered = ordered});
    for (int number = 0; number < 40; ++number) mesh.publish(0, "", number);
    const bool both = !gets_nothing(mesh, ann, 50ms) && !gets_nothing(mesh, bob, 0ms);
    CHECK(both == !ordered);
    mesh.work_on({&ann, &bob}, 300ms);
    CHECK(mesh.outputs(1).size() == 40);
    CHECK(mesh.info(1).lag == 0);
    const GroupOptions other{.group = "team", .type = "raw", .ordered = !ordered};
    CHECK(mesh.ask<GroupWork>(0, GroupServeAsk{other}).error().name == "group_differs");
}

TEST_CASE("a removed group retains no events, and its name can be used again", "[node][groups]") {
    Mesh mesh(1);
    Program ann = mesh.join(0);
    mesh.publish(0, "a", 1);
    mesh.work_on({&ann}, 50ms);
    CHECK(mesh.ask<GroupChanged>(0, GroupRemoveAsk{"team"}).error().name == "group_in_use");
    mesh.publish(0, "a", 2);
    mesh.report(0, {.id = mesh.next(ann).id, .end = WorkEnd::reject});
    mesh.end_call(0, ann.call);
    mesh.publish(0, "a", 3);
    mesh.apply({{"events", Value::Map{{"raw", Value::Map{{"keep", "1m"}}}}}});
    mesh.skip(1h);
    CHECK(mesh.outputs(0, "raw") == Texts{"a2", "a3"});
    REQUIRE(mesh.ask<GroupChanged>(0, GroupRemoveAsk{"team"}));
    CHECK(mesh.ask<GroupList>(0, GroupsAsk{}).value().groups.empty());
    CHECK(mesh.ask<GroupChanged>(0, GroupRemoveAsk{"team"}).error().name == "group_missing");
    mesh.skip(1h);
    CHECK(mesh.outputs(0, "raw").empty());
    Program bob = mesh.join(0, {.type = "other"});
    mesh.publish(0, "a", 4, "other");
    mesh.work_on({&bob}, 50ms);
    CHECK(mesh.outputs(0) == Texts{"a1", "a4"});
}

TEST_CASE("a group refuses its own output as input, a stray output and a wrong group",
          "[node][groups]") {
    Mesh mesh(1);
    const GroupOptions loop{.group = "loop", .type = "log.*", .out = "log.parsed"};
    CHECK(mesh.ask<GroupWork>(0, GroupServeAsk{loop}).error().name == "group_malformed");
    Program ann{0, mesh.call(0, GroupServeAsk{{.group = "team", .type = "raw", .since_ms = 0}})};
    mesh.publish(0, "a", 1);
    WorkReport report{.id = mesh.next(ann).id, .output = 1, .group = "other"};
    CHECK(mesh.ask<WorkReported>(0, GroupReportAsk{report}).error().name == "group_differs");
    report.group = "team";
    CHECK(mesh.ask<WorkReported>(0, GroupReportAsk{report}).error().changed == Changed::yes);
    mesh.run(20ms);
    CHECK(mesh.info(0).lag == 0);
}

TEST_CASE("a consumer on a node that hears nobody loses its partitions within 3 s",
          "[node][groups]") {
    Mesh mesh(GENERATE(3U, 5U));
    mesh.join(2);
    Program bob = mesh.join(1);
    for (int number = 0; number < 32; ++number) mesh.publish(0, "s" + std::to_string(number), 1);
    mesh.work_on({&bob}, 200ms);
    REQUIRE(mesh.handled.size() < 32);
    mesh.deaf = {2};
    mesh.work_on({&bob}, 3s);
    CHECK(mesh.handled.size() == 32);
}

TEST_CASE("the records of journal format 5 are read", "[node][groups]") {
    const Floor place{7, Boot{3}, 9};
    Bytes bytes;
    Writer out(bytes);
    out.list(9);
    write_field(out, 1U);
    write_fields(out, NodeId(), Boot{3}, 4U, std::string("ann"));
    write_field(out, 0U);
    write_field(out, 0U);
    write_fields(out, 0U, std::vector<Floor>(), std::vector{place}, std::vector<Floor>());
    out.list(1);
    write_fields(out, place, std::string("bad"));
    write_field(out, 0U);
    write_field(out, 1U);
    out.list(0);
    const auto slot = record_in<SlotRecord>(Value(bytes));
    REQUIRE(slot);
    CHECK(slot->owner.agent == "ann");
    CHECK(slot->checkpoint.has(place, 1, 12345));
    CHECK(slot->dead.at(0).why == "bad");

    Bytes older;
    Writer group_out(older);
    write_fields(group_out, std::string("raw"), 2U, Checkpoint(), std::vector<GroupMember>());
    CHECK(record_in<GroupRecord>(Value(older)).value().ordered);
}

}  // namespace
}  // namespace starling::node::group_retries_test
