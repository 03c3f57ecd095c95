// When another agent starts a task afresh, and what becomes of the discarded runs.
#include "auction/task/task.hpp"
#include "base/limits.hpp"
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

    void meet_outage(const Run& task, Duration delay) {
        must(reply(task.node, TaskFailAsk{task.award, "a 429", true, delay, {}, {}, 1h}));
    }

    // Begins a task that has an answer of the cheap model, and an effect.
    Run begin_mixed(bool answers_first = true) {
        Run task = begin(cheap);
        if (answers_first) answer_with(task, "cheap");
        record(task, "tool", 1);
        if (!answers_first) answer_with(task, "cheap");
        return task;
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

TEST_CASE("a task with answers and effects waits for its busy agent", "[afresh]") {
    Rivals mesh("a");
    const Run first = mesh.begin_mixed(GENERATE(true, false));
    const int end = GENERATE(0, 1, 2);
    if (end == 0) mesh.meet_outage(first, 2s);
    if (end == 1) must(mesh.reply(first.node, TaskFailAsk{first.award, "later", true, 2s}));
    if (end == 2) mesh.suspend(first, TaskWait::sleep("rest", 2s));
    const Run other = mesh.begin(mesh.cheap, job("other"));
    CHECK_FALSE(mesh.next_within(mesh.dear, 5s));
    mesh.finish(other);
    mesh.fail(mesh.next(mesh.cheap));
    CHECK(mesh.next(mesh.cheap).key == "job");
    mesh.dismiss(mesh.cheap);
    CHECK(mesh.next(mesh.dear).steps.size() >= 2);
}

TEST_CASE("no other agent continues answers and effects after a decline", "[afresh]") {
    Rivals mesh("a");
    mesh.decline(mesh.begin_mixed());
    if (GENERATE(false, true)) mesh.dismiss(mesh.cheap);
    CHECK_FALSE(mesh.next_within(mesh.dear, 10s));
    const Divergence shown = mesh.show().diverged.value();
    CHECK_THAT(shown.reason, Contains("cheap has declined"));
    CHECK_THAT(shown.next, Contains("--afresh"));
    must(mesh.order_fresh_start());
    CHECK(mesh.next(mesh.dear).steps.empty());
}

TEST_CASE("a final decline dead-letters a task with answers and effects", "[afresh]") {
    Rivals mesh("a");
    mesh.decline(mesh.begin_mixed(), true);
    CHECK(mesh.end_of().why == "failed: too hard");
    mesh.dismiss(mesh.cheap);
    must(mesh.reply(1, DeadLetterRequeueAsk{"job"}));
    CHECK_FALSE(mesh.next_within(mesh.dear, 3s));
}

TEST_CASE("the stop of another agent name does not bar the owner", "[afresh]") {
    Rivals mesh("a");
    mesh.begin_mixed();
    mesh.dismiss(mesh.cheap);
    const Run second = mesh.next(mesh.dear);
    const RunChoices stop{.diverged = Divergence{.reason = "another step"}};
    must(mesh.reply(second.node, TaskDeclineAsk{second.award, "another step", stop}));
    CHECK_FALSE(mesh.next_within(mesh.dear, 3s));
    CHECK(mesh.show().why == "diverged");
    mesh.cheap = mesh.attach({"a", "cheap"}, 1, 3);
    mesh.finish(mesh.next(mesh.cheap));
}

TEST_CASE("a rejected result goes to the next agent, unless the task has effects", "[afresh]") {
    Rivals mesh("a");
    Worker twin = mesh.attach({"a", "cheap"}, 2, 1);
    Worker reviewer = mesh.serve(1, "editor", "review");
    TaskOffer checked = job();
    checked.check = "review";
    const Run first = mesh.begin(mesh.cheap, checked);
    const bool has_effect = GENERATE(false, true);
    mesh.answer_with(first, "cheap");
    if (has_effect) mesh.record(first, "tool", 1);
    must(mesh.reply(first.node, TaskFinishAsk{first.award, "cheap"}));
    mesh.finish(mesh.next(reviewer), Map{{"accept", false}, {"reason", "too short"}});
    const Run second = mesh.next(has_effect ? mesh.cheap : mesh.dear);
    CHECK(second.steps.size() == (has_effect ? 2U : 0U));
    CHECK(second.feedback == std::vector<std::string>{"too short"});
    CHECK_FALSE(mesh.next_within(twin, 1s));
}

TEST_CASE("an agent that has declined waits while another one has an outage", "[afresh]") {
    Rivals mesh("a");
    const Run first = mesh.begin(mesh.cheap);
    mesh.answer_with(first, "cheap");
    mesh.decline(first);
    mesh.meet_outage(mesh.next(mesh.dear), 130s);
    CHECK_FALSE(mesh.next_within(mesh.cheap, 125s));
    mesh.run(5s);
    mesh.finish(mesh.next(mesh.dear));
    CHECK(mesh.show().fresh_starts == 1);
}

TEST_CASE("a decline lifts the limit of fresh starts once for each agent", "[afresh]") {
    Rivals mesh(GENERATE("a", "b"));
    mesh.offer();
    for (int run = 0; run < 6; ++run) {
        const Run task = mesh.next(run % 2 == 0 ? mesh.cheap : mesh.dear);
        CHECK(task.steps.empty());
        mesh.answer_with(task, run);
        if (run < 4) mesh.postpone(task);
        if (run >= 4) mesh.decline(task);
    }
    mesh.dismiss(mesh.dear);
    CHECK_FALSE(mesh.next_within(mesh.cheap, 130s));
}

TEST_CASE("the last decline of an agent outlasts later attempts", "[afresh]") {
    auction::Attempts attempts;
    for (std::uint32_t round = 1; round <= 100; ++round) {
        auction::Epoch epoch;
        epoch.round = round;
        auction::Attempt& attempt = auction::attempt_of(attempts, epoch, {});
        attempt.end = auction::AttemptEnd::unwanted;
        attempt.worker.agent = round == 1 ? "cheap" : "dear";
    }
    CHECK(attempts.size() == limits::attempts_kept);
    CHECK((attempts.front().worker.agent == "cheap" && attempts.back().epoch.round == 100));
}

TEST_CASE("the delay of an outage holds back only its agent", "[afresh]") {
    Rivals mesh;
    mesh.meet_outage(mesh.begin(mesh.cheap), 40s);
    const auto second = mesh.next_within(mesh.dear, 3s);
    REQUIRE(second);
    mesh.decline(*second, true);
    CHECK_FALSE(mesh.next_within(mesh.cheap, 30s));
    CHECK(mesh.show().why == "backoff");
    CHECK(mesh.next_within(mesh.cheap, 15s));
}

TEST_CASE("the delay of a handler's own retry holds back every agent", "[afresh]") {
    Rivals mesh;
    const Run first = mesh.begin(mesh.cheap);
    must(mesh.reply(first.node, TaskFailAsk{first.award, "later", true, 20s}));
    CHECK_FALSE(mesh.next_within(mesh.dear, 15s));
    CHECK(mesh.next_within(mesh.dear, 10s));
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
    if (end == 5) {
        sent.choices.push_back({.number = 3,
                                .how = ChoiceKind::settled,
                                .name = "budget",
                                .value = Map{{"spent", 30}}});
    }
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
