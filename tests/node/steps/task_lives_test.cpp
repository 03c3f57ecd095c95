// Tests that shelved subtasks, offer sources and running handlers survive the end of a task's life.
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::step_mesh::task_lives_test {
namespace {

TaskWait payout(const Value& amount = 9) {
    return TaskWait::subtask("payout", {.skill = "help", .payload = amount});
}

// A running parent, whose running subtask has recorded a step.
struct Family : Mesh {
    explicit Family(std::size_t count = 4)
        : Mesh(count), ann(serve(count - 1)), bob(serve(0, "bob", "help")), parent(begin(ann)) {
        open(parent, payout());
        child = next(bob);
        record(child, "pay", 9);
    }

    void end_parent() {
        fail_for_good(parent);
        REQUIRE(end_of("job", 0).state == TaskState::dead);
        run(1s);
    }

    void requeue_parent() {
        must(reply(0, DeadLetterRequeueAsk{"job"}));
        parent = next(ann);
    }

    void expect_same_child() {
        const Run again = next(bob);
        CHECK(again.key == child.key);
        CHECK(values_of(again.steps) == R"({"pay":9})");
        child = again;
    }

    Worker ann;
    Worker bob;
    Run parent;
    Run child;
};

TEST_CASE("a requeued parent resumes its subtask with its id and steps", "[lives]") {
    Family mesh;
    const bool has_failed = GENERATE(false, true);
    if (has_failed) mesh.fail_for_good(mesh.child);
    mesh.end_parent();
    mesh.fail(mesh.child);
    const TaskInfo stopped = mesh.show(mesh.child.key);
    CHECK(stopped.state == (has_failed ? TaskState::dead : TaskState::cancelled));
    CHECK(stopped.resumable == !has_failed);
    CHECK(must(mesh.reply(1, DeadLetterListAsk{})).tasks.size() == (has_failed ? 2U : 1U));
    mesh.restart_all();
    mesh.ann = mesh.serve(3);
    mesh.bob = mesh.serve(0, "bob", "help");
    mesh.requeue_parent();
    mesh.suspend(mesh.parent, payout());
    mesh.expect_same_child();
    mesh.suspend(mesh.child, TaskWait::sleep("nap", 2s));  // the voters now look at its parent
    mesh.finish(mesh.next(mesh.bob), 1);
    CHECK(values_of(mesh.next(mesh.ann).steps) == R"({"payout":1})");
}

TEST_CASE("a subtask that was cancelled or has changed is replaced", "[lives]") {
    Family mesh;
    const bool is_cancelled = GENERATE(false, true);
    if (is_cancelled) must(mesh.reply(1, TaskCancelAsk{mesh.child.key, ""}));
    mesh.end_parent();
    mesh.fail(mesh.child);
    mesh.requeue_parent();
    mesh.open(mesh.parent, payout(is_cancelled ? 9 : 900));
    const Run other = mesh.next(mesh.bob);
    CHECK((other.key != mesh.child.key && other.steps.empty()));
}

TEST_CASE("a resumed subtask gets the time that its requeued parent has left", "[lives]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    const Run late = mesh.begin(ann, {.skill = "work", .key = "job", .deadline = 3s});
    mesh.run(2s);
    mesh.open(late, payout());
    mesh.run(2s);
    mesh.fail(late);
    must(mesh.reply(0, DeadLetterRequeueAsk{"job"}));
    mesh.open(mesh.next(ann), payout());
    Worker bob = mesh.serve(0, "bob", "help");
    const Duration left = mesh.next(bob).deadline_left;
    CHECK((left > 2s && left < 3s));
}

TEST_CASE("a subtask that is shelved while its parent waits is resumed", "[lives]") {
    Family mesh;
    const bool is_suspended = GENERATE(false, true);
    if (is_suspended) mesh.suspend(mesh.parent, payout());
    must(mesh.reply(1, TaskCancelAsk{mesh.child.key, "a late voter", true}));
    mesh.fail(mesh.child);
    if (is_suspended) mesh.suspend(mesh.next(mesh.ann), payout());
    mesh.expect_same_child();
}

TEST_CASE("a subtask that is requeued alone runs while its parent is dead", "[lives]") {
    Family mesh;
    mesh.fail_for_good(mesh.child);
    mesh.end_parent();
    must(mesh.reply(1, DeadLetterRequeueAsk{mesh.child.key}));
    mesh.expect_same_child();
    mesh.suspend(mesh.child, TaskWait::sleep("nap", 2s));
    mesh.finish(mesh.next(mesh.bob), 1);
    mesh.requeue_parent();
    CHECK(values_of(mesh.open(mesh.parent, payout())) == R"({"payout":1})");
}

TEST_CASE("a shelved subtask is stored for as long as its parent", "[lives]") {
    Family mesh(1);
    mesh.end_parent();
    mesh.fail(mesh.child);
    const auto pass_day = [&] {
        mesh.skip(25h);
        mesh.run(1s);
    };
    pass_day();
    pass_day();
    SECTION("which is requeued") {
        mesh.requeue_parent();
        mesh.open(mesh.parent, payout());
        mesh.expect_same_child();
    }
    SECTION("which is dropped") {
        must(mesh.reply(0, DeadLetterDropAsk{"job"}));
        mesh.run(1s);
        pass_day();
        CHECK(error_of(mesh.reply(0, TaskShowAsk{mesh.child.key})) == "task_not_found");
    }
}

TEST_CASE("a clean-up task waits for the handlers below its predecessor", "[lives]") {
    Family mesh;
    mesh.suspend(mesh.child, payout());
    const Run grandchild = mesh.next(mesh.bob);
    mesh.offer({.skill = "clean", .key = "clean", .after = {"job"}, .when = TaskWhen::failed});
    Worker cid = mesh.serve(1, "cid", "clean");
    must(mesh.reply(1, TaskCancelAsk{"job", ""}));
    const bool is_parent_last = GENERATE(false, true);
    mesh.run(1s);
    mesh.fail(is_parent_last ? grandchild : mesh.parent);
    CHECK_FALSE(mesh.next_within(cid, 3s));
    mesh.fail(is_parent_last ? mesh.parent : grandchild);
    CHECK(mesh.next_within(cid, 2s));
}

TaskOffer from(const std::string& source, IfDead if_dead = IfDead::restart) {
    return {.skill = "work", .key = "job", .if_dead = if_dead, .source = source};
}

TEST_CASE("only a new offer removes the steps of a dead letter", "[lives]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const auto fail = [&](const Run& task) {
        mesh.record(task, "pay", 9);
        mesh.fail_for_good(task);
        REQUIRE(mesh.end_of().state == TaskState::dead);
    };
    const auto is_kept = [&](const TaskOffer& offer, std::size_t node) {
        return must(mesh.reply(node, TaskOfferAsk{offer})).state == TaskState::dead;
    };
    const Run first = mesh.begin(ann, from("first"));
    mesh.offer(from("at its coordinator"), 0);
    mesh.offer(from("elsewhere"), 3);
    fail(first);
    CHECK(is_kept(from("first"), 0));
    CHECK(is_kept(from("at its coordinator"), 1));
    CHECK(is_kept(from("elsewhere"), 3));
    CHECK(is_kept(from("new", IfDead::keep), 2));

    const Run resumed = mesh.begin(ann, from("second", IfDead::resume), 1);
    CHECK(resumed.steps.size() == 1);
    fail(resumed);
    CHECK(is_kept(from("second", IfDead::resume), 2));

    const Run restarted = mesh.begin(ann, from("third"), 2);
    CHECK(restarted.steps.empty());
    fail(restarted);
    CHECK(is_kept(from("first"), 3));
}

TEST_CASE("a repeated offer shows a task that has just ended as ended", "[lives]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    mesh.finish(mesh.begin(ann), 7);
    for (const std::size_t node : {0U, 3U}) {
        const TaskInfo again = must(mesh.reply(node, TaskOfferAsk{job()}));
        CHECK((again.state == TaskState::done && again.result == Value(7)));
        CHECK(mesh.show("job", node).state == TaskState::done);
    }
}

TEST_CASE("an attempt survives the crash of its coordinator and its worker", "[lives]") {
    Mesh mesh;
    const bool is_local = GENERATE(true, false);
    Worker ann = mesh.serve(3);
    mesh.begin(ann, job(), is_local ? 3 : 0);
    mesh.run(is_local ? 20ms : 300ms);
    mesh.restart_all();
    ann = mesh.serve(1);
    CHECK(mesh.next(ann).attempt == 2);
    CHECK(mesh.show().attempts.at(0).outcome == (is_local ? "crashed" : "superseded"));
}

TEST_CASE("a call at a displaced coordinator learns of the task's end", "[lives]") {
    Mesh mesh;
    mesh.offer(job(), 3);
    const CallId waiting = mesh.call(3, TaskWatchAsk{"job"});
    mesh.run(100ms);
    mesh.drops = [](std::size_t, std::size_t to, Kind kind) {
        return to == 3 && (kind == Kind::cancel || kind == Kind::granted);
    };
    must(mesh.reply(0, TaskCancelAsk{"job", ""}));
    mesh.run(100ms);
    mesh.drops = {};
    CHECK(must(mesh.answer<TaskInfo>(waiting)).state == TaskState::cancelled);
}

// The others have taken node 3's task and dead-lettered it. Node 3 has noticed nothing.
struct Displaced : Mesh {
    Displaced() {
        offer(job(), 3);
        run(100ms);
        isolate_coordinator();
        ann = serve(0);
        fail_for_good(next(ann));
        REQUIRE(end_of("job", 0).state == TaskState::dead);
        drops = [](std::size_t, std::size_t to, Kind kind) {
            return to == 3 && kind == Kind::granted;
        };
        run(3s);
    }

    void isolate_coordinator() {
        drops = [](std::size_t from, std::size_t to, Kind) { return (from == 3) != (to == 3); };
    }

    Worker ann;
};

TEST_CASE("an offer at a displaced coordinator retries the dead letter", "[lives]") {
    Displaced mesh;
    TaskOffer again = job();
    again.if_dead = GENERATE(IfDead::restart, IfDead::resume, IfDead::keep);
    mesh.offer(again, 3);
    CHECK(mesh.next_within(mesh.ann, 3s).has_value() == (again.if_dead != IfDead::keep));
}

TEST_CASE("a displaced coordinator without a quorum does not trust its own state", "[lives]") {
    Displaced mesh;
    mesh.isolate_coordinator();
    const auto offered = mesh.reply(3, TaskOfferAsk{job()});
    CHECK((!offered && offered.error().name == "offer_unknown"));
    CHECK(mesh.reply(3, DeadLetterRequeueAsk{"job"}).error().name == "no_quorum");
    CHECK(mesh.reply(3, DeadLetterDropAsk{"job"}).error().name == "no_quorum");
}

TEST_CASE("a queued task gets the local worker whose hold for a bid has ended", "[node][tasks]") {
    Mesh mesh;
    Worker worker = mesh.serve(1);
    mesh.run(500ms);
    mesh.drops = [](std::size_t, std::size_t to, Kind kind) {
        return kind == Kind::propose && to == 3;
    };
    mesh.offer(job("first"), 3);
    mesh.run(20ms);
    const std::string second = mesh.offer(job("second"), 1);
    mesh.run(20ms);
    mesh.serve(1, "bob", "other");  // the coordinator looks at its queues in vain
    mesh.run(20ms);
    must(mesh.reply(3, TaskCancelAsk{"first", ""}));
    const auto run = mesh.next_within(worker, 3s);
    REQUIRE(run);
    CHECK(run->award.task == second);
}

}  // namespace
}  // namespace starling::node::step_mesh::task_lives_test
