// When another agent starts a task afresh, and what becomes of the discarded runs.
#include "node/calls/builds.hpp"
#include "node/calls/limits.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::step_mesh::fresh_starts_test {
namespace {

using Catch::Contains;

// The cheap agent wins a new task. Both have one slot.
struct Rivals : Mesh {
    explicit Rivals(const std::string& dear_build = "b")
        : cheap(attach({"a", "cheap"}, 1, 3)), dear(attach({dear_build, "dear"}, 10, 2)) {}

    Worker attach(const WorkerCode& code, double cost, std::size_t index, bool repeatable = false) {
        WorkerOptions options({"work"}, 1, code.agent);
        options.build = code.build;
        options.bid = Bid{.cost = cost};
        options.repeatable = repeatable;
        const Worker attached{index, call(index, TaskServeAsk{options})};
        run(100ms);
        return attached;
    }

    void answer_with(const Run& task, const Value& value) {
        REQUIRE(
            must(reply(task.node, StepRecordAsk{task.award, "model", value, {}, {}, true})).counts);
    }

    void decline(const Run& task, bool is_final = false) {
        must(reply(task.node, TaskDeclineAsk{task.award, "too hard", {}, is_final}));
    }

    void postpone(const Run& task) {
        must(reply(task.node, TaskFailAsk{task.award, "an outage", true, 1ms}));
    }

    Result<AcceptedTasks> order_fresh_start() {
        return reply(1, TasksAcceptAsk{{.task = "job", .afresh = true}});
    }

