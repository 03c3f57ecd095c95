// Tasks that are offered without a quorum, and ordinary ones at a node that is cut off.
#include "node/calls/removals.hpp"
#include "node/calls/work.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::local_tasks_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t robot = 3;

TaskOfferAsk local_offer(const std::string& key) {
    return {{.skill = "dock", .payload = 1, .key = key, .attempts = 1, .quorum = false}, false};
}

struct Dock : CallingVillage {
    Dock() : CallingVillage(4) { run(1s); }

    void cut_off() {
        drops = [](std::size_t from, std::size_t to, Kind) {
            return (from == robot) != (to == robot);
        };
        run(20s);
    }

    CallId serve(std::size_t at) { return call(at, TaskServeAsk{{{"dock"}, 1, "worker"}}); }

    Award award(CallId serving, std::size_t number) {
        return answer<AssignmentNews>(serving, number).value().assignment.award;
    }
};

TEST_CASE("a lone node finishes its tasks, and none runs again after the heal", "[node][tasks]") {
    Dock mesh;
    const CallId elsewhere = mesh.serve(0);
    mesh.cut_off();
    const CallId here = mesh.serve(robot);
    std::string last;
    for (std::size_t number = 0; number < 100; ++number) {
        last = mesh.value(robot, local_offer("job-" + std::to_string(number))).id;
        REQUIRE(mesh.value(robot, TaskFinishAsk{mesh.award(here, number), 7}).counts);
    }
    mesh.drops = {};
    mesh.run(1min);
    CHECK(mesh.answers(here).size() == 100);
    CHECK(mesh.answers(elsewhere).empty());
    CHECK(mesh.value(0, TaskShowAsk{last}).state == TaskState::done);
    CHECK(mesh.value(robot, TaskShowAsk{"job-99"}).id == last);
}

TEST_CASE("the deadline of a task without a quorum passes while its node is off", "[node][tasks]") {
    Dock mesh;
    TaskOfferAsk offer = local_offer("job");
    offer.task.deadline = 1min;
    mesh.value(robot, offer);
    mesh.kill(robot);
    const CallId worker = mesh.serve(1);
    mesh.run(2min);
    mesh.start(robot);
    mesh.run(30s);
    CHECK(mesh.answers(worker).empty());
    CHECK(mesh.value(robot, TaskShowAsk{"job"}).state == TaskState::dead);
    LeaveForeverAsk leave;
    leave.timeout = 3s;
    CHECK_THAT(mesh.error(robot, leave).message, Catch::Contains("dead letters"));
}

TEST_CASE("a key names a task without a quorum at its node, across restarts", "[node][tasks]") {
    Dock mesh;
    const std::string id = mesh.value(robot, local_offer("job")).id;
    CHECK(mesh.value(0, local_offer("job")).id != id);
    mesh.value(0, TaskCancelAsk{"job", ""});
    mesh.kill(robot);
    const CallId worker = mesh.serve(1);
    mesh.run(1min);
    CHECK(mesh.answers(worker).empty());
    mesh.start(robot);
    CHECK(mesh.value(robot, local_offer("job")).id == id);
    mesh.value(1, TaskFinishAsk{mesh.award(worker, 0), 7});
    CHECK(mesh.value(robot, local_offer("job")).state == TaskState::done);
    TaskOfferAsk other = local_offer("job");
    other.task.payload = 2;
    CHECK(mesh.error(robot, other).code == ErrorCode::conflict);
    mesh.run(10s);
    CHECK(mesh.answers(worker).size() == 1);
}

TEST_CASE("another node can cancel or requeue such a task, and it stays", "[node][tasks]") {
    Dock mesh;
    const std::string cancelled = mesh.value(robot, local_offer("")).id;
    CHECK(mesh.value(0, TaskCancelAsk{cancelled, ""}).state == TaskState::cancelled);
    const CallId worker = mesh.serve(1);
    const std::string id = mesh.value(robot, local_offer("job")).id;
    mesh.value(1, TaskFailAsk{mesh.award(worker, 0), "broken"});
    mesh.end_call(1, worker);
    mesh.run(1s);
    mesh.value(0, DeadLetterRequeueAsk{id});
    mesh.kill(robot);
    mesh.run(2min);
    CHECK(mesh.traced(Event::task_rehomed) == 0);
}

TEST_CASE("a task without a quorum takes nothing that needs the voters", "[node][tasks]") {
    Dock mesh;
    TaskOfferAsk later = local_offer("job");
    later.task.at_ms = 1;
    CHECK(mesh.error(robot, later).name == "invalid");
    TaskOfferAsk after = local_offer("job");
    after.task.after = {mesh.value(0, TaskOfferAsk{{.skill = "a", .key = "a"}, false}).id};
    CHECK(mesh.error(robot, after).name == "invalid");
}

TEST_CASE("a node leaves for ever only when the tasks that it alone has are over",
          "[node][tasks]") {
    Dock mesh;
    mesh.value(robot, local_offer("job"));
    CHECK(mesh.error(robot, LeaveForeverAsk{2s}).changed == Changed::no);
    const CallId leaving = mesh.call(robot, LeaveForeverAsk{1min});
    CHECK(mesh.error(robot, local_offer("another")).name == "invalid");
    mesh.value(0, TaskFinishAsk{mesh.award(mesh.serve(0), 0), 7});
    CHECK(mesh.answer<Done>(leaving));
}

TEST_CASE("a local dead letter keeps its node from leaving until it is dropped", "[node][tasks]") {
    Dock mesh;
    TaskOfferAsk ask = local_offer("job");
    ask.task.deadline = 100ms;
    const std::string id = mesh.value(robot, ask).id;
    CHECK(mesh.error(robot, LeaveForeverAsk{2s}).changed == Changed::no);
    mesh.value(robot, DeadLetterDropAsk{id});
    CHECK(mesh.ask<Done>(robot, LeaveForeverAsk{10s}));
}

TEST_CASE("an ordinary offer at a node that is cut off changes nothing", "[node][tasks]") {
    Dock mesh;
    const CallId worker = mesh.serve(robot);
    mesh.cut_off();
    const Error refusal = mesh.error(robot, TaskOfferAsk{{.skill = "dock"}, false});
    CHECK(refusal.code == ErrorCode::no_quorum);
    CHECK(refusal.changed == Changed::no);
    mesh.drops = {};
    mesh.run(1min);
    CHECK(mesh.answers(worker).empty());
}

}  // namespace
}  // namespace starling::node::local_tasks_test
