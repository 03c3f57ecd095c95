// Task::step on a real node. The test's thread plays the handler.
#include "tests/server/test_place.hpp"
#include <starling/node.hpp>
#include <starling/task_output.hpp>
#include <starling/task_wait.hpp>

#include <catch2/catch.hpp>

#include <deque>
#include <optional>
#include <stdexcept>
#include <thread>

namespace starling::task_steps_test {
namespace {

using namespace std::chrono_literals;

struct Shop {
    cli::TestPlace place;
    Node node = *Node::open({.data_dir = place / "node", .log_level = LogLevel::off});
    std::deque<Task> runs;
    std::vector<Watch> workers;
    std::vector<std::string> keys;  // of the functions that have run

    StepFunction pays = [this](const StepTry& attempt) {
        keys.push_back(attempt.key);
        return Value("paid");
    };
    StepFunction declines = [this](const StepTry& attempt) -> Result<Value> {
        keys.push_back(attempt.key);
        return failure(ErrorCode::conflict, "declined", "the card is blocked");
    };

    Shop() {
        REQUIRE(node.when_ready().wait(1min));
        serve("first");
        REQUIRE(node.offer({.skill = "order", .key = "o-1"}).wait(1min));
    }

    void serve(const std::string& session) {
        auto watch = node.serve({.skills = {"order"}, .session = session},
                                [this](Task&& task) { runs.push_back(std::move(task)); });
        REQUIRE(watch);
        workers.push_back(std::move(*watch));
    }

    Task next_run() {
        while (runs.empty()) node.poll(10ms);
        Task task = std::move(runs.front());
        runs.pop_front();
        return task;
    }