    Worker cheap;
    Worker dear;
};

TEST_CASE("another agent starts afresh after a decline, a failure, an outage or a crash",
          "[afresh]") {
    Rivals mesh(GENERATE("a", "b"));
    const Run first = mesh.begin(mesh.cheap);
    mesh.answer_with(first, "cheap");
    CHECK(mesh.show().repeatable);
    const int end = GENERATE(0, 1, 2, 3);
    if (end == 0) mesh.decline(first);
    if (end == 1) mesh.fail(first);
    if (end == 2) mesh.postpone(first);
    if (end == 3) mesh.dismiss(mesh.cheap);
    const Run second = mesh.next(mesh.dear);
    CHECK(second.steps.empty());
    CHECK(second.replay.value().key_suffix == first.replay.value().key_suffix);
    mesh.answer_with(second, "dear");
    mesh.finish(second);
    const TaskInfo shown = mesh.show();
    CHECK((shown.fresh_starts == 1 && shown.step_count == 1 && shown.steps.size() == 1));
    CHECK((!shown.attempts.front().afresh && shown.attempts.back().afresh));
    CHECK(must(mesh.reply(1, TaskStepAsk{"job", "model"})).value == Value("dear"));
}

TEST_CASE("a task with any other record waits for its build", "[afresh]") {
    Rivals mesh;
    mesh.dismiss(mesh.cheap);
    mesh.cheap = mesh.attach({"a", "cheap"}, 1, 3, true);
    const Run first = mesh.begin(mesh.cheap);
    mesh.record(first, "model", 1);
    CHECK(mesh.show().repeatable);
    TaskChoice began{0, ChoiceKind::began, "pay"};
    began.value = Map{{"repeatable", false}};
    const int record = GENERATE(0, 1, 2, 3, 4);
    if (record == 0) must(mesh.reply(3, StepRecordAsk{first.award, "pay", 1, RunChoices{{began}}}));
    if (record == 1) mesh.save(first, 1);
    if (record == 2) mesh.open(first, TaskWait::sleep("rest", 1h));
    if (record == 3) mesh.open(first, TaskWait::lock("lock", "key"));
    if (record == 4) {
        const RunChoices fallback{
            {began, {1, ChoiceKind::failed, "pay"}, {2, ChoiceKind::began, "excuse"}}};
        must(mesh.reply(3, StepRecordAsk{first.award, "excuse", 1, fallback}));
    }
    mesh.dismiss(mesh.cheap);
    CHECK_FALSE(mesh.next_within(mesh.dear, 3s));
    CHECK_THAT(mesh.show().diverged.value().next, Contains("--afresh"));
}

TEST_CASE("another agent name of the same build continues a task with effects", "[afresh]") {
    Rivals mesh("a");
    const Run first = mesh.begin(mesh.cheap);
    mesh.record(first, "pay", 1);
    mesh.decline(first);
    CHECK(values_of(mesh.next(mesh.dear).steps) == R"({"pay":1})");
}

TEST_CASE("a worker that can continue the records is preferred to a cheaper one", "[afresh]") {
    Rivals mesh;
    Worker twin = mesh.attach({"a", "cheap"}, 100, 1);
    mesh.answer_with(mesh.begin(mesh.cheap), "cheap");
    mesh.dismiss(mesh.cheap);
    CHECK(mesh.next(twin).steps.size() == 1);
}

TEST_CASE("a suspended task waits for its busy owner", "[afresh]") {
    Rivals mesh;
    const Run first = mesh.begin(mesh.cheap);
    mesh.answer_with(first, "cheap");
    mesh.suspend(first, TaskWait::sleep("model/retry-1", 2s));
    const Run other = mesh.begin(mesh.cheap, job("other"));
    CHECK_FALSE(mesh.next_within(mesh.dear, 5s));
    mesh.finish(other);
    CHECK(mesh.next(mesh.cheap).key == "job");
}

TEST_CASE("a task discards answers four times, and then stays with its agent", "[afresh]") {
    Rivals mesh(GENERATE("a", "b"));
    mesh.offer();
    for (int run = 0; run < 5; ++run) {
        const Run task = mesh.next(run % 2 == 0 ? mesh.cheap : mesh.dear);
        mesh.answer_with(task, run);
        mesh.postpone(task);
    }
    CHECK(values_of(mesh.next(mesh.cheap).steps) == R"({"model":4})");
    mesh.dismiss(mesh.cheap);
    CHECK_FALSE(mesh.next_within(mesh.dear, 3s));
    CHECK_THAT(mesh.show().diverged.value().reason, Contains("four times"));
    must(mesh.order_fresh_start());
    CHECK(mesh.next(mesh.dear).steps.empty());
}

TEST_CASE("a fresh start does not reset the count of attempts", "[afresh]") {
    Rivals mesh;
    TaskOffer offer = job();
    offer.attempts = 2;
    mesh.offer(offer);
    for (Worker* worker : {&mesh.cheap, &mesh.dear}) {
        const Run task = mesh.next(*worker);
        mesh.answer_with(task, 1);
        mesh.fail(task);
    }
    CHECK(mesh.end_of().state == TaskState::dead);
}

TEST_CASE("a fresh start ends holds at their settled amount, or else in full", "[afresh]") {
    Rivals mesh;
    must(mesh.reply(1, LimitSetAsk{"tokens", LimitAmount::whole(1000)}));
    const Run first = mesh.begin(mesh.cheap);
    for (const char* name : {"settled", "open"})
        REQUIRE(
            mesh.open(first, TaskWait::reserve(name, "tokens", LimitAmount::whole(100))).size() ==
            1);
    const TaskChoice settled{
        .how = ChoiceKind::settled, .name = "settled", .value = Map{{"spent", "30"}}};
    must(mesh.reply(3, CallsBeginAsk{first.award, {}, {}, {{settled}}}));
    mesh.dismiss(mesh.cheap);
    const Run second = mesh.next(mesh.dear);
    mesh.run(5s);
    CHECK(must(mesh.reply(1, ListAsk{"starling/hold/", ""})).entries.empty());
    CHECK(must(mesh.reply(1, LimitShowAsk{"tokens", 4s})).free.text() == "870");
    CHECK(mesh.open(second, TaskWait::reserve("open", "tokens", LimitAmount::whole(500))).size() ==
          1);
}

// Its runs reserve 400 of 1,000 around the step `model`.
struct Spenders : Rivals {
    Spenders() { must(reply(1, LimitSetAsk{"tokens", LimitAmount::whole(1000)})); }

