// Tasks, events and messages do not overtake the volatile writes of their senders.
#include "node/calls/events.hpp"
#include "tests/node/large_value_mesh.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::volatile_order_test {
namespace {

using namespace std::chrono_literals;
using large_values_test::LargeMesh;
using large_values_test::must;
using large_values_test::refusal;
using Map = Value::Map;

constexpr std::size_t robot = 2;

struct Fleet : LargeMesh {
    explicit Fleet(std::size_t count = 3) : LargeMesh(count) {
        queues_behind_hello = true;
        run(1s);
        apply(Map{{"records", Map{{"map/", Map{{"volatile", true}, {"ttl", "5s"}}}}}});
    }

    void delay_rows(Duration delay) {
        delays = [delay](std::size_t, std::size_t to, Kind kind) {
            return to == robot && kind == Kind::volatile_rows ? delay : Duration{};
        };
    }

    void set_goal(int goal) { must(write(0, WriteStep::set("map/goal", goal))); }

    bool has_event() {
        const EventsAsk all{{.since_ms = 0}};
        return !must(ask<EventPage>(robot, all)).events.empty();
    }

    // Offers a task, and returns whether the robot's worker gets it with the mark `behind`.
    bool is_task_behind() {
        const CallId worker = serve(robot);
        run(100ms);
        call(0, offer_of(1));
        return must(answer<AssignmentNews>(worker)).assignment.behind;
    }
};

TEST_CASE("a task waits for its sender's volatile writes, or is behind", "[volatile_order]") {
    Fleet mesh(GENERATE(3U, 12U));
    const bool arrives = GENERATE(true, false);
    mesh.delay_rows(arrives ? 600ms : 3s);
    mesh.set_goal(1);
    CHECK(mesh.is_task_behind() == !arrives);
    CHECK(mesh.shows(robot, "map/goal", 1) == arrives);
}

TEST_CASE("a task does not wait for volatile writes that have expired", "[volatile_order]") {
    Fleet mesh;
    mesh.lost = {Kind::volatile_rows};
    mesh.set_goal(1);
    mesh.run(6s);
    CHECK_FALSE(mesh.is_task_behind());
}

TEST_CASE("a restarted worker's node learns which volatile writes it has", "[volatile_order]") {
    Fleet mesh;
    mesh.set_goal(1);
    mesh.restart(robot);
    CHECK_FALSE(mesh.is_task_behind());
    CHECK(mesh.shows(robot, "map/goal", 1));
}

TEST_CASE("an event follows its sender's volatile writes", "[volatile_order]") {
    Fleet mesh(GENERATE(3U, 12U));
    mesh.delay_rows(300ms);
    if (GENERATE(false, true)) {  // the robot may then pull the event from another node's log
        mesh.delays = [rows = mesh.delays](std::size_t from, std::size_t to, Kind kind) {
            const bool is_late = from == 0 && to == robot && kind == Kind::batches;
            return is_late ? Duration{3s} : rows(from, to, kind);
        };
    }
    for (int cell = 0; cell < 2000; ++cell)  // more than the frames that may be under way
        mesh.call(0, WriteAsk{{WriteStep::set("map/cell-" + std::to_string(cell), 1)}});
    mesh.set_goal(1);
    mesh.publish(0, "r1", 1);
    for (int looks = 0; !mesh.has_event(); ++looks) {
        REQUIRE(looks < 500);
        mesh.run(10ms);
    }
    CHECK(mesh.shows(robot, "map/goal", 1));
}

TEST_CASE("an event arrives although its sender's volatile writes do not", "[volatile_order]") {
    Fleet mesh;
    mesh.lost = {Kind::volatile_rows};
    mesh.set_goal(1);
    mesh.publish(0, "r1", 1);
    mesh.run(100ms);
    CHECK(mesh.has_event());
}

TEST_CASE("a group's handler cannot set a volatile key", "[volatile_order]") {
    Fleet mesh;
    group_mesh::Program program = mesh.join(0);
    mesh.publish(0, "r1", 1);
    WorkReport report{.id = mesh.next(program).id};
    report.set = Map{{"map/goal", 1}};
    CHECK(refusal(mesh.ask<WorkReported>(0, GroupReportAsk{report})).name == "volatile_key");
}

}  // namespace
}  // namespace starling::node::volatile_order_test
