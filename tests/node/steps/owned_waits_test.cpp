// The locks, reservations and votes of tasks, when nodes fail.
// python/tests/steps/test_task_resources.py has their use in handlers.
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::step_mesh::owned_waits_test {
namespace {

const TaskWait lock = TaskWait::lock("lock", "customers/7");

TaskWait budget(std::int64_t amount) {
    return TaskWait::reserve("budget", "refunds", LimitAmount::whole(amount));
}

RunChoices release(const std::string& name, const Value& value = {}) {
    return {{TaskChoice{.how = ChoiceKind::released, .name = name, .value = value}}};
}

std::string free_amount(Mesh& mesh) {
    return must(mesh.reply(1, LimitShowAsk{"refunds", 4s})).free.text();
}

bool has_records(Mesh& mesh, const std::string& prefix) {
    return !must(mesh.reply(1, ListAsk{prefix, ""})).entries.empty();
}

TEST_CASE("a lock and its queue survive a restart of the mesh", "[owned]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run first = mesh.begin(ann, job("first"));
    REQUIRE(mesh.open(first, lock).size() == 1);
    mesh.suspend(first, TaskWait::event("never", {"never"}));
    for (const char* key : {"second", "third"}) mesh.suspend(mesh.begin(ann, job(key)), lock);
    mesh.restart_all();
    ann = mesh.serve(3);
    CHECK_FALSE(mesh.next_within(ann, 3s));
    CHECK(mesh.show("second").why == "lock");
    const TaskLock held = must(mesh.reply(2, TaskLocksAsk{})).locks.at(0);
    CHECK((held.holder == first.award.task && held.waiting == 2));

    must(mesh.reply(1, TaskCancelAsk{"first", ""}));
    for (const char* key : {"second", "third"}) {
        const Run run = mesh.next(ann);
        CHECK((run.key == key && run.steps.size() == 1));
        mesh.finish(run);
    }
    mesh.run(3s);
    CHECK_FALSE(has_records(mesh, "starling/lock/"));
}

TEST_CASE("a cancelled task keeps its lock until its handler has stopped", "[owned]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    Worker bob = mesh.serve(2, "bob", "other");
    const Run first = mesh.begin(ann);
    mesh.open(first, lock);
    mesh.suspend(mesh.begin(bob, job("second", "other")), lock);
    must(mesh.reply(1, TaskCancelAsk{"job", ""}));
    CHECK_FALSE(mesh.next_within(bob, 3s));
    mesh.fail(first);
    CHECK(mesh.next(bob).steps.size() == 1);
}

TEST_CASE("the node dead-letters a requeued task whose lock another has held", "[owned]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    for (const char* key : {"job", "other"}) {
        const Run run = mesh.begin(ann, job(key));
        REQUIRE(mesh.open(run, lock).size() == 1);
        mesh.record(run, "read", 1);
        mesh.fail_for_good(run);
        mesh.run(3s);
    }
    must(mesh.reply(0, DeadLetterRequeueAsk{"job"}));
    CHECK(error_of(mesh.reply(0, WaitOpenAsk{mesh.next(ann).award, lock})) == "lock_interrupted");
    CHECK(mesh.end_of("job", 0).state == TaskState::dead);
}

TEST_CASE("the queue of a lock has room for 1,000 requests", "[owned]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    CallsBeginAsk all{mesh.begin(ann).award};
    for (int i = 0; i < 1000; ++i)
        all.waits.push_back(TaskWait::lock(std::to_string(i), "customers/7"));
    const BeginReport report = must(mesh.reply(0, all));
    CHECK((report.refused.empty() && report.steps.size() == 1));
    CHECK(error_of(mesh.reply(0, WaitOpenAsk{all.award, lock})) == "lock_queue_full");
}

TEST_CASE("a settlement reaches a node that was down until after the task", "[owned]") {
    Mesh mesh;
    must(mesh.reply(1, LimitSetAsk{"refunds", LimitAmount::whole(1000)}));
    Worker ann = mesh.serve(3);
    const Run first = mesh.begin(ann);
    REQUIRE(mesh.open(first, budget(100)).size() == 1);
    mesh.kill(3);
    Worker bob = mesh.serve(2, "bob");
    const Run second = mesh.next(bob);
    must(mesh.reply(2, TaskFinishAsk{second.award, 1, release("budget", Map{{"spent", "80"}})}));
    CHECK(mesh.end_of().state == TaskState::done);
    mesh.run(15s);
    mesh.restart_all();
    mesh.run(8s);
    CHECK(free_amount(mesh) == "920");
    CHECK_FALSE(has_records(mesh, "starling/hold/"));
}

TEST_CASE("a reservation waits for a node that has the rest of its limit", "[owned]") {
    Mesh mesh;
    must(mesh.reply(1, LimitSetAsk{"refunds", LimitAmount::whole(1000)}));
    must(mesh.reply(3, ReserveAsk{"refunds", LimitAmount::whole(100), {"other"}}));
    mesh.kill(3);
    Worker ann = mesh.serve(2);
    mesh.suspend(mesh.begin(ann), budget(900));
    CHECK(mesh.show().why == "reservation");
    mesh.start(3);
    CHECK(mesh.open(mesh.next(ann), budget(900)).size() == 1);
    CHECK(free_amount(mesh) == "0");
}

TEST_CASE("a vote closes with a dead letter, and opens anew after the requeue", "[owned]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const auto vote = TaskWait::vote("vote", {"pay?", {"yes", "no"}, {"risk"}, {.within = 8s}});
    const Run first = mesh.begin(ann);
    CHECK(mesh.open(first, vote).empty());
    mesh.fail_for_good(first);
    mesh.run(2s);
    must(mesh.reply(1, DeadLetterRequeueAsk{"job"}));
    mesh.suspend(mesh.next(ann), vote);
    const Decision closed = decision_of(mesh.next(ann).steps.at(0)).value();
    CHECK(closed.name.starts_with("task-" + first.award.task + "-1-"));
    CHECK(closed.missing.size() == 1);
}

TEST_CASE("malformed locks and settlements are refused", "[owned]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    const Award award = mesh.begin(ann).award;
    const auto opened = [&](const TaskWait& wait) {
        return error_of(mesh.reply(0, WaitOpenAsk{award, wait}));
    };
    CHECK(opened(lock) == "no error");
    CHECK(opened(budget(1)) == "limit_missing");
    CHECK(opened(TaskWait::lock("budget", "a")) == "step_repeated");
    CHECK(opened(TaskWait::lock("a", "a//b")) == "step_malformed");
    std::uint32_t number = 0;
    for (RunChoices sent : {release("typo"), release("lock", Map{{"spent", 1}}),
                            release("budget", Map{{"spent", "-1"}})}) {
        sent.choices[0].number = number++;
        CHECK(error_of(mesh.reply(0, CallsBeginAsk{award, {}, {}, sent})) == "step_malformed");
        CHECK(mesh.reply(0, CallsBeginAsk{award, {}, {}, sent}));
    }
}

}  // namespace
}  // namespace starling::node::step_mesh::owned_waits_test