    Run holding(Worker& worker) {
        Run task = next(worker);
        const TaskWait wait = TaskWait::reserve("budget", "tokens", LimitAmount::whole(400));
        const RunChoices began{
            {{task.replay.value().next_choice++, ChoiceKind::began, "budget", wait.kind}}};
        REQUIRE(must(reply(task.node, WaitOpenAsk{task.award, wait, began})).steps.size() == 1);
        return task;
    }

    static RunChoices tried(const Run& task, ChoiceKind end = ChoiceKind::failed) {
        const std::uint32_t first = task.replay.value().next_choice;
        RunChoices sent{{{first, ChoiceKind::began, "model"}}};
        if (end != ChoiceKind::began) sent.choices.push_back({first + 1, end, "model"});
        return sent;
    }

    void meet_outage(const Run& task, const RunChoices& sent) {
        must(reply(task.node, TaskFailAsk{task.award, "an outage", true, 1ms, sent, {{"model"}}}));
    }

    // What is spent, and what is held.
    std::string counted() {
        run(5s);
        const LimitState limit = must(reply(1, LimitShowAsk{"tokens", 4s}));
        return limit.spent.text() + " " + limit.held.text();
    }
};

TEST_CASE("a fresh start frees a hold only if its steps have failed and its run has passed on",
          "[afresh]") {
    Spenders mesh;
    mesh.offer(job());
    const Run first = mesh.holding(mesh.cheap);
    const int end = GENERATE(0, 1, 2, 3, 4, 5, 6);
    RunChoices sent = Spenders::tried(first);
    if (end == 2) sent = Spenders::tried(first, ChoiceKind::began);
    if (end == 3) sent = Spenders::tried(first, ChoiceKind::gave_up);
    if (end == 4) {
        mesh.answer_with(first, "cheap");
        sent = Spenders::tried(first, ChoiceKind::got);
    }
    if (end == 5)
        sent.choices.push_back({.number = 3,
                                .how = ChoiceKind::settled,
                                .name = "budget",
                                .value = Map{{"spent", 30}}});
    if (end == 1) {
        must(mesh.reply(first.node, TaskDeclineAsk{first.award, "too long", sent, true}));
    } else if (end == 6) {
        must(mesh.reply(first.node, TaskFailAsk{first.award, "broken", true, {}, sent}));
    } else {
        mesh.meet_outage(first, sent);
    }
    mesh.finish(mesh.next(mesh.dear));
    CHECK(mesh.counted() == (end < 2 ? "0 0" : end == 5 ? "30 0" : "400 0"));
}

TEST_CASE("a hold stays unpaid only while each run that continues it passes on", "[afresh]") {
    Spenders mesh;
    mesh.dismiss(mesh.dear);
    mesh.offer(job());
    const Run first = mesh.holding(mesh.cheap);
    mesh.meet_outage(first, Spenders::tried(first));
    Run last = mesh.next(mesh.cheap);
    CHECK(mesh.counted() == "0 400");
    const bool is_lost = GENERATE(false, true);
    const bool ends_in_outage = GENERATE(false, true);
    if (is_lost) {
        mesh.dismiss(mesh.cheap);
        if (ends_in_outage) {
            mesh.cheap = mesh.attach({"a", "cheap"}, 1, 3);
            last = mesh.next(mesh.cheap);
        }
    }
    mesh.dear = mesh.attach({"b", "dear"}, 10, 2);
    if (ends_in_outage) {
        mesh.meet_outage(last, Spenders::tried(last));
    } else if (!is_lost) {
        mesh.fail(last);
    }
    mesh.finish(mesh.next(mesh.dear));
    CHECK(mesh.counted() == (ends_in_outage && !is_lost ? "0 0" : "400 0"));
}

TEST_CASE("a dead letter frees an unpaid hold, and reserves again after a requeue", "[afresh]") {
    Spenders mesh;
    mesh.dismiss(mesh.dear);
    mesh.offer(job());
    const Run first = mesh.holding(mesh.cheap);
    must(mesh.reply(first.node,
                    TaskDeclineAsk{first.award, "too long", Spenders::tried(first), true}));
    CHECK(mesh.counted() == "0 0");
    must(mesh.reply(1, DeadLetterRequeueAsk{"job"}));
    mesh.holding(mesh.cheap);
    CHECK(mesh.counted() == "0 400");
}

TEST_CASE("an ordered fresh start ends locks and subtasks, and happens once", "[afresh]") {
    Rivals mesh;
    mesh.offer(job("idle", "other"));
    CHECK(error_of(mesh.reply(1, TasksAcceptAsk{{.task = "idle", .afresh = true}})) == "invalid");
    CHECK(error_of(mesh.reply(1, TasksAcceptAsk{{.skill = "work", .afresh = true}})) == "invalid");
    const Run first = mesh.begin(mesh.cheap);
    mesh.record(first, "pay", 1);
    mesh.save(first, 7);
    REQUIRE(mesh.open(first, TaskWait::lock("lock", "key")).size() == 1);
    mesh.open(first, TaskWait::subtask("child", {.skill = "other"}));
    CHECK(error_of(mesh.order_fresh_start()) == "invalid");
    mesh.dismiss(mesh.cheap);
    CHECK_FALSE(mesh.next_within(mesh.dear, 2s));
    must(mesh.order_fresh_start());
    const Run second = mesh.next(mesh.dear);
    CHECK((second.steps.empty() && second.saved.is_null()));
    mesh.record(second, "pay", 2);
    mesh.run(3s);
    CHECK(must(mesh.reply(1, TaskLocksAsk{})).locks.empty());
    const auto tasks = must(mesh.reply(1, TaskListAsk{})).tasks;
    CHECK(std::ranges::count(tasks, TaskState::cancelled, &TaskInfo::state) == 1);
    mesh.fail(second);
    const Run third = mesh.next(mesh.dear);
    CHECK((values_of(third.steps) == R"({"pay":2})" && third.saved.is_null()));
}

TEST_CASE("agents that postpone a task take turns", "[afresh]") {
    Rivals mesh;
    mesh.offer();
    for (int run = 0; run < 6; ++run)
        mesh.postpone(mesh.next(run % 2 == 0 ? mesh.cheap : mesh.dear));
}

TEST_CASE("each agent declines for good once, and the task is then dead-lettered", "[afresh]") {
    Rivals mesh;
    Worker twin = mesh.attach({"a", "cheap"}, 2, 1);
    mesh.decline(mesh.begin(mesh.cheap), true);
    mesh.decline(mesh.next(mesh.dear), true);
    CHECK_FALSE(mesh.next_within(twin, 1s));
    const TaskInfo shown = mesh.show();
    CHECK((shown.state == TaskState::dead && shown.why == "failed: too hard"));
    CHECK(shown.attempts.front().outcome == "unable");
    must(mesh.reply(1, DeadLetterRequeueAsk{"job"}));
    mesh.finish(mesh.next(mesh.cheap));
}

TEST_CASE("a task that one agent has declined for good waits for a busy bidder", "[afresh]") {
    Rivals mesh;
    const Run first = mesh.begin(mesh.cheap);
    const Run other = mesh.begin(mesh.dear, job("other"));
    mesh.decline(first, true);
    CHECK_FALSE(mesh.next_within(mesh.cheap, 90s));
    mesh.finish(other);
    CHECK(mesh.next(mesh.dear).key == "job");
}

}  // namespace
}  // namespace starling::node::step_mesh::fresh_starts_test