    TaskInfo ended() {
        REQUIRE(node.ask(calls::task_result("o-1")).wait(1min));
        return node.task("o-1").wait(1min).value();
    }
};

std::string outcome_of(const Result<Value>& step) {
    return step ? "ok" : step.error().name;
}

TEST_CASE("a C++ handler repeats the failure that it went past, and retries the last one",
          "[api][steps]") {
    Shop shop;
    Task first = shop.next_run();
    CHECK(outcome_of(first.step("card", shop.declines)) == "declined");
    CHECK(outcome_of(first.step("invoice", shop.pays)) == "ok");
    CHECK(outcome_of(first.step("invoice", shop.pays)) == "step_repeated");
    const auto throws = [](const StepTry&) -> Value { throw std::runtime_error("no address"); };
    CHECK(outcome_of(first.step("mail", throws)) == "failed");
    static_cast<void>(first.fail("no address", false));
    CHECK(shop.ended().failed_step == "mail");

    REQUIRE(shop.node.requeue_dead_letter("o-1").wait(1min));
    Task second = shop.next_run();
    const auto card = second.step("card", shop.pays);
    REQUIRE(outcome_of(card) == "declined");
    CHECK(card.error().code == ErrorCode::conflict);
    CHECK(outcome_of(second.step("invoice", shop.declines)) == "ok");
    CHECK(outcome_of(second.step("mail", shop.pays)) == "ok");
    const std::string id = second.award().task;
    CHECK(second.step_key("card").starts_with(id + "/card@"));
    CHECK(shop.keys == std::vector{second.step_key("card"), second.step_key("invoice"),
                                   second.step_key("mail")});
}

TEST_CASE("a C++ step with its own attempts sleeps between them, and then fails for good",
          "[api][steps]") {
    Shop shop;
    const StepOptions options{
        .attempts = 3, .backoff_min = 1ms, .may_suspend = GENERATE(true, false)};
    int suspensions = 0;
    Task task = shop.next_run();
    for (; outcome_of(task.step("card", shop.declines, options)) == "task_ended"; ++suspensions) {
        CHECK(outcome_of(task.step("invoice", shop.pays)) == "task_ended");
        task = shop.next_run();
    }
    static_cast<void>(task.fail("not paid"));
    CHECK(shop.ended().state == TaskState::dead);
    CHECK(suspensions == (options.may_suspend ? 2 : 0));
    CHECK(shop.keys.size() == 3);
}

TEST_CASE("a C++ step does not begin in a draining or stopped run, and fails if it is late",
          "[api][steps]") {
    Shop shop;
    Task first = shop.next_run();
    const auto dawdles = [](const StepTry& attempt) {
        std::this_thread::sleep_for(2 * attempt.run_limit);
        return Value();
    };
    CHECK(outcome_of(first.step("quote", dawdles, {.run_limit = 1ms})) == "timed_out");
    REQUIRE(shop.node.ask(calls::drain_workers("first")).wait(1min));
    CHECK(outcome_of(first.step("card", shop.pays)) == "task_ended");

    shop.serve("second");
    Task second = shop.next_run();
    CHECK(outcome_of(second.step("quote", shop.pays)) == "timed_out");
    REQUIRE(shop.node.cancel("o-1", "withdrawn").wait(1min));
    while (second.stopped() == TaskStop::none) shop.node.poll(10ms);
    CHECK(outcome_of(second.step("card", shop.pays)) == "task_ended");
    CHECK(shop.keys.empty());
}

TEST_CASE("a C++ handler stops at a new wait or a result before it has repeated its record",
          "[api][steps]") {
    Shop shop;
    Task first = shop.next_run();
    REQUIRE(first.step("card", shop.pays));
    REQUIRE(first.fail("once more").wait(1min));
    Task second = shop.next_run();
    const TaskWait nap = TaskWait::sleep("nap", 1ms);
    CHECK_FALSE(
        (GENERATE(true, false) ? second.suspend(nap) : second.finish(1)).wait(1min)->counts);
    while (shop.node.task("o-1").wait(1min)->why != "diverged") shop.node.poll(10ms);

    std::optional<Result<TaskReport>> suspended;
    shop.workers.clear();
    const auto handle = [&](Task task) {
        if (!task.recorded("nap")) return task.suspend(nap).then([&](auto x) { suspended = x; });
        static_cast<void>(task.finish(task.recorded("card").value()));
    };
    const auto worker = shop.node.serve({.skills = {"order"}, .changed = {{"nap", "add"}}}, handle);
    while (shop.node.task("o-1").wait(1min)->state != TaskState::done) shop.node.poll(10ms);
    CHECK(suspended.value().value().counts);
}

TEST_CASE("a C++ failure ends its run whatever its reason contains", "[api][steps]") {
    Shop shop;
    Task task = shop.next_run();
    CHECK(task.raise("typo").value().name == "step_malformed");
    static_cast<void>(task.fail(std::string(1U << 20U, '\xff'), false));
    CHECK(shop.ended().state == TaskState::dead);
}

TEST_CASE("a compensation sees the C++ step that a cancellation met", "[api][steps]") {
    const bool succeeds = GENERATE(true, false);
    Shop shop;
    std::optional<Task> undo;
    const auto undoer =
        shop.node.serve({.skills = {"undo"}}, [&](Task&& task) { undo.emplace(std::move(task)); });
    REQUIRE(
        shop.node.offer({.skill = "undo", .key = "u-1", .after = {"o-1"}, .when = TaskWhen::failed})
            .wait(1min));
    Task run = shop.next_run();
    const auto is_cancelled = [&](const StepTry& attempt) -> Result<Value> {
        REQUIRE(shop.node.cancel("o-1", "withdrawn").wait(1min));
        while (run.stopped() == TaskStop::none) shop.node.poll(10ms);
        CHECK_FALSE(undo);
        return succeeds ? shop.pays(attempt) : shop.declines(attempt);
    };
    CHECK(outcome_of(run.step("charge", is_cancelled)) == "task_ended");
    static_cast<void>(run.fail("stopped"));
    while (!undo) shop.node.poll(10ms);

    const auto steps = shop.node.task("o-1").wait(1min).value().steps;
    REQUIRE(steps.size() == 1);
    CHECK(steps[0].name == "charge");
    CHECK(steps[0].error == (succeeds ? "" : "interrupted"));
}

TEST_CASE("the output of a C++ handler lacks the steps of a rejected result", "[api][steps]") {
    Shop shop;
    REQUIRE(shop.next_run().finish(Value()).wait(1min));
    int reviews = 0;
    const auto editor = shop.node.serve({.skills = {"review"}, .agent = "editor"}, [&](Task&&
                                                                                           task) {
        static_cast<void>(task.finish(Value::Map{{"accept", ++reviews == 2}, {"reason", "dull"}}));
    });
    REQUIRE(shop.node.offer({.skill = "order", .key = "text", .check = "review"}).wait(1min));
    const bool lists_steps = GENERATE(false, true);
    for (const std::string draft : {"first", "second"}) {
        Task task = shop.next_run();
        if (lists_steps) static_cast<void>(task.steps());
        for (const std::string& name : {std::string("intro"), draft, std::string("outro")}) {
            const auto say = [&](const StepTry&) {
                CHECK(shop.node.ask(calls::emit_output(task.award(), name)).wait(1min));
                return Value();
            };
            REQUIRE(task.step(name, say));
        }
        REQUIRE(task.finish(draft).wait(1min));
    }
    while (reviews < 2) shop.node.poll(10ms);
    std::vector<std::string> steps;
    for (OutputPage page; !page.ended;) {
        page = shop.node.ask(calls::task_output("text", page.last)).wait(1min).value();
        for (const OutputChunk& chunk : page.items) {
            steps.resize(chunk.index);
            if (!chunk.is_void) steps.push_back(chunk.step);
        }
    }
    // A handler that has read all steps may have skipped any of them.
    std::vector<std::string> expected{"intro", "second", "outro"};
    if (lists_steps) expected.insert(expected.begin() + 1, "first");
    CHECK(steps == expected);
}

}  // namespace
}  // namespace starling::task_steps_test
