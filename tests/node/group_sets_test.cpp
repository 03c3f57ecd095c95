// Keys that handlers set count with the checkpoint: once, and in the order of their subject.
#include "node/services/groups/group_records.hpp"
#include "tests/node/group_mesh.hpp"
#include <starling/mail.hpp>

namespace starling::node::group_sets_test {
namespace {

using namespace std::chrono_literals;
using group_mesh::Mesh;
using group_mesh::Program;
using Map = Value::Map;

struct Counting : Mesh {
    Counting() : Mesh(3) {}

    Entry entry(std::size_t node) {
        const auto entries = ask<EntryPage>(node, GetAsk{"count/a", {}}).value().entries;
        return entries.empty() ? Entry{} : entries.front();
    }

    std::size_t count(std::size_t node) {
        const Value value = entry(node).value();
        return value.is_null() ? 0 : static_cast<std::size_t>(*value.as<std::int64_t>());
    }

    void count_up(const Program& program, const GroupWork& work) {
        const Map set{{"count/a", count(program.node) + 1}};
        call(program.node, GroupReportAsk{{.id = work.id, .output = 1, .set = set}});
    }

    void count_on(Program& program, Duration time) {
        for (const BootTime end = now().boot_time + time; now().boot_time < end; run(1ms)) {
            hear(program);
            for (const GroupWork& work : std::exchange(program.works, {})) count_up(program, work);
        }
    }
};

TEST_CASE("a handler reads what the one before it set", "[node][groups]") {
    Counting mesh;
    Program ann = mesh.join(0, {.group = "team", .type = "raw", .agent = "ann"});
    for (int number = 0; number < 10; ++number) mesh.publish(1, "a", number);
    mesh.count_on(ann, 500ms);
    CHECK(mesh.count(2) == 10);
    CHECK(mesh.entry(2).agent == "ann");
    REQUIRE(mesh.ask<Written>(0, WriteAsk{{WriteStep::set("count/a", 0)}}));
    mesh.end_call(0, ann.call);
    mesh.run(500ms);
    CHECK(mesh.count(2) == 0);
}

TEST_CASE("a late event does not overtake the handler of its subject", "[node][groups]") {
    const bool is_taken_over = GENERATE(false, true);
    Counting mesh;
    const GroupOptions options =
        GENERATE(GroupOptions{.group = "team", .type = "raw", .slots = 4}, mailbox("ann"));
    const auto publish = [&](std::size_t node, int number) {
        const Publication event{.type = options.type, .data = number, .subject = "a"};
        WriteAsk ask{{WriteStep::publish(event)}};
        ask.options.agent = event.subject;  // the sender, if it is a message
        mesh.call(node, ask);
    };
    Program ann = mesh.join(0, options);
    mesh.starved = {0};
    publish(1, 1);
    mesh.run(10ms);
    publish(0, 2);
    const GroupWork first = mesh.next(ann);
    REQUIRE(first.events.front().data == Value(2));
    mesh.starved.clear();
    REQUIRE(mesh.run_until([&] { return mesh.outputs(0, options.type).size() == 2; }));
    mesh.run(100ms);
    mesh.hear(ann);
    CHECK(ann.works.empty());
    mesh.count_up(ann, first);
    if (is_taken_over) {
        mesh.end_call(0, ann.call);
        ann = mesh.join(2, options);
    }
    mesh.count_on(ann, 2s);
    CHECK(mesh.count(1) == 2);
}

TEST_CASE("keys are set once, wherever their commit breaks off", "[node][groups]") {
    const int after = GENERATE(0, 1, 2, 3, 4, 5);  // milliseconds
    const bool is_killed = GENERATE(true, false);
    Counting mesh;
    Program ann = mesh.join(0);
    for (int number = 0; number < 3; ++number) mesh.publish(1, "a", number);
    mesh.count_up(ann, mesh.next(ann));
    if (!is_killed) mesh.starved = {1, 2};
    mesh.run(after * 1ms);
    is_killed ? mesh.kill(0) : mesh.end_call(0, ann.call);
    mesh.run(3s);
    CHECK(mesh.count(2) == mesh.outputs(2).size());
    mesh.starved.clear();
    Program bob = mesh.join(1);
    mesh.count_on(bob, 6s);
    if (is_killed) mesh.start(0);
    mesh.run(2s);
    for (const std::size_t node : {0U, 1U, 2U}) {
        CHECK(mesh.count(node) == 3);
        CHECK_FALSE(mesh.entry(node).conflicted);
    }
}

TEST_CASE("a voter that lacks the keys of a commit shows no later one", "[node][groups]") {
    Counting mesh;
    Program ann = mesh.join(0);
    mesh.publish(1, "a", 1);
    mesh.publish(1, "a", 2);
    mesh.run(10ms);
    mesh.starved = {2};
    mesh.count_up(ann, mesh.next(ann));
    mesh.finish(ann, mesh.next(ann), 2);
    mesh.run(2s);
    CHECK(mesh.count(2) == 0);
    CHECK(mesh.info(2).lag == 2);
    mesh.starved.clear();
    mesh.run(6s);
    CHECK(mesh.count(2) == 1);
    CHECK(mesh.info(2).lag == 0);
}

TEST_CASE("after a reset, a partition waits a minute for the keys of earlier commits",
          "[node][groups]") {
    const bool keys_arrive = GENERATE(true, false);
    Counting mesh;
    Program ann = mesh.join(0);
    mesh.publish(1, "a", 1);
    mesh.publish(1, "a", 2);
    mesh.run(10ms);
    mesh.starved = {2};
    mesh.count_up(ann, mesh.next(ann));
    mesh.finish(ann, mesh.next(ann), 2);
    mesh.run(1s);
    mesh.end_call(0, ann.call);
    mesh.run(1s);
    mesh.call(2, GroupResetAsk{"team", 0});
    Program bob = mesh.join(2);
    mesh.count_on(bob, 5s);
    CHECK(mesh.count(2) == 0);
    if (keys_arrive) mesh.starved.clear();
    mesh.count_on(bob, keys_arrive ? 10s : 60s);
    CHECK(mesh.count(2) == (keys_arrive ? 3 : 2));
}

TEST_CASE("a key that the rules refuse makes a dead letter, and nothing else", "[node][groups]") {
    Counting mesh;
    mesh.apply(
        {{"records", Map{{"plan/", Map{{"strict", true}}}, {"own/", Map{{"owners", "eva"}}}}}});
    REQUIRE(mesh.ask<Written>(0, WriteAsk{{WriteStep::add("hits", 1)}}));
    Program ann = mesh.join(0);
    const Map errors{{"plan/a", "strict_key"},
                     {"own/a", "not_owner"},
                     {"hits", "type_mismatch"},
                     {"a//b", "key_invalid"}};
    for (const auto& each : errors) {
        mesh.publish(1, "a", 1);
        const Map set{{"count/a", 1}, {each.first, 1}};
        const GroupReportAsk report{{.id = mesh.next(ann).id, .output = 1, .set = set}};
        CHECK(Value(mesh.ask<WorkReported>(0, report).error().name) == each.second);
    }
    mesh.run(100ms);
    CHECK(mesh.info(2).dead == errors.size());
    CHECK(mesh.count(2) == 0);
    CHECK(mesh.outputs(2).empty());
}

TEST_CASE("many outputs with long names fit into their commits", "[node][groups]") {
    Mesh mesh(3);
    const std::string name(250, 'x');
    Program ann =
        mesh.join(0, {.group = "team", .type = "raw", .agent = name, .out = name, .slots = 256});
    for (int number = 0, published = 0; published < 200; ++number) {
        const std::string subject = std::to_string(number);
        if (slot_of(Map{{"subject", subject}}) == 0) mesh.publish(0, subject, ++published);
    }
    mesh.run(100ms);
    mesh.hear(ann);
    REQUIRE(ann.works.size() == 200);
    for (const GroupWork& work : ann.works)
        mesh.call(0, GroupReportAsk{{.id = work.id, .output = 1}});
    mesh.run(1s);
    CHECK(mesh.outputs(1, name).size() == 200);
}

TEST_CASE("the record of a slot of protocol 4 is read", "[node][groups]") {
    SlotRecord old;
    old.repeated = 7;
    Bytes bytes;
    Writer out(bytes);
    write_fields(out, old.reset, old.owner, old.deaths, old.repeated, old.checkpoint, old.dead,
                 old.last_ms, old.first_output, old.outputs);
    CHECK(record_in<SlotRecord>(Value(bytes)).value().repeated == 7);
}

}  // namespace
}  // namespace starling::node::group_sets_test
