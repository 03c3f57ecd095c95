// Each kind of wait, in a handler that awaits it and in one that is suspended on it.
#include "node/calls/listings.hpp"
#include "tests/node/mutant_check.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::step_mesh::step_waits_test {
namespace {

// A task that ann runs on the node that is no voter.
struct Waiter : Mesh {
    explicit Waiter(bool suspends_task) : suspends(suspends_task) {}

    void begin_wait(const TaskWait& wait) {
        name = wait.name;
        if (suspends) return suspend(task, wait);
        open(task, wait);
        awaiting = call(3, WaitsAwaitAsk{task.award, {name}});
    }

    bool ends_within(Duration limit) {
        if (!suspends) return run_until([&] { return !answers(awaiting).empty(); }, limit);
        const auto resumed = next_within(ann, limit);
        if (resumed) task = *resumed;
        return resumed.has_value();
    }

    TaskStep end_of_wait() {
        REQUIRE(ends_within(20s));
        const auto steps = suspends ? task.steps : must(answer<WaitReport>(awaiting)).steps;
        const auto found = std::ranges::find(steps, name, &TaskStep::name);
        REQUIRE(found != steps.end());
        return *found;
    }

    // Checks how the waiting task is shown, and returns its wait.
    TaskWaitInfo shown_wait(const std::string& why) {
        REQUIRE_FALSE(ends_within(400ms));
        const TaskInfo shown = show();
        CHECK(shown.state == (suspends ? TaskState::waiting : TaskState::running));
        if (suspends) CHECK(shown.why == why);
        REQUIRE(shown.waits.size() == 1);
        CHECK(name_of(shown.waits[0].kind) == why);
        return shown.waits[0];
    }

    void run_again() {
        fail(task);
        task = next(ann);
    }

    void requeue_after_failure() {
        fail_for_good(task);
        REQUIRE(end_of().state == TaskState::dead);
        must(reply(1, DeadLetterRequeueAsk{"job"}));
        task = next(ann);
    }

