// The policy says how long events stay, which groups are waited for, and when a group is late.
#include "node/policy/policy.hpp"
#include "node/services/groups/records/group_records.hpp"
#include "tests/node/group_mesh.hpp"

namespace starling::node::event_rules_test {
namespace {

using namespace std::chrono_literals;
using group_mesh::Mesh;
using group_mesh::Program;
using Map = Value::Map;

Map about(const std::string& type, Map rules) {
    return {{"events", Map{{type, std::move(rules)}}}};
}

std::uint64_t kept_bytes(Mesh& mesh) {
    const auto gauges = mesh.ask<Metrics>(0, MetricsAsk{}).value().gauges;
    return std::ranges::find(gauges, "events_kept_bytes", &Metric::name)->value;
}

TEST_CASE("events go when the time of their type is over, and free their room", "[node][events]") {
    Mesh mesh(1);
    mesh.apply(about("ra*", {{"keep", "1h"}}));
    mesh.publish(0, "a", 1, "other");
    const std::uint64_t bytes = kept_bytes(mesh);
    mesh.publish(0, "a", 2);
    mesh.skip(59min);
    CHECK(mesh.outputs(0, "*").size() == 2);
    mesh.skip(10min);
    CHECK(mesh.outputs(0, "*") == std::vector<std::string>{"a1"});
    CHECK(kept_bytes(mesh) == bytes);
    mesh.kill(0);
    mesh.start(0);
    mesh.skip(1min);
    CHECK(kept_bytes(mesh) == bytes);
}

TEST_CASE("a type outlives the day of the others, over restarts", "[node][events]") {
    Mesh mesh(1);
    mesh.apply(about("raw", {{"keep", "100d"}}));
    for (int day = 0; day < 70; ++day) {
        mesh.publish(0, "a", day);
        mesh.publish(0, "a", day, "other");
        mesh.skip(30h);
    }
    mesh.kill(0);
    mesh.start(0);
    mesh.skip(1h);
    CHECK(mesh.outputs(0, "other").empty());
    CHECK(mesh.outputs(0, "raw").size() == 70);
    const EventsAsk by_time{{.type = "raw", .since_ms = 0, .by_time = true}};
    CHECK(mesh.ask<EventPage>(0, by_time).value().events.size() == 70);
    mesh.skip(101 * 24h);
    CHECK(kept_bytes(mesh) == 0);
}

TEST_CASE("types without a time of their own have that of the node", "[node][events]") {
    Mesh mesh(1);
    mesh.kill(0);
    mesh.events_age = GENERATE(0h, 100h);  // no limit; a long one
    mesh.start(0);
    mesh.apply(about("raw", {{"keep", "1h"}}));
    mesh.publish(0, "a", 1, "other");
    mesh.skip(40h);
    mesh.skip(40h);
    CHECK(mesh.outputs(0, "other").size() == 1);
}

TEST_CASE("a group that is late keeps its events, and its alarm is on", "[node][events]") {
    Mesh mesh(1);
    mesh.apply(about("raw", {{"keep", "1m"}, {"max_lag", "30s"}}));
    mesh.end_call(0, mesh.join(0).call);
    mesh.publish(0, "a", 1);
    CHECK_FALSE(mesh.info(0).alarm);
    mesh.skip(1h);
    CHECK(mesh.info(0).alarm);
    Program ann = mesh.join(0);
    mesh.work_on({&ann});
    CHECK(mesh.handled.size() == 1);
    CHECK_FALSE(mesh.info(0).alarm);
    mesh.skip(1h);
    CHECK(mesh.outputs(0, "raw").empty());
}

TEST_CASE("a publisher waits for the groups that the policy names", "[node][events]") {
    Mesh mesh(GENERATE(1U, 3U));
    mesh.apply(about("raw", {{"notify", Value::List{"team"}}, {"within", "500ms"}}));
    Program ann = mesh.join(0);
    const WriteAsk publish{{WriteStep::publish({.type = "raw", .data = 1, .subject = "a"})}};
    const CallId first = mesh.call(0, publish);
    mesh.run(200ms);
    CHECK(mesh.answers(first).empty());
    mesh.finish(ann, mesh.next(ann));
    CHECK(mesh.answer<Written>(first));
    const Error late = mesh.ask<Written>(0, publish).error();
    CHECK(late.name == "not_seen");
    CHECK(late.message.ends_with("team"));
    CHECK(late.changed == Changed::yes);
}

TEST_CASE("dead letters are listed in pages, with their reasons", "[node][events]") {
    Mesh mesh(1);
    Program ann = mesh.join(0);
    constexpr std::size_t rejected = 130;
    for (std::size_t number = 0; number < rejected; ++number) {
        const Publication event{.type = "raw", .data = std::string(2000, 'x')};
        REQUIRE(mesh.ask<Written>(0, WriteAsk{{WriteStep::publish(event)}}));
        mesh.report(0, {.id = mesh.next(ann).id, .end = WorkEnd::reject, .reason = "no"});
    }
    mesh.run(100ms);
    CHECK(mesh.info(0).dropped == 0);
    CHECK(mesh.info(0).lag == 0);
    const auto first = mesh.ask<RejectedPage>(0, DeadEventsAsk{}).value();
    const auto second = mesh.ask<RejectedPage>(0, DeadEventsAsk{first.last}).value();
    CHECK(first.more);
    CHECK_FALSE(second.more);
    CHECK(first.events.size() + second.events.size() == rejected);
    CHECK(first.events.front().reason == "no");
    REQUIRE(mesh.ask<GroupChanged>(0, GroupRequeueAsk{"team"}));
    CHECK(mesh.info(0).lag == rejected);
    REQUIRE(mesh.ask<GroupChanged>(0, GroupResetAsk{"team", 0}));
    CHECK(mesh.info(0).lag == rejected);
}

TEST_CASE("a rule of events that makes no sense is refused by name", "[node][policy]") {
    const Map wrong{
        {"keep", "a week"}, {"max_lag", 30}, {"notify", "a/b"}, {"within", "1s"}, {"kept", "1s"}};
    for (const auto& each : wrong) {
        CHECK(Policy::parse(about("raw", {each}))
                  .error()
                  .message.starts_with("events.raw." + each.first));
    }
}

}  // namespace
}  // namespace starling::node::event_rules_test
