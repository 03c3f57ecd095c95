// The queue of a limit, charges, and the settlements of stopped runs.
#include "node/services/owned/hold_turns.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::step_mesh::task_budgets_test {
namespace {

using enum HoldTurn;

TaskWait tokens(std::int64_t amount, const std::string& name = "budget") {
    return TaskWait::reserve(name, "tokens", LimitAmount::whole(amount));
}

RunChoices settled(std::int64_t amount) {
    return {{TaskChoice{
        .how = ChoiceKind::released, .name = "budget", .value = Map{{"spent", amount}}}}};
}

// Each task has a worker and a skill of its own name, at nodes 2 and 3 in turn.
struct Office : Mesh {
    Office() { must(reply(1, LimitSetAsk{"tokens", LimitAmount::whole(1000)})); }

    Run start_task(const std::string& key) {
        workers[key] = serve(2 + workers.size() % 2, key, key);
        return begin(workers[key], job(key, key));
    }

    Run holding(const std::string& key, std::int64_t amount) {
        Run task = start_task(key);
        task.steps = open(task, tokens(amount));
        REQUIRE(task.steps.size() == 1);
        return task;
    }

    void settle(const Run& task, std::int64_t amount) {
        must(reply(task.node, TaskFinishAsk{task.award, 1, settled(amount)}));
    }

    std::string refusal(const Run& task, const TaskWait& request) {
        const auto report = reply(task.node, WaitOpenAsk{task.award, request});
        return report ? "" : report.error().name + ": " + report.error().message;
    }

    std::size_t awaited(const Run& task, const std::string& name = "budget") {
        return must(reply(task.node, WaitsAwaitAsk{task.award, {name}})).steps.size();
    }

    void settle_stopped(const Run& task, std::int64_t amount, bool after_stop = true) {
        const std::string id = *task.steps.at(0).details["id"].as<std::string>();
        must(reply(
            task.node,
            StoppedSettleAsk{task.award, {"tokens", id, LimitAmount::whole(amount), after_stop}}));
    }

    std::string spent() {
        run(3s);
        return must(reply(1, LimitShowAsk{"tokens", 4s})).spent.text();
    }

