// Keys that handlers set count with the checkpoint: once, and in the order of their subject.
#include "node/services/groups/records/group_records.hpp"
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
    CHECK(mesh.entry(2).value() == Value(0));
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

// Every node writes the first commit itself, because no batch arrives.
struct Duplicating : Counting {
    explicit Duplicating(bool by_snapshot) {
        for (std::size_t index = 0; by_snapshot && index < 3; ++index) {
            history_bytes = 16 * 1024;
            kill(index);
            start(index);
            REQUIRE(is_ready_soon(index));
        }
        ann = join(0);
        publish(1, "a", 1);
        const GroupWork work = next(ann);
        run(1s);
        starved = {0, 1, 2};
        count_up(ann, work);
        run(2s);
        for (const std::size_t index : {0U, 1U, 2U}) REQUIRE(count(index) == 1);
        lost = {Kind::log_gone};
        for (int number = 0; by_snapshot && number < 100; ++number) {
            write(2, WriteStep::set("filler", std::string(200, 'x')));
        }
    }

    void write(std::size_t index, const WriteStep& step) {
        REQUIRE(ask<Written>(index, WriteAsk{{step}}));
    }

    void heal() {
        starved.clear();
        lost.clear();
        run(8s);
    }

    Program ann;
};

TEST_CASE("a late duplicate of a commit undoes no deletion and no later write", "[node][groups]") {
    const bool by_snapshot = GENERATE(false, true);
    const bool deletes = GENERATE(true, false);
    CAPTURE(by_snapshot, deletes);
    Duplicating mesh(by_snapshot);
    mesh.write(1, deletes ? WriteStep::del("count/a") : WriteStep::set("count/a", 7));
    const CallId watch = mesh.call(1, WatchAsk{"count/", true});
    mesh.run(10ms);
    const std::size_t changes = mesh.answers(watch).size();
    mesh.heal();
    CHECK(mesh.answers(watch).size() == changes);
    CHECK((mesh.traced(Event::snapshot_came) > 0) == by_snapshot);
    for (const std::size_t node : {0U, 1U, 2U}) {
        CHECK(mesh.count(node) == (deletes ? 0 : 7));
        CHECK_FALSE(mesh.entry(node).conflicted);
    }
    mesh.publish(1, "a", 2);
    mesh.count_on(mesh.ann, 2s);
    CHECK(mesh.count(1) == (deletes ? 1 : 8));
}

TEST_CASE("a deletion also ends the duplicates that its node never receives", "[node][groups]") {
    Duplicating mesh(false);
    mesh.write(1, WriteStep::del("count/a"));
    mesh.starved = {1};
    mesh.run(8s);
    CHECK(mesh.count(0) == 0);
    CHECK(mesh.count(2) == 0);
}

TEST_CASE("duplicates of a commit do not remove each other", "[node][groups]") {
    Duplicating mesh(GENERATE(false, true));
    mesh.heal();
    for (const std::size_t node : {0U, 1U, 2U}) CHECK(mesh.count(node) == 1);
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
    const Map set{{"count/a", 1}, {"once", 1}};
    mesh.call(0, GroupReportAsk{{.id = mesh.next(ann).id, .output = 1, .set = set}});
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
    mesh.starved.clear();
    mesh.run(8s);  // a skipped commit that arrives after all is not a duplicate
    CHECK(mesh.ask<EntryPage>(2, GetAsk{"once", {}}).value().entries.size() == 1);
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
