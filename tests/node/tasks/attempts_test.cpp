// Which ends of an attempt count, who gets the retry, and how programs follow a task.
#include "auction/bidding/quote_round.hpp"
#include "node/services/tasks/task_values.hpp"
#include "tests/node/bidding_mesh.hpp"

namespace starling::node::bidding {
namespace {

WorkerInfo listed(Mesh& mesh, const std::string& name) {
    const auto agents = mesh.ask<AgentPage>(0, AgentsAsk{}).value().agents;
    const auto found = std::ranges::find(agents, name, &AttachedAgent::agent);
    REQUIRE(found != agents.end());
    return found->workers.at(0);
}

TEST_CASE("a retry goes to another agent of the same node", "[node][attempts]") {
    Mesh mesh;
    mesh.fail_always(mesh.serve(1, "broken"));
    mesh.serve(1, "healthy");
    for (int n = 0; n < 3; ++n) CHECK(mesh.winner({.attempts = 2}) == "healthy");
}

TEST_CASE("the last attempt waits for a busy worker that has not failed", "[node][attempts]") {
    Mesh mesh;
    Worker& healthy = mesh.serve(2, "healthy");
    healthy.handler = never_ends;
    mesh.start_task({});
    mesh.work(50ms);
    Worker& broken = mesh.serve(1, "broken");
    mesh.fail_always(broken);
    const CallId offer = mesh.start_task({.attempts = 3});
    mesh.work(2s);
    CHECK(broken.tasks.size() == 2);
    healthy.handler = {};
    mesh.finish(healthy, healthy.tasks.at(0));
    CHECK(mesh.end_of(offer).worker == "healthy");
}

TEST_CASE("a breaker opens after five tasks, and closes after a good trial", "[node][attempts]") {
    Mesh mesh;
    Worker& cheap = mesh.serve(1, "cheap", {.description = "Works.", .bid = Bid{.cost = 1}});
    mesh.fail_always(cheap);
    mesh.serve(2, "good", {.bid = Bid{.cost = 5}});
    for (int n = 0; n < 9; ++n) CHECK(mesh.winner({}) == "good");
    CHECK(cheap.tasks.size() == 5);
    CHECK(outcomes(mesh.bids()) == Outcomes{{"good", "won"}, {"cheap", "breaker_open"}});
    const WorkerInfo info = listed(mesh, "cheap");
    CHECK(info.breaker == "open");
    CHECK(info.reliability == 0);
    CHECK(info.description == "Works.");

    mesh.work(5s);
    for (int n = 0; n < 3; ++n) CHECK(mesh.winner({}) == "good");
    CHECK(cheap.tasks.size() == 6);
    cheap.handler = {};
    mesh.work(6s);
    CHECK(mesh.winner({}) == "good");  // the pause has doubled
    mesh.work(4s);
    CHECK(mesh.winner({}) == "cheap");
    CHECK(listed(mesh, "cheap").breaker == "closed");
    CHECK(mesh.winner({.prefer = "reliable"}) == "good");
}

// The worker keeps its first task, and fails five others. Then its pause passes.
Worker& half_open_worker_with_a_task(Mesh& mesh) {
    Worker& cheap = mesh.serve(1, "cheap", {.slots = 4, .bid = Bid{.cost = 1}});
    mesh.serve(2, "good", {.bid = Bid{.cost = 5}});
    cheap.handler = never_ends;
    mesh.start_task({});
    mesh.work(50ms);
    mesh.fail_always(cheap);
    for (int n = 0; n < 5; ++n) mesh.winner({});
    REQUIRE(listed(mesh, "cheap").breaker == "open");
    mesh.work(5s);
    return cheap;
}

TEST_CASE("a task from before the breaker opened does not delay the trial", "[node][attempts]") {
    Mesh mesh;
    half_open_worker_with_a_task(mesh).handler = {};
    CHECK(mesh.winner({}) == "cheap");
    CHECK(listed(mesh, "cheap").breaker == "closed");
}

TEST_CASE("a half-open breaker admits one trial at a time", "[node][attempts]") {
    Mesh mesh;
    Worker& cheap = half_open_worker_with_a_task(mesh);
    cheap.handler = never_ends;
    mesh.start_task({});
    mesh.work(50ms);
    REQUIRE(cheap.tasks.size() == 7);
    CHECK(mesh.winner({}) == "good");
    CHECK(listed(mesh, "cheap").breaker == "half_open");

    mesh.call(1, TaskDeclineAsk{cheap.tasks.back().award, "too big"});
    mesh.start_task({.key = "cancelled"});
    mesh.work(50ms);
    REQUIRE(cheap.tasks.size() == 8);
    CHECK(mesh.winner({}) == "good");

    CHECK(mesh.ask<TaskInfo>(0, TaskCancelAsk{"cancelled", ""})->state == TaskState::cancelled);
    cheap.handler = {};
    CHECK(mesh.winner({}) == "cheap");
}

TEST_CASE("bad tasks do not halt a skill whose only worker has an open breaker",
          "[node][attempts]") {
    Mesh mesh;
    Worker& only = mesh.serve(1, "only");
    mesh.fail_always(only);
    for (int n = 0; n < 6; ++n)
        CHECK(mesh.end_of(mesh.start_task({.attempts = 1})).state == TaskState::dead);
    only.handler = {};
    const BootTime began = mesh.now().boot_time;
    CHECK(mesh.winner({}) == "only");
    CHECK(mesh.now().boot_time - began < 100ms);
}

TEST_CASE("the limit of attempts holds however many retries lie between", "[node][attempts]") {
    Mesh mesh;
    Worker& worker = mesh.serve(1, "worker");
    worker.handler = [&](const Assignment& task) {
        const bool fails = worker.tasks.size() % 40 == 0;
        mesh.call(1,
                  TaskFailAsk{task.award, "no", true, fails ? std::nullopt : std::optional(1ms)});
    };
    CHECK(mesh.end_of(mesh.start_task({.attempts = 3})).state == TaskState::dead);
    CHECK(worker.tasks.size() == 120);
}

void hand_back_first_task(Mesh& mesh, const Worker& worker) {
    CHECK(mesh.ask<TaskReport>(1, TaskHandBackAsk{worker.tasks[0].award})->counts);
    mesh.work(50ms);
    CHECK(worker.tasks.size() == 1);
}

Worker& worker_holding_a_task(Mesh& mesh) {
    Worker& worker = mesh.serve(1, "worker");
    worker.handler = never_ends;
    REQUIRE(mesh.work_until([&] { return !worker.tasks.empty(); }, 1s));
    return worker;
}

TEST_CASE("clean stops cost nothing, and sixteen crashes end a task", "[node][attempts]") {
    Mesh mesh;
    const CallId offer = mesh.start_task({.key = "a", .attempts = 1});
    for (int n = 0; n < 36; ++n) {
        const Worker& worker = worker_holding_a_task(mesh);
        if (n < 10) CHECK(mesh.ask<TaskReport>(1, WorkersDrainAsk{"worker"})->counts);
        if (n >= 10 && n < 20) hand_back_first_task(mesh, worker);
        mesh.end_call(1, worker.call);
    }
    CHECK_THAT(mesh.end_of(offer).why, Catch::StartsWith("lost"));
}

TEST_CASE("a draining worker finishes its task and gets no other", "[node][attempts]") {
    Mesh mesh;
    Worker& worker = mesh.serve(1, "worker", {.slots = 2});
    worker.handler = never_ends;
    const CallId first = mesh.start_task({});
    mesh.work(50ms);
    CHECK_FALSE(mesh.ask<TaskReport>(1, WorkersDrainAsk{"another"})->counts);
    CHECK(mesh.ask<TaskReport>(1, WorkersDrainAsk{"worker"})->counts);
    mesh.start_task({});
    mesh.start_task({.prefer = "cheapest"});
    mesh.finish(worker, worker.tasks.at(0));
    CHECK(mesh.end_of(first).worker == "worker");
    mesh.work(3s);
    CHECK(worker.tasks.size() == 1);
}

TEST_CASE("a drain with a skill leaves the session's other workers serving", "[node][attempts]") {
    Mesh mesh;
    WorkerOptions other({"other"}, 1, "worker");
    other.session = "worker";
    const CallId other_worker = mesh.call(1, TaskServeAsk{other});
    mesh.serve(1, "worker");
    CHECK_FALSE(mesh.ask<TaskReport>(1, WorkersDrainAsk{"worker", "unknown"})->counts);
    CHECK(mesh.ask<TaskReport>(1, WorkersDrainAsk{"worker", "other"})->counts);
    mesh.call(0, TaskOfferAsk{{.skill = "other"}, false});
    CHECK(mesh.winner({}) == "worker");
    mesh.work(1s);
    CHECK(mesh.answers(other_worker).empty());
}

TEST_CASE("a decline that quotes the reason of a diverged task is only a decline",
          "[node][attempts]") {
    Mesh mesh;
    const std::string reason = auction::Obstacle{auction::Obstacle::declined_records}.reason();
    mesh.serve(1, "picky").handler = [&](const Assignment& task) {
        mesh.call(1, TaskDeclineAsk{task.award, "my subtask waits: " + reason});
    };
    mesh.start_task({.key = "a"});
    mesh.work(6s);
    CHECK(mesh.show("a").why == "all_declined");
}

TEST_CASE("an attempt keeps the tag of its decline from level 17", "[node][attempts]") {
    const std::uint8_t level = GENERATE(protocol, level_17);
    Mesh mesh({protocol, level});
    mesh.serve(1, "picky").handler = [&](const Assignment& task) {
        mesh.call(1, TaskDeclineAsk{task.award, "too big", {}, false, "b1/order"});
    };
    mesh.start_task({.key = "a"});
    mesh.work(6s);
    CHECK(mesh.show("a", 2).attempts.at(0).tag == (level == level_17 ? "b1/order" : ""));
}

TEST_CASE("a handler that declines is excluded for a minute, at no cost", "[node][attempts]") {
    Mesh mesh;
    Worker& picky = mesh.serve(1, "picky");
    picky.handler = [&](const Assignment& task) {
        mesh.call(1, TaskDeclineAsk{task.award, "too big"});
    };
    const CallId offer = mesh.start_task({.key = "a", .attempts = 1});
    mesh.work(6s);
    CHECK(picky.tasks.size() == 1);
    const TaskInfo task = mesh.show("a");
    CHECK(task.why == "all_declined");
    CHECK(task.bids.at(0).reason == "too big");
    picky.handler = {};
    REQUIRE(mesh.work_until([&] { return picky.tasks.size() == 2; }, 80s));
    CHECK(mesh.end_of(offer).worker == "picky");
    CHECK(listed(mesh, "picky").reliability == 1);
}

TEST_CASE("an unanswered award whose worker ran the task is not a decline", "[node][attempts]") {
    auction::Attempts at_coordinator(1);
    at_coordinator[0].end = auction::AttemptEnd::declined;
    auction::Attempts at_replica;
    auction::note_run(at_replica, at_coordinator[0].epoch, at_coordinator[0].node);
    auction::merge(at_coordinator, at_replica);
    REQUIRE(at_coordinator[0].executed);
    CHECK(auction::PastAttempts::of({}, at_coordinator, {}).empty());
}

TEST_CASE("a clock that was hours ahead does not prolong a decline", "[node][attempts]") {
    auction::Attempts attempts(1);
    attempts[0].end = auction::AttemptEnd::unwanted;
    attempts[0].ended_ms = 2'000;
    CHECK_FALSE(auction::PastAttempts::of({}, attempts, {}).empty());
    attempts[0].ended_ms = 7'200'000;
    CHECK(auction::PastAttempts::of({}, attempts, {}).empty());
}

TEST_CASE("a task that waits for many tasks lends one slot", "[node][attempts]") {
    Mesh mesh;
    Worker& worker = mesh.serve(1, "worker");
    worker.handler = never_ends;
    mesh.start_task({});
    mesh.work(50ms);
    const std::string parent = worker.tasks.at(0).award.task;
    for (int n = 0; n < 4; ++n) mesh.start_task({.within = parent}, 1);
    for (std::size_t started = 2; started <= 5; ++started) {
        mesh.work(100ms);
        REQUIRE(worker.tasks.size() == started);
        mesh.finish(worker, worker.tasks.back());
    }
    mesh.work(100ms);
    CHECK(listed(mesh, "worker").slots == 1);
}

TEST_CASE("a watch shows the worker, its note and the end", "[node][attempts]") {
    Mesh mesh;
    mesh.await<TaskInfo>(mesh.start_task({.key = "a"}));
    const CallId watch = mesh.call(2, TaskWatchAsk{"a", true});
    const CallId result = mesh.call(1, TaskWatchAsk{"a"});
    CHECK(mesh.await<TaskInfo>(watch)->why == "no_agent");
    CHECK(mesh.ask<TaskInfo>(1, TaskWatchAsk{"a", false, 300ms}).error().name == "timed_out");
    Worker& worker = mesh.serve(1, "worker");
    worker.handler = never_ends;
    CHECK(mesh.await<TaskInfo>(watch, 1)->worker == "worker");
    mesh.call(1, TaskProgressAsk{worker.tasks.at(0).award, "half"});
    CHECK(mesh.await<TaskInfo>(watch, 2)->note == "half");
    mesh.finish(worker, worker.tasks[0]);
    mesh.work(50ms);
    REQUIRE(mesh.answers(watch).size() == 4);
    CHECK(mesh.answer<TaskInfo>(watch, 3)->state == TaskState::done);
    CHECK(mesh.answer<TaskInfo>(result)->result == Value("worker"));
    CHECK(mesh.ask<TaskInfo>(1, TaskWatchAsk{"b"}).error().name == "task_not_found");
}

TEST_CASE("a finished task without its result is an error that says why", "[node][attempts]") {
    TaskInfo task = info_of(TaskId{}, TaskState::done);
    CHECK(missing_result(task, "").value().error.name == "result_gone");
    CHECK(missing_result(task, "its pieces are unreachable").value().error.name == "no_quorum");
    task.result = Value();
    CHECK_FALSE(missing_result(task, ""));
}

TEST_CASE("a task is found by a key that looks like an id", "[node][attempts]") {
    Mesh mesh;
    const std::string key(32, 'a');
    const std::string id = mesh.await<TaskInfo>(mesh.start_task({.key = key}))->id;
    CHECK(mesh.show(key).id == id);
    CHECK(mesh.show(id).key == key);
    CHECK(mesh.ask<TaskInfo>(1, TaskCancelAsk{key, ""})->state == TaskState::cancelled);
    CHECK(mesh.ask<TaskInfo>(1, TaskCancelAsk{std::string(32, 'b'), ""}).error().name ==
          "task_not_found");
}

TEST_CASE("a lookup that too few replicas answer does not say that the task is missing",
          "[node][attempts]") {
    Mesh mesh;
    mesh.drops = [](std::size_t from, std::size_t to, Kind kind) {
        return kind == Kind::query_answer && from != to;
    };
    const std::string word = GENERATE(std::string("a"), std::string(32, 'a'));
    CHECK(mesh.ask<TaskInfo>(1, TaskShowAsk{word}).error().name == "no_quorum");
    mesh.drops = {};
    CHECK(mesh.ask<TaskInfo>(1, TaskShowAsk{word}).error().name == "task_not_found");
}

TEST_CASE("a lookup outlasts a stall that delays the node's own response", "[node][attempts]") {
    Mesh mesh;
    const std::string id = mesh.await<TaskInfo>(mesh.start_task({.key = "a"}))->id;
    mesh.delays = [](std::size_t /*from*/, std::size_t /*to*/, Kind kind) {
        return kind == Kind::query_answer ? Duration(5s) : Duration();
    };
    CHECK(mesh.ask<TaskInfo>(1, TaskShowAsk{"a"}).value().id == id);
}

TEST_CASE("an offer without a quorum is answered after five seconds", "[node][attempts]") {
    Mesh mesh;
    mesh.deaf = {1, 2};
    const BootTime began = mesh.now().boot_time;
    CHECK(mesh.await<TaskInfo>(mesh.start_task({.key = "a"})).error().name == "offer_unknown");
    CHECK(mesh.now().boot_time - began < 5100ms);
}

}  // namespace
}  // namespace starling::node::bidding