    std::map<std::string, Worker> workers;
};

TaskId task_of(char letter) {
    return auction::keyed_id(std::string(1, letter));
}

TEST_CASE("the turns of a queue set the amounts of earlier waiters aside", "[budgets]") {
    HoldSituation queue{.waiters = {{"a", 100, {task_of('x')}},
                                    {"a", 1001, {task_of('y')}},
                                    {"a", 900, {task_of('z')}},
                                    {"a", 1, {task_of('w')}},
                                    {"unknown", 1, {task_of('v')}}},
                        .rooms = {{"a", {1000, 500}}}};
    CHECK(hold_turns(queue) == std::vector{go, spent, wait, wait, wait});
    queue.holds[task_of('p')]["a"] = 500;
    queue.waiters.push_back({"a", 300, {task_of('p'), task_of('c')}});
    queue.waiters.push_back({"a", 501, {task_of('p'), task_of('d')}});
    CHECK(hold_turns(queue) == std::vector{go, spent, wait, wait, wait, go, pinned});
}

TEST_CASE("the latest task in a cycle of two limits gives way", "[budgets]") {
    const HoldSituation cycle{
        .waiters = {{"b", 6, {task_of('x')}}, {"a", 6, {task_of('y')}}, {"a", 6, {task_of('z')}}},
        .holds = {{task_of('x'), {{"a", 6}}}, {task_of('y'), {{"b", 6}}}},
        .rooms = {{"a", {10, 4}}, {"b", {10, 4}}}};
    CHECK(hold_turns(cycle) == std::vector{wait, deadlock, wait});
}

TEST_CASE("a large reservation keeps its place through a suspension and a restart", "[budgets]") {
    Office mesh;
    const Run first = mesh.holding("first", 600);
    mesh.suspend(first, TaskWait::event("go", {"go"}));
    mesh.suspend(mesh.start_task("large"), tokens(900));
    mesh.run(10ms);
    mesh.suspend(mesh.start_task("small"), tokens(200));
    mesh.restart_all();
    for (auto& [key, worker] : mesh.workers) worker = mesh.serve(2, key, key);
    CHECK_FALSE(mesh.next_within(mesh.workers["small"], 20s));
    CHECK(mesh.show("large").executions == 1);

    mesh.publish({.type = "go"});
    mesh.settle(mesh.next(mesh.workers["first"]), 20);
    const Run large = mesh.next(mesh.workers["large"]);
    CHECK_FALSE(mesh.next_within(mesh.workers["small"], 3s));
    REQUIRE(mesh.open(large, tokens(900)).size() == 1);
    mesh.settle(large, 30);
    CHECK(mesh.open(mesh.next(mesh.workers["small"]), tokens(200)).size() == 1);
}

TEST_CASE("a waiter fails when the amount is spent, and leaves the queue with its task",
          "[budgets]") {
    Office mesh;
    const Run first = mesh.holding("first", 600);
    const Run second = mesh.start_task("second");
    const Run third = mesh.start_task("third");
    const Run fourth = mesh.start_task("fourth");
    CHECK(mesh.open(second, tokens(900)).empty());
    CHECK(mesh.open(third, tokens(500)).empty());
    CHECK(mesh.open(fourth, tokens(100)).empty());
    must(mesh.reply(1, TaskCancelAsk{"second", ""}));
    must(mesh.reply(third.node, TaskSuspendAsk{third.award, {"budget"}}));
    mesh.settle(first, 600);
    CHECK(mesh.awaited(fourth) == 1);
    CHECK_THAT(mesh.refusal(mesh.next(mesh.workers["third"]), tokens(500)),
               Catch::StartsWith("limit_reached"));
}

TEST_CASE("a reservation does not wait for its own or an abandoned hold", "[budgets]") {
    Office mesh;
    const Run first = mesh.holding("first", 600);
    CHECK_THAT(mesh.refusal(first, tokens(600, "more")), Catch::Contains("this task"));
    mesh.fail_for_good(first);
    CHECK(mesh.spent() == "600");
    CHECK_THAT(mesh.refusal(mesh.start_task("second"), tokens(600)),
               Catch::StartsWith("limit_reached"));
}

TEST_CASE("of two tasks that hold a part and wait for more, the later one fails", "[budgets]") {
    Office mesh;
    const Run first = mesh.holding("first", 400);
    const Run second = mesh.holding("second", 400);
    CHECK(mesh.open(first, tokens(400, "more")).empty());
    mesh.run(100ms);
    CHECK_THAT(mesh.refusal(second, tokens(400, "more")), Catch::Contains("wait for each other"));
    mesh.settle(second, 10);
    CHECK(mesh.awaited(first, "more") == 1);
}

TEST_CASE("the timeout of a reservation outlasts its run, and zero does not queue", "[budgets]") {
    Office mesh;
    mesh.holding("first", 600);
    const Run second = mesh.start_task("second");
    TaskWait request = tokens(600);
    request.duration = 0s;
    CHECK_THAT(mesh.refusal(second, request), Catch::StartsWith("limit_reached"));
    request.duration = 5s;
    mesh.suspend(second, request);
    CHECK_FALSE(mesh.next_within(mesh.workers["second"], 4s));
    const Run again = mesh.next(mesh.workers["second"]);
    CHECK_THAT(mesh.refusal(again, request), Catch::Contains("within the timeout"));
    CHECK(mesh.open(again, request).empty());
    CHECK(mesh.awaited(again) == 0);
    CHECK_THAT(mesh.refusal(again, request), Catch::Contains("within the timeout"));
}

TEST_CASE("a timeout that reaches the next period waits for a spent limit", "[budgets]") {
    Office mesh;
    must(mesh.reply(1, LimitSetAsk{"rate", LimitAmount::whole(1000), {.period = 60s}}));
    const Run first = mesh.start_task("first");
    const Run second = mesh.start_task("second");
    const auto rate = [](const std::string& name, std::int64_t amount,
                         std::optional<Duration> timeout) {
        TaskWait request = TaskWait::reserve(name, "rate", LimitAmount::whole(amount));
        request.duration = timeout;
        return request;
    };
    // The rest of the test needs the start of a period.
    const auto period = [&] { return must(mesh.reply(1, LimitShowAsk{"rate", 4s})).period_number; };
    for (const auto before = period(); period() == before;) mesh.run(1s);
    must(
        mesh.reply(first.node, TaskChargeAsk{first.award, {"rate", LimitAmount::whole(900), "a"}}));
    CHECK_THAT(mesh.refusal(first, rate("endless", 600, {})), Catch::StartsWith("limit_reached"));
    CHECK_THAT(mesh.refusal(first, rate("short", 600, 20s)), Catch::StartsWith("limit_reached"));
    CHECK_THAT(mesh.refusal(first, rate("huge", 1001, 1h)), Catch::StartsWith("limit_reached"));
    mesh.suspend(second, rate("budget", 600, 1h));
    CHECK(mesh.open(first, rate("small", 100, {})).size() == 1);
    CHECK_FALSE(mesh.next_within(mesh.workers["second"], 50s));
    CHECK(mesh.open(mesh.next(mesh.workers["second"]), rate("budget", 600, 1h)).size() == 1);
}

TEST_CASE("a cancelled run settles before its hold counts in full", "[budgets]") {
    Office mesh;
    const Run first = mesh.holding("first", 600);
    const Run second = mesh.start_task("second");
    CHECK(mesh.open(second, tokens(600)).empty());
    must(mesh.reply(1, TaskCancelAsk{"first", ""}));
    mesh.run(1s);
    if (GENERATE(false, true)) {
        mesh.settle_stopped(first, 7);
    } else {
        CHECK_FALSE(
            must(mesh.reply(first.node, CallsBeginAsk{first.award, {}, {}, settled(7)})).counts);
    }
    mesh.fail(first);
    CHECK(mesh.awaited(second) == 1);
    CHECK(mesh.spent() == "7");
}

TEST_CASE("a stopped run's settlement adds to the next one if that repeats its work", "[budgets]") {
    Office mesh;
    const Run first = mesh.holding("first", 600);
    const bool has_recorded = GENERATE(false, true);
    const bool after_stop = GENERATE(false, true);
    if (has_recorded) mesh.record(first, "part", 1);
    mesh.settle_stopped(first, 7, after_stop);
    mesh.fail(first);
    mesh.settle(mesh.next(mesh.workers["first"]), 20);
    CHECK(mesh.spent() == (after_stop && !has_recorded ? "27" : "20"));
    mesh.settle_stopped(first, 7, false);
    CHECK(mesh.spent() == (after_stop && !has_recorded ? "27" : "20"));
}

TEST_CASE("a charge counts once, beyond the limit, and after its node has died", "[budgets]") {
    Office mesh;
    mesh.start_task("other");
    const Run task = mesh.start_task("first");
    const TaskChargeAsk check{task.award, {"tokens"}, true};
    const TaskChargeAsk charge{task.award, {"tokens", LimitAmount::whole(700), "a"}};
    for (int tries = 0; tries < 2; ++tries) must(mesh.reply(task.node, charge));
    must(mesh.reply(task.node, check));
    must(mesh.reply(1, TaskCancelAsk{"first", ""}));
    must(
        mesh.reply(task.node, TaskChargeAsk{task.award, {"tokens", LimitAmount::whole(500), "b"}}));
    CHECK(error_of(mesh.reply(task.node, check)) == "limit_reached");
    CHECK(error_of(mesh.reply(task.node, TaskChargeAsk{task.award, {"none", {1}, "c"}})) ==
          "limit_missing");
    CHECK(error_of(mesh.reply(task.node, StoppedSettleAsk{task.award, {"tokens", "a"}})) ==
          "step_malformed");
    mesh.kill(task.node);
    CHECK(mesh.spent() == "1200");
    mesh.start(task.node);
    mesh.await_ready(task.node);
    must(mesh.reply(task.node, charge));
    CHECK(mesh.spent() == "1200");
}

}  // namespace
}  // namespace starling::node::step_mesh::task_budgets_test
