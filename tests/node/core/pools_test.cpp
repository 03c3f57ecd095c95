// Full pools and a full disk: whoever filled them pays, and the work that empties them goes on.
#include "node/calls/agreement.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/work.hpp"
#include "node/policy/policy.hpp"
#include "quorum/names.hpp"
#include "quorum/room.hpp"
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::pools_test {
namespace {

using namespace std::chrono_literals;
using group_mesh::Mesh;

std::string storage_troubles(Mesh& mesh) {
    std::string text;
    const Diagnosis diagnosis = mesh.ask<Diagnosis>(0, DiagnoseAsk{}).value();
    for (const Finding& each : diagnosis.findings) {
        if (each.check == "storage" && each.severity != Severity::ok)
            text += each.name + ": " + each.message + "\n";
    }
    return text;
}

TEST_CASE("full registers stop no lease, group or policy, and a larger size helps",
          "[node][pools]") {
    Mesh mesh(3);
    mesh.apply({{"storage", Value::Map{{"registers", "64K"}}}});
    mesh.run(100ms);
    const auto store = [&](int number) {
        return mesh.ask<RegisterState>(
            0, RegisterCasAsk{"thread/" + std::to_string(number), Value(std::string(20'000, 'x'))});
    };
    for (int number = 0; number < 4; ++number) REQUIRE(store(number));
    const auto refused = store(4);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "register_table_full");
    CHECK_THAT(storage_troubles(mesh),
               Catch::StartsWith("registers_full") && Catch::Contains("thread/"));

    CHECK(mesh.ask<LeaseAnswer>(1, LeaseAcquireAsk{"order-1", "ann", 5s, 5s}));
    auto program = mesh.join(1);
    mesh.publish(2, "a", 1);
    mesh.work_on({&program});
    CHECK(mesh.outputs(0) == std::vector<std::string>{"a1"});

    mesh.apply({{"storage", Value::Map{{"registers", "1M"}}}});
    mesh.run(100ms);
    CHECK(store(4));
}

TEST_CASE("full registers refuse a larger value by name, and take a smaller one", "[node][pools]") {
    Mesh mesh(4);
    mesh.apply({{"storage", Value::Map{{"registers", "64K"}}},
                {"records", Value::Map{{"s/", Value::Map{{"strict", true}}}}}});
    mesh.run(100ms);
    const std::size_t writer = GENERATE(0U, 3U);
    const auto set = [&](int number, std::size_t bytes) {
        const WriteStep step =
            WriteStep::set("s/" + std::to_string(number), std::string(bytes, 'x'));
        return mesh.ask<Written>(writer, WriteAsk{{step}});
    };
    for (int number = 0; number < 5; ++number) REQUIRE(set(number, 15'000));
    const auto grown = set(0, 16'000);
    REQUIRE_FALSE(grown);
    CHECK(grown.error().name == "register_table_full");
    CHECK(grown.error().changed == Changed::no);
    const RegisterCasAsk named{"new", Value(1), {.operation = "mine"}};
    CHECK(mesh.ask<RegisterState>(writer, named).error().name == "register_table_full");
    CHECK(set(0, 10));
    CHECK(set(0, 16'000));
}

TEST_CASE("doctor says when a growing pool will be full", "[node][pools]") {
    Mesh mesh(1);
    mesh.apply({{"storage", Value::Map{{"tasks", 100}}}});
    mesh.skip(1h);
    for (int number = 0; number < 9; ++number)
        REQUIRE(mesh.ask<TaskInfo>(0, TaskOfferAsk{{.skill = "batch"}}));
    std::string text;
    const Diagnosis diagnosis = mesh.ask<Diagnosis>(0, DiagnoseAsk{}).value();
    for (const Finding& each : diagnosis.findings) text += each.message + '\n';
    CHECK_THAT(text, Catch::Contains("batch 9; at its recent growth it is full within 11 h"));
}

TEST_CASE("questions that fill the pool of coordination leave room for leases", "[node][pools]") {
    quorum::Room room(1000);
    room.count(quorum::plain_name("starling/question/1"), 0, 1000);
    CHECK(room.is_full_for(quorum::plain_name("starling/vote/1")));
    CHECK(room.is_full_for(quorum::decision_name("1")));
    CHECK_FALSE(room.is_full_for(quorum::plain_name("thread/1")));
    CHECK_FALSE(room.is_full_for(quorum::plain_name("starling/group/team")));
    CHECK_FALSE(room.is_full_for(quorum::lease_name("1")));
    room.count(quorum::lease_name("1"), 0, 250);
    CHECK(room.is_full_for(quorum::lease_name("2")));
}

TEST_CASE("a full pool of dead letters refuses the skill that fills it", "[node][pools]") {
    Mesh mesh(1);
    mesh.apply({{"storage", Value::Map{{"dead_letters", 5}}}});
    const auto fail = [&](const std::string& skill, const std::string& key) {
        const bool is_taken =
            mesh.ask<TaskInfo>(0, TaskOfferAsk{{.skill = skill, .key = key, .deadline = 20ms}})
                .has_value();
        mesh.run(100ms);
        return is_taken;
    };
    REQUIRE(fail("refund", "refund-1"));
    for (int number = 0; number < 4; ++number) REQUIRE(fail("batch", std::to_string(number)));
    CHECK_FALSE(fail("batch", "refused"));
    CHECK(fail("refund", "refund-2"));
    CHECK_THAT(storage_troubles(mesh),
               Catch::Contains("batch 4, refund 2") && Catch::Contains("dead_letters_full"));
    for (const char* key : {"0", "1"}) REQUIRE(mesh.ask<TaskInfo>(0, DeadLetterDropAsk{key}));
    CHECK(fail("batch", "taken"));
    CHECK(mesh.ask<TaskInfo>(0, DeadLetterShowAsk{"refund-1"}));
}

TEST_CASE("a policy can let a failed batch evict its own dead letters", "[node][pools]") {
    Mesh mesh(1);
    mesh.apply({{"storage", Value::Map{{"dead_letters", 5}, {"when_dead_letters_full", "drop"}}}});
    const auto fail = [&](const std::string& skill, const std::string& key) {
        REQUIRE(
            mesh.ask<TaskInfo>(0, TaskOfferAsk{{.skill = skill, .key = key, .deadline = 20ms}}));
        mesh.run(100ms);
    };
    fail("refund", "refund-1");
    for (int number = 0; number < 10; ++number) fail("batch", std::to_string(number));
    mesh.kill(0);
    mesh.start(0);
    REQUIRE(mesh.is_ready_soon(0));
    fail("batch", "last");
    CHECK_THAT(storage_troubles(mesh),
               Catch::Contains("batch 4, refund 1") && Catch::Contains("dead_letters_lost"));
}

TEST_CASE("a node with a low disk accepts deletions, down to a floor", "[node][pools]") {
    Mesh mesh(1);
    const auto write = [&](WriteStep step) {
        return mesh.ask<Written>(0, WriteAsk{{std::move(step)}});
    };
    REQUIRE(write(WriteStep::set("a", 1)));
    REQUIRE(write(WriteStep::set("b", 1)));
    REQUIRE(mesh.ask<RegisterState>(0, RegisterCasAsk{"r", Value(1)}));
    mesh.set_health(0, {.free_bytes = limits::disk_floor_bytes});
    CHECK_FALSE(write(WriteStep::set("c", 1)));
    CHECK_FALSE(mesh.ask<Written>(0, WriteAsk{{WriteStep::del("a"), WriteStep::set("c", 1)}}));
    CHECK(write(WriteStep::del("a")));
    CHECK(mesh.ask<RegisterState>(0, RegisterCasAsk{"r", std::nullopt}));
    mesh.set_health(0, {.free_bytes = limits::disk_floor_bytes - 1});
    CHECK_FALSE(write(WriteStep::del("b")));
}

TEST_CASE("a node near its memory limit takes only what adds no data", "[node][pools]") {
    Mesh mesh(1);
    const auto write = [&](WriteStep step) {
        return mesh.ask<Written>(0, WriteAsk{{std::move(step)}});
    };
    REQUIRE(write(WriteStep::set("a", 1)));
    const bool is_setting = GENERATE(true, false);
    mesh.apply({{"storage", Value::Map{{"memory", is_setting ? "100M" : "1G"}}}});
    DriverHealth health{.memory_used = 90 << 20, .memory_allowed = is_setting ? 0U : 100U << 20U};
    mesh.set_health(0, health);
    CHECK(write(WriteStep::set("b", 1)).error().name == "memory_low");
    CHECK_FALSE(mesh.ask<TaskInfo>(0, TaskOfferAsk{{.skill = "batch"}}));
    CHECK_FALSE(mesh.ask<RegisterState>(0, RegisterCasAsk{"r", Value(1)}));
    CHECK_THAT(storage_troubles(mesh), Catch::StartsWith("memory_full: memory: 90 MiB of 100 MiB"));
    CHECK(mesh.traced(Event::memory_low) == 1);
    CHECK(write(WriteStep::del("a")));
    CHECK(mesh.ask<LeaseAnswer>(0, LeaseAcquireAsk{"order-1", "ann", 5s, 5s}));
    mesh.publish(0, "a", 1);
    WriteAsk with_id{{WriteStep::publish({"a", 1})}};
    with_id.options.id = "kept for an hour";
    CHECK(mesh.ask<Written>(0, with_id).error().name == "memory_low");
    mesh.apply({{"storage", Value::Map{{"memory", "101M"}}}});
    --health.memory_used;
    mesh.set_health(0, health);
    CHECK(write(WriteStep::set("b", 1)));
}

TEST_CASE("a burst counts against the memory before the next sample shows it", "[node][pools]") {
    Mesh mesh(1);
    mesh.set_health(0, {.memory_used = 89 << 20, .memory_allowed = 100 << 20});
    const Value large(std::string(60'000, 'x'));
    int taken = 0;
    while (taken < 100 && mesh.ask<TaskInfo>(0, TaskOfferAsk{{.skill = "a", .payload = large}}))
        ++taken;
    CHECK(taken > 0);
    CHECK(taken <= (1 << 20) / 60'000);
}

TEST_CASE("a policy accepts the usual spellings of a size", "[node][pools]") {
    const char* size = GENERATE("1G", "1GiB", "512m", "1000000", "1GB", "1Gi", "1.5G", "1 G");
    CHECK(Policy::parse(Value::Map{{"storage", Value::Map{{"events", size}}}}));
}

TEST_CASE("a policy with a wrong size is refused by name", "[node][pools]") {
    Mesh mesh(1);
    const auto [field, value] = GENERATE(table<std::string, Value>({{"events", "1K"},
                                                                    {"events", "2,5G"},
                                                                    {"events", 4096},
                                                                    {"registers", "2T"},
                                                                    {"dead_letters", 0},
                                                                    {"dead_letters", "1M"},
                                                                    {"tasks", 9},
                                                                    {"tasks", 1'000'001},
                                                                    {"finished_tasks", 99},
                                                                    {"memory", "1M"},
                                                                    {"event", "1G"}}));
    const Value policy = Value::Map{{"storage", Value::Map{{field, value}}}};
    const auto applied = mesh.ask<Written>(0, WriteAsk{{policy_replacement(policy)}});
    REQUIRE_FALSE(applied);
    CHECK_THAT(applied.error().message, Catch::StartsWith("storage." + field + ": "));
}

}  // namespace
}  // namespace starling::node::pools_test