    bool suspends;
    Worker ann = serve(3);
    Run task = begin(ann);
    std::string name{};
    CallId awaiting{};
};

TaskWait question() {
    return TaskWait::human("ok", {.text = "refund?", .options = {"yes", "no"}});
}

TaskWait subtask(const std::string& name = "part") {
    return TaskWait::subtask(name, {.skill = "help", .payload = name});
}

TEST_CASE("a sleep ends on time, and costs no attempt", "[waits]") {
    Waiter mesh(GENERATE(false, true));
    const std::uint64_t due_ms = wall_ms(mesh.now().wall) + 3000;
    mesh.begin_wait(TaskWait::sleep("nap", 3s));
    const std::uint64_t until_ms = mesh.shown_wait("sleep").until_ms;
    CHECK((until_ms >= due_ms && until_ms < due_ms + 50));
    CHECK(mesh.end_of_wait().kind == TaskStepKind::sleep);
    CHECK(wall_ms(mesh.now().wall) >= until_ms);
    CHECK(wall_ms(mesh.now().wall) < until_ms + 200);
    CHECK(mesh.task.attempt == 1);
    CHECK(mesh.ann.stops.size() == (mesh.suspends ? 1 : 0));
    mesh.finish(mesh.task);
    CHECK(mesh.show().attempts.at(0).outcome == (mesh.suspends ? "suspended" : "done"));
}

TEST_CASE("a sleep keeps its first wake time in later runs", "[waits]") {
    Waiter mesh(GENERATE(false, true));
    mesh.open(mesh.task, TaskWait::sleep("nap", 2s));
    mesh.run(1s);
    mesh.run_again();
    mesh.begin_wait(TaskWait::sleep("nap", 1h));
    CHECK_FALSE(mesh.ends_within(800ms));
    CHECK(mesh.ends_within(400ms));
    mesh.run_again();
    CHECK(mesh.open(mesh.task, TaskWait::sleep("nap", 1h)).size() == 1);
}

TEST_CASE("a wait takes an event of its types and subject", "[waits]") {
    Waiter mesh(GENERATE(false, true));
    mesh.begin_wait(TaskWait::event("payment", {"paid", "refused"}, "o-17"));
    mesh.publish({"paid", 1, "o-18"});
    mesh.publish({"shipped", 2, "o-17"});
    CHECK(mesh.shown_wait("event").subject == "o-17");
    const Value data = GENERATE(false, true) ? large('e') : Value(3);
    mesh.publish({"refused", data, "o-17"});
    const TaskStep step = mesh.end_of_wait();
    CHECK((step.value == data));
    CHECK(step.details["type"] == Value("refused"));
    CHECK(step.details["subject"] == Value("o-17"));
}

TEST_CASE("a task takes stored events in order, and each only once", "[waits]") {
    Waiter mesh(GENERATE(false, true));
    mesh.publish({"vote", 0});
    mesh.run(10ms);
    TaskWait wait = TaskWait::event("", {"vote"});
    wait.since_ms = wall_ms(mesh.now().wall);
    for (const int number : {1, 2}) mesh.publish({"vote", number});
    mesh.run(100ms);
    for (const int number : {1, 2, 3}) {
        wait.name = std::to_string(number);
        mesh.begin_wait(wait);
        if (number == 3) {
            CHECK_FALSE(mesh.ends_within(1500ms));
            mesh.publish({"vote", number});
        }
        CHECK(mesh.end_of_wait().value == Value(number));
    }
}

TEST_CASE("a task takes an event once although two nodes have published it", "[waits]") {
    Waiter mesh(GENERATE(false, true));
    TaskWait wait = TaskWait::event("first", {"paid"});
    wait.since_ms = wall_ms(mesh.now().wall);
    // Writes without an idempotency key leave two events with this id in every log.
    const auto twin = WriteStep::publish({.type = "paid", .data = 50, .id = "payment-1"});
    for (const std::size_t node : {1U, 2U}) must(mesh.reply(node, WriteAsk{{twin}}));
    mesh.run(100ms);
    mesh.begin_wait(wait);
    CHECK(mesh.end_of_wait().value == Value(50));
    wait.name = "second";
    mesh.begin_wait(wait);
    CHECK_FALSE(mesh.ends_within(1500ms));
    mesh.publish({"paid", 70});
    CHECK(mesh.end_of_wait().value == Value(70));
}

TEST_CASE("a wait for an event times out, and stays so", "[waits]") {
    Waiter mesh(GENERATE(false, true));
    const TaskWait wait = TaskWait::event("payment", {"paid"}, "", 2s);
    mesh.begin_wait(wait);
    CHECK_FALSE(mesh.ends_within(1900ms));
    CHECK(mesh.end_of_wait().details.is_null());
    mesh.publish({"paid", 1});
    mesh.run_again();
    CHECK(mesh.open(mesh.task, wait).at(0).details.is_null());
    CHECK(mesh.show().steps.at(0).summary == "timed out");
}

TEST_CASE("an event counts only if it was published before the timeout", "[waits]") {
    Waiter mesh(false);
    const TaskWait early = TaskWait::event("early", {"a"}, "", 1s);
    const TaskWait late = TaskWait::event("late", {"b"}, "", 1s);
    for (const TaskWait& wait : {early, late}) CHECK(mesh.open(mesh.task, wait).empty());
    mesh.publish({"a", 1});
    mesh.run(2s);
    mesh.publish({"b", 2});
    mesh.run_again();
    CHECK(values_of(mesh.open(mesh.task, early)) == R"({"early":1})");
    CHECK(values_of(mesh.open(mesh.task, late)) == R"({"late":null})");
}

TEST_CASE("an event between the opening of a wait and the suspension wakes the task", "[waits]") {
    check_unless_mutant(487, [] {
        Waiter mesh(true);
        mesh.open(mesh.task, TaskWait::event("payment", {"paid"}));
        mesh.publish({"paid", 1});
        mesh.run(200ms);
        must(mesh.reply(3, TaskSuspendAsk{mesh.task.award, {"payment"}}));
        return mesh.ends_within(2s) && mesh.task.steps.size() == 1;
    });
}

TEST_CASE("the first of several waits resumes the task", "[waits]") {
    check_unless_mutant(488, [] {
        Waiter mesh(true);
        mesh.open(mesh.task, TaskWait::sleep("long", 1h));
        mesh.open(mesh.task, TaskWait::sleep("short", 500ms));
        mesh.open(mesh.task, question());
        must(mesh.reply(3, TaskSuspendAsk{mesh.task.award, {"long", "short", "ok"}}));
        return mesh.ends_within(1s) && values_of(mesh.task.steps) == R"({"short":null})";
    });
}

TEST_CASE("a suspension on a wait that has ended resumes the task at once", "[waits]") {
    Waiter mesh(true);
    mesh.begin_wait(TaskWait::sleep("nap", 0s));
    CHECK(mesh.ends_within(1s));
    CHECK(values_of(mesh.task.steps) == R"({"nap":null})");
}

TEST_CASE("an await times out, and its wait stays open", "[waits]") {
    Waiter mesh(false);
    mesh.open(mesh.task, TaskWait::event("payment", {"paid"}));
    const WaitsAwaitAsk briefly{mesh.task.award, {"payment"}, {.timeout = 500ms}};
    const WaitReport report = must(mesh.reply(3, briefly));
    CHECK((report.counts && report.steps.empty()));
    mesh.publish({"paid", 1});
    CHECK(values_of(must(mesh.reply(3, briefly)).steps) == R"({"payment":1})");
}

TEST_CASE("a suspension frees no slot while the borrower of that slot runs", "[waits]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run first = mesh.begin(ann);
    const TaskWait wait = TaskWait::event("go", {"go"});
    mesh.open(first, wait);
    mesh.call(3, WaitsAwaitAsk{first.award, {"go"}});
    mesh.offer(job("borrower"));
    const Run borrower = mesh.next(ann);
    mesh.suspend(first, wait);
    mesh.offer(job("third"));
    CHECK_FALSE(mesh.next_within(ann, 1s));
    mesh.finish(borrower);
    CHECK(mesh.next(ann).key == "third");
}

TEST_CASE("a waiting handler frees its slot and its permit", "[waits]") {
    Mesh mesh;
    mesh.apply({{"skills", Map{{"work", Map{{"max_running", 1}}}}}});
    Worker ann = mesh.serve(3);
    const Run first = mesh.begin(ann);
    const TaskWait wait = TaskWait::event("go", {"go"});
    mesh.open(first, wait);
    const CallId busy = mesh.call(3, WaitsAwaitAsk{first.award, {"go"}, {.idle = false}});
    mesh.offer(job("other"));
    CHECK_FALSE(mesh.next_within(ann, 1s));
    mesh.end_call(3, busy);

    SECTION("an await is answered only when it has the permit back") {
        const CallId idle = mesh.call(3, WaitsAwaitAsk{first.award, {"go"}});
        const Run other = mesh.next(ann);
        mesh.publish({"go", 1});
        mesh.run(1s);
        CHECK(mesh.answers(idle).empty());
        mesh.finish(other);
        CHECK(must(mesh.answer<WaitReport>(idle)).steps.size() == 1);
    }
    SECTION("a suspension") {
        mesh.suspend(first, wait);
        CHECK(mesh.next(ann).key == "other");
    }
}

TEST_CASE("a question is asked once, and its answer ends the wait", "[waits]") {
    Waiter mesh(GENERATE(false, true));
    mesh.open(mesh.task, question());
    mesh.run_again();
    mesh.begin_wait(question());
    const std::string id = mesh.shown_wait("human").subject;
    CHECK(id.starts_with("task-" + mesh.task.award.task + "-"));
    CHECK(must(mesh.reply(1, QuestionListAsk{})).questions.size() == 1);
    CHECK(error_of(mesh.reply(1, QuestionOpenAsk{{id, "mine?"}})) == "question_malformed");
    must(mesh.reply(2, QuestionAnswerAsk{id, {"yes", "eve"}}));
    const TaskStep step = mesh.end_of_wait();
    CHECK(step.value == Value("yes"));
    CHECK(step.details["by"] == Value("eve"));
    mesh.requeue_after_failure();
    CHECK(values_of(mesh.task.steps) == R"({"ok":"yes"})");
}

TEST_CASE("a question that expires gives its default", "[waits]") {
    Waiter mesh(GENERATE(false, true));
    mesh.begin_wait(
        TaskWait::human("ok", {.text = "refund?", .default_answer = "no", .within = 2s}));
    const TaskStep step = mesh.end_of_wait();
    CHECK(step.value == Value("no"));
    CHECK(step.details["state"] == Value("expired"));
}

TEST_CASE("the open questions of a task are withdrawn when it ends", "[waits]") {
    Waiter mesh(true);
    mesh.open(mesh.task, question());
    const std::string id = must(mesh.reply(3, QuestionListAsk{})).questions.at(0).id;
    SECTION("done") {
        mesh.finish(mesh.task);
    }
    SECTION("cancelled while it is suspended") {
        mesh.begin_wait(question());
        mesh.run(2s);
        must(mesh.reply(2, TaskCancelAsk{"job", ""}));
    }
    SECTION("dead-lettered; after a requeue it asks again") {
        mesh.fail_for_good(mesh.task);
        must(mesh.reply(1, QuestionWaitAsk{id}));
        must(mesh.reply(1, DeadLetterRequeueAsk{"job"}));
        mesh.task = mesh.next(mesh.ann);
        mesh.begin_wait(question());
        CHECK(mesh.shown_wait("human").subject != id);
    }
    CHECK(must(mesh.reply(1, QuestionWaitAsk{id})).state == QuestionState::withdrawn);
}

TEST_CASE("a subtask is offered once, and its result ends the wait", "[waits]") {
    Waiter mesh(GENERATE(false, true));
    const bool is_large = GENERATE(false, true);
    const Value payload = is_large ? large('p') : Value(1);
    const Value result = is_large ? large('r') : Value(2);
    const TaskWait wait = TaskWait::subtask("part", {.skill = "help", .payload = payload});
    mesh.open(mesh.task, wait);
    mesh.run_again();
    mesh.begin_wait(wait);
    const std::string id = mesh.shown_wait("subtask").task;
    CHECK(mesh.show(id).parent == mesh.task.award.task);
    CHECK(must(mesh.reply(2, TaskSearchAsk{{.follows = "job"}})).tasks.size() == 1);

    Worker bob = mesh.serve(2, "bob", "help");
    const Run part = mesh.next(bob);
    CHECK((part.payload == payload));
    CHECK_FALSE(mesh.reply(0, TaskOfferAsk{job(part.key, "help")}));
    mesh.finish(part, result);
    const TaskStep step = mesh.end_of_wait();
    CHECK((step.value == result));
    CHECK(step.details["id"] == Value(id));
    CHECK(step.details["worker"] == Value("bob"));
    CHECK_FALSE(mesh.next_within(bob, 500ms));
}

TEST_CASE("a requeue runs the failed subtasks again, and keeps the others", "[waits]") {
    Waiter mesh(GENERATE(false, true));
    Worker bob = mesh.serve(2, "bob", "help");
    mesh.open(mesh.task, subtask("unread"));
    mesh.fail(mesh.task);
    mesh.finish(mesh.next(bob), 1);
    mesh.task = mesh.next(mesh.ann);
    mesh.begin_wait(subtask());
    const Run failed = mesh.next(bob);
    mesh.fail_for_good(failed);
    CHECK(mesh.end_of_wait().details["state"] == Value("dead"));
    mesh.run_again();
    CHECK(mesh.open(mesh.task, subtask()).at(0).details["state"] == Value("dead"));

    mesh.requeue_after_failure();
    CHECK(values_of(mesh.open(mesh.task, subtask("unread"))) == R"({"unread":1})");
    mesh.begin_wait(subtask());
    const Run again = mesh.next(bob);
    CHECK(again.payload == Value("part"));
    CHECK(again.key == failed.key);
    mesh.finish(again, 2);
    CHECK(mesh.end_of_wait().value == Value(2));
}

TEST_CASE("a full pool of dead letters evicts no subtask that its parent could resume", "[waits]") {
    Waiter mesh(true);
    mesh.apply({{"storage", Map{{"dead_letters", 3}, {"when_dead_letters_full", "drop"}}}});
    Worker bob = mesh.serve(2, "bob", "help");
    mesh.begin_wait(subtask());
    const Run failed = mesh.next(bob);
    mesh.fail_for_good(failed);
    CHECK(mesh.end_of_wait().details["state"] == Value("dead"));
    const auto fail_others = [&](const std::string& prefix, int count) {
        for (int number = 0; number < count; ++number)
            mesh.fail_for_good(mesh.begin(bob, job(prefix + std::to_string(number), "help")));
        mesh.run(12s);  // the coordinator lists its latest ends until its next tick
    };
    const auto is_kept = [&](const Run& task) {
        return mesh.reply(1, TaskShowAsk{task.award.task}).has_value();
    };
    fail_others("early", 4);
    CHECK(is_kept(failed));
    mesh.fail_for_good(mesh.task);
    fail_others("late", 0);
    CHECK((is_kept(failed) || !is_kept(mesh.task)));
    fail_others("later", 3);
    CHECK_FALSE((is_kept(failed) || is_kept(mesh.task)));
}

TEST_CASE("the end of a task cancels its subtasks at any depth", "[waits]") {
    Waiter mesh(GENERATE(false, true));
    Worker bob = mesh.serve(2, "bob", "help");
    mesh.begin_wait(subtask());
    const Run child = mesh.next(bob);
    mesh.suspend(child, subtask());
    const Run grandchild = mesh.next(bob);
    mesh.run(2s);
    must(mesh.reply(0, TaskCancelAsk{"job", ""}));
    CHECK(mesh.end_of(child.award.task).state == TaskState::cancelled);
    CHECK(mesh.end_of(grandchild.award.task).state == TaskState::cancelled);
    CHECK_FALSE(mesh.next_within(bob, 100ms));
    CHECK(bob.stops == std::vector{TaskStop::lost, TaskStop::cancelled});
}

TEST_CASE("a requeue cancels suspended subtasks at voters that missed the parent's end",
          "[waits]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    Worker bob = mesh.serve(3, "bob", "help");
    const Run parent = mesh.begin(ann, job(), 3);
    mesh.open(parent, subtask());
    const Run child = mesh.next(bob);
    mesh.suspend(child, TaskWait::sleep("nap", 1h));
    mesh.run(3s);
    mesh.lost = {Kind::progress};
    mesh.fail_for_good(parent);
    mesh.run(100ms);
    REQUIRE(mesh.dormant(0) == 1);
    must(mesh.reply(3, DeadLetterRequeueAsk{"job"}));
    mesh.next(ann);
    mesh.lost.clear();
    CHECK(mesh.end_of(child.award.task).state == TaskState::cancelled);
}

}  // namespace
}  // namespace starling::node::step_mesh::step_waits_test
