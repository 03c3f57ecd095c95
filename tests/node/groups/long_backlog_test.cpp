// Lags and dead letters of groups, in a log that is too long to read for each call.
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

#include <cstdint>
#include <string>

namespace starling::node::long_backlog_test {
namespace {

using namespace std::chrono_literals;
using group_mesh::Program;

constexpr std::uint64_t range = 4096;  // of one summary

struct LongLog : group_mesh::Mesh {
    LongLog() : Mesh(1) {
        apply({{"storage", Value::Map{{"events", "256M"}}}});
        end_call(0, join(0).call);
    }

    // A third of the events have no subject.
    void publish_many(std::uint64_t count, std::uint64_t types = 1) {
        for (std::uint64_t sent = 0; sent < count;) {
            WriteAsk many;
            for (; many.steps.size() < 256; ++sent) {
                many.steps.push_back(WriteStep::publish(
                    {.type = types == 1 ? "raw" : "raw." + std::to_string(sent % types),
                     .subject = std::string(sent % 3, 's')}));
            }
            REQUIRE(ask<Written>(0, many));
        }
        run(1s);
    }

    void expect_lag(std::uint64_t lag, std::uint64_t ranges_read, const char* group = "team") {
        const std::size_t before = fetched;
        CHECK(info(0, group).lag == lag);
        CHECK(fetched - before < ranges_read * range);
    }
};

TEST_CASE("the lag of an absent consumer is known without reading its backlog", "[node][groups]") {
    LongLog mesh;
    mesh.publish_many(3 * range);
    mesh.expect_lag(3 * range, 1);
    mesh.kill(0);
    mesh.start(0);
    mesh.run(10s);
    mesh.expect_lag(3 * range, 1);
    CHECK(mesh.info(0).oldest >= 11s);

    REQUIRE(mesh.ask<GroupChanged>(0, GroupResetAsk{"team", wall_ms(mesh.now().wall) - 1000}));
    mesh.publish_many(range);
    mesh.expect_lag(range, 2);
}

TEST_CASE("the lag stays exact while the slots of a group catch up unevenly",
          "[node][groups][bulk]") {
    LongLog mesh;
    mesh.publish_many(4 * range);
    GroupOptions options{.group = "late", .type = "raw", .batch = 100, .since_ms = 0};
    options.slots = 2;
    options.ordered = GENERATE(true, false);
    Program ann = mesh.join(0, options);
    const GroupWork slow = mesh.next(ann);
    std::uint64_t lag = 4 * range;
    for (int batch = 0; lag > 2 * range; ++batch) {
        const GroupWork work = mesh.next(ann);
        REQUIRE(mesh.finish(ann, work));
        lag -= work.events.size();
        if (batch % 8 != 0) continue;
        mesh.run(300ms);
        REQUIRE(mesh.info(0, "late").lag == lag);
    }
    REQUIRE(mesh.finish(ann, slow));
    mesh.run(300ms);
    CHECK(mesh.info(0, "late").lag == lag - slow.events.size());
    CHECK(mesh.info(0).lag == 4 * range);
}

TEST_CASE("a group that reads its backlog does not hold up one that keeps up", "[node][groups]") {
    LongLog mesh;
    constexpr std::size_t backlog = 200;
    const auto large = WriteStep::publish({.type = "raw", .data = std::string(50'000, 'x')});
    for (std::size_t i = 0; i < backlog; ++i) REQUIRE(mesh.ask<Written>(0, WriteAsk{{large}}));
    Program prompt = mesh.join(0, {.group = "prompt", .type = "urgent"});
    mesh.run(1s);
    mesh.reads_slowly = true;
    const std::size_t before = mesh.fetched;
    Program late = mesh.join(0);
    mesh.publish(0, "fire", 1, "urgent");
    CHECK(mesh.next(prompt).events.at(0).subject == "fire");
    CHECK(mesh.fetched - before < backlog / 2);
    CHECK(mesh.next(late).events.at(0).type == "raw");
}

TEST_CASE("a dead letter is found without reading the whole log", "[node][groups][bulk]") {
    LongLog mesh;
    mesh.publish(0, "poison", 1);
    mesh.publish_many(3 * range, 2);
    Program ann = mesh.join(0);
    REQUIRE(mesh.report(0, {.id = mesh.next(ann).id, .end = WorkEnd::reject}));
    mesh.run(1s);
    mesh.end_call(0, ann.call);
    mesh.expect_lag(0, 1);
    const std::size_t before = mesh.fetched;
    CHECK(mesh.ask<RejectedPage>(0, DeadEventsAsk{}).value().events.size() == 1);
    CHECK(mesh.fetched - before < 2 * range);
    REQUIRE(mesh.ask<GroupChanged>(0, GroupRequeueAsk{"team"}));
    mesh.run(1s);
    mesh.expect_lag(1, 2);
}

TEST_CASE("the lag is exact for events of many types", "[node][groups][bulk]") {
    LongLog mesh;
    mesh.end_call(0, mesh.join(0, {.group = "all", .type = "raw*"}).call);
    mesh.publish_many(6 * range, 500);  // more than one turn counts
    mesh.expect_lag(6 * range, 1, "all");
    mesh.publish_many(range, 600);  // too many for a summary
    mesh.expect_lag(7 * range, 2, "all");
}

TEST_CASE("events that have left a full log do not count as lag", "[node][groups][bulk]") {
    LongLog mesh;
    mesh.apply({{"storage", Value::Map{{"events", "2M"}}},
                {"events", Value::Map{{"raw", Value::Map{{"when_full", "drop"}}}}}});
    mesh.run(1s);
    mesh.publish_many(8 * range);
    mesh.run(30s);
    const GroupInfo info = mesh.info(0);
    CHECK(info.lost > 0);
    CHECK(info.lag + info.lost == 8 * range);
}

}  // namespace
}  // namespace starling::node::long_backlog_test
