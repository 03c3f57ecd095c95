// Tasks that depend on others: graphs, start times, acceptance checks and deadlocks.
#include "node/calls/listings.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::step_mesh::task_graphs_test {
namespace {

TaskOffer after(const std::string& key, Names earlier, TaskWhen when = TaskWhen::done) {
    TaskOffer offer = job(key);
    offer.after = std::move(earlier);
    offer.when = when;
    return offer;
}

TEST_CASE("a task runs after its predecessors, with their results", "[graphs]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run a = mesh.begin(ann, job("a"));
    const std::string b = mesh.offer(job("b"), 1);
    mesh.offer(after("c", {"a", b}), GENERATE(2U, 3U));
    mesh.finish(a, large('a'));
    const Run second = mesh.next(ann);
    mesh.run(2s);
    const TaskInfo waiting = mesh.show("c");
    CHECK((waiting.state == TaskState::waiting && waiting.why == "dependency"));
    CHECK(waiting.after == Names{a.award.task, b});
    REQUIRE(waiting.waits.size() == 1);
    CHECK(waiting.waits[0].task == b);
    CHECK(must(mesh.reply(3, TaskSearchAsk{{.follows = "a"}})).tasks.at(0).key == "c");

    mesh.finish(second, 2);
    const Run c = mesh.next(ann);
    REQUIRE(c.inputs.size() == 2);
    CHECK((c.inputs[0].name == "a" && c.inputs[0].value == large('a')));
    CHECK((c.inputs[1].name == b && c.inputs[1].value == Value(2)));
    CHECK((c.steps.empty() && c.attempt == 1));
}

TEST_CASE("`when` decides what follows the end of the predecessors", "[graphs]") {
    using State = TaskState;
    const auto [when, ending, expected] = GENERATE(table<TaskWhen, State, State>({
        {TaskWhen::done, State::done, State::running},
        {TaskWhen::done, State::dead, State::dead},
        {TaskWhen::done, State::cancelled, State::dead},
        {TaskWhen::failed, State::done, State::cancelled},
        {TaskWhen::failed, State::dead, State::running},
        {TaskWhen::failed, State::cancelled, State::running},
        {TaskWhen::ended, State::done, State::running},
        {TaskWhen::ended, State::dead, State::running},
        {TaskWhen::ended, State::cancelled, State::running},
    }));
    const bool is_offered_first = GENERATE(true, false);
    CAPTURE(name_of(when), name_of(ending), is_offered_first);
    Mesh mesh;
    Worker ann = mesh.serve(3);
    mesh.finish(mesh.begin(ann, job("good")), 1);
    const Run doubtful = mesh.begin(ann, job("doubtful"));
    if (is_offered_first) mesh.offer(after("job", {"good", "doubtful"}, when), 3);
    if (ending == State::cancelled) must(mesh.reply(0, TaskCancelAsk{"doubtful", ""}));
    if (ending == State::done) mesh.finish(doubtful, 2);
    if (ending != State::done) mesh.fail_for_good(doubtful);
    if (!is_offered_first) mesh.offer(after("job", {"good", "doubtful"}, when), 3);

    if (expected == State::running) {
        CHECK(values_of(mesh.next(ann).inputs) ==
              (ending == State::done ? R"({"doubtful":2,"good":1})" : R"({"good":1})"));
        return;
    }
    const TaskInfo ended = mesh.end_of();
    CHECK(ended.state == expected);
    CHECK(ended.executions == 0);
    if (expected == State::dead)
        CHECK_THAT(ended.why, Catch::StartsWith("dependency: task doubtful "));
}

TEST_CASE("a task starts no earlier than at_ms", "[graphs]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run a = mesh.begin(ann, job("a"));
    TaskOffer offer = after("job", GENERATE(Names{}, Names{"a"}));
    offer.at_ms = wall_ms(mesh.now().wall) + 3000;
    mesh.offer(offer);
    mesh.finish(a);
    CHECK_FALSE(mesh.next_within(ann, 2s));
    CHECK(mesh.show().why == "sleep");
    mesh.finish(mesh.next(ann));
    CHECK(wall_ms(mesh.now().wall) >= offer.at_ms);
    CHECK(wall_ms(mesh.now().wall) < offer.at_ms + 200);

    offer.key = "past";
    CHECK(mesh.begin(ann, offer).steps.empty());
}

TEST_CASE("an offer with wrong predecessors is refused", "[graphs]") {
    Mesh mesh;
    const std::size_t node = GENERATE(0U, 3U);
    const auto refusal = [&](const TaskOffer& offer) {
        return error_of(mesh.reply(node, TaskOfferAsk{offer}));
    };
    mesh.offer(job("a"), 1);
    mesh.offer(after("b", {"a"}), 1);
    CHECK(refusal(after("c", {"a", "typo"})) == "task_not_found");
    CHECK(refusal(after("c", {"c"})) == "task_not_found");
    CHECK(refusal(after("a", {"b"})) == "key_differs");
    CHECK(refusal(after("c", {}, TaskWhen::ended)) == "invalid");
    CHECK(refusal(after("c", Names(limits::task_predecessors + 1, "a"))) == "invalid");
    CHECK(must(mesh.reply(node, TaskListAsk{})).tasks.size() == 2);
}

TEST_CASE("a task gets the results of 256 predecessors", "[graphs]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    Names keys;
    while (keys.size() < limits::task_predecessors) {
        mesh.finish(mesh.begin(ann, job(keys.emplace_back(std::to_string(keys.size())))),
                    large('r', 1000));
    }
    CHECK(mesh.begin(ann, after("job", keys)).inputs.size() == keys.size());
}

TEST_CASE("a requeue with dependents revives a diamond in order", "[graphs]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run top = mesh.begin(ann, job("top"));
    const std::string left = mesh.offer(after("left", {"top"}), 1);
    const std::string right = mesh.offer(after("right", {"top"}), 2);
    const std::string bottom = mesh.offer(after("bottom", {"top", "left", "right"}), 3);
    mesh.offer(after("cleanup", {"top"}, TaskWhen::failed));
    mesh.fail_for_good(top);
    mesh.fail_for_good(mesh.next(ann));  // the cleanup is dead for a reason of its own
    for (const char* key : {"left", "right", "bottom", "cleanup"}) {
        REQUIRE(mesh.end_of(key).state == TaskState::dead);
    }

    const RequeuedTasks requeued = must(mesh.reply(GENERATE(0U, 3U), GraphRequeueAsk{"top"}));
    CHECK(requeued.count == 4);
    CHECK(requeued.tasks ==
          Names{top.award.task, std::min(left, right), std::max(left, right), bottom});
    for (int i = 0; i < 3; ++i) {
        const Run run = mesh.next(ann);
        CHECK(run.inputs.size() == (i == 0 ? 0 : 1));
        mesh.finish(run, run.key);
    }
    CHECK(values_of(mesh.next(ann).inputs) == R"({"left":"left","right":"right","top":"top"})");
    CHECK(mesh.show("cleanup").state == TaskState::dead);
    CHECK(error_of(mesh.reply(0, GraphRequeueAsk{"top"})) == "task_not_found");
    CHECK(error_of(mesh.reply(0, GraphRequeueAsk{"typo"})) == "task_not_found");
}

// ---- acceptance checks

struct Reviewed : Mesh {
    Run begin_checked(const Value& payload = "draft") {
        TaskOffer offered = job();
        offered.payload = payload;
        offered.attempts = 2;
        offered.check = "review";
        return begin(ann, offered);
    }

    void judge(bool accepts, const std::string& reason = {}) {
        finish(next(eve), Map{{"accept", accepts}, {"reason", reason}});
    }

    Worker ann = serve(3);
    Worker eve = serve(2, "eve", "review");
};

TEST_CASE("a result counts only when the check accepts it", "[checks]") {
    Reviewed mesh;
    const bool is_large = GENERATE(false, true);
    const Value payload = is_large ? large('p') : Value("draft");
    const Value result = is_large ? large('r') : Value("text");
    const Run first = mesh.begin_checked(payload);
    mesh.finish(first, result);
    const Run review = mesh.next(mesh.eve);
    CHECK((review.payload == Value(Map{{"data", payload}, {"result", result}, {"worker", "ann"}})));
    mesh.run(2s);
    const TaskInfo waiting = mesh.show();
    CHECK((waiting.state == TaskState::waiting && waiting.why == "check"));
    CHECK_FALSE(waiting.result);
    CHECK(mesh.show(review.award.task).parent == first.award.task);

    mesh.kill(3);
    mesh.finish(review, Map{{"accept", true}});
    const TaskInfo done = mesh.end_of();
    CHECK(done.state == TaskState::done);
    CHECK((done.result == result));
    CHECK(done.worker == "ann");
}

TEST_CASE("a rejected result is an attempt, and its reason reaches the next run", "[checks]") {
    Reviewed mesh;
    mesh.finish(mesh.begin_checked(), 1);
    mesh.judge(false, "too short");
    const Run second = mesh.next(mesh.ann);
    CHECK(second.feedback == Names{"too short"});
    CHECK((second.attempt == 2 && second.steps.empty()));
    mesh.finish(second, 2);
    mesh.judge(false, "too long");
    const TaskInfo dead = mesh.end_of();
    CHECK((dead.state == TaskState::dead && dead.why == "rejected: too long"));

    must(mesh.reply(1, DeadLetterRequeueAsk{"job"}));
    const Run third = mesh.next(mesh.ann);
    CHECK(third.feedback == Names{"too short", "too long"});
    mesh.finish(third, 3);
    mesh.judge(false, "close");
    mesh.finish(mesh.next(mesh.ann), 4);
    mesh.judge(true);
    CHECK(mesh.end_of().result == Value(4));
}

TEST_CASE("no agent checks its own result", "[checks]") {
    Reviewed mesh;
    mesh.dismiss(mesh.eve);
    Worker also_ann = mesh.serve(1, "ann", "review");
    mesh.finish(mesh.begin_checked(), 1);
    CHECK_FALSE(mesh.next_within(also_ann, 2s));
    mesh.eve = mesh.serve(2, "eve", "review");
    mesh.judge(true);
    CHECK(mesh.end_of().state == TaskState::done);
}

TEST_CASE("a check without a verdict dead-letters the task", "[checks]") {
    Reviewed mesh;
    mesh.finish(mesh.begin_checked(), 1);
    const Run review = mesh.next(mesh.eve);
    const bool fails = GENERATE(false, true);
    if (fails) mesh.fail_for_good(review);
    if (!fails) mesh.finish(review, Map{{"accept", "yes"}});
    const TaskInfo dead = mesh.end_of();
    CHECK(dead.state == TaskState::dead);
    CHECK_THAT(dead.why, Catch::StartsWith("check: task " + review.award.task) &&
                             Catch::Contains(fails ? "dead-lettered" : "no boolean"));
}

// ---- deadlocks

// Each of these tasks runs on its own node.
struct Ring : Mesh {
    explicit Ring(std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) {
            const std::string name = std::to_string(i);
            Worker worker = serve(i, name, name);
            runs.push_back(begin(worker, job(name, name), 3));
        }
    }

    // The handler of one task offers the key of another, and waits for its end.
    CallId wait_for(std::size_t waiter, std::size_t awaited) {
        TaskOffer offered = job(runs[awaited].key, runs[awaited].skill);
        offered.within = runs[waiter].award.task;
        const CallId waiting = call(waiter, TaskOfferAsk{offered, true});
        must(answer<TaskInfo>(waiting));
        return waiting;
    }

    std::vector<Run> runs{};
};

TEST_CASE("the youngest offer in a cycle ends with deadlock", "[deadlocks]") {
    const std::size_t count = GENERATE(1U, 2U, 3U);
    Ring mesh(count);
    std::vector<CallId> waits;
    for (std::size_t i = 0; i < count; ++i) waits.push_back(mesh.wait_for(i, (i + 1) % count));
    const auto victim = mesh.answer<TaskInfo>(waits.back(), 1);
    REQUIRE(error_of(victim) == "deadlock");
    CHECK(victim.error().code == ErrorCode::conflict);
    Names cycle{mesh.runs.back().award.task};
    for (std::size_t i = 0; i + 1 < count; ++i) cycle.push_back(mesh.runs[i].award.task);
    CHECK(victim.error().cycle == cycle);

    mesh.run(4s);
    for (std::size_t i = count - 1; i > 0; --i) {
        mesh.finish(mesh.runs[i]);
        CHECK(must(mesh.answer<TaskInfo>(waits[i - 1], 1)).state == TaskState::done);
    }
}

TEST_CASE("a chain of waiting tasks is no deadlock", "[deadlocks]") {
    Ring mesh(3);
    mesh.end_call(2, mesh.wait_for(2, 0));
    const CallId first = mesh.wait_for(0, 1);
    const CallId second = mesh.wait_for(1, 2);
    mesh.run(8s);
    CHECK((mesh.answers(first).size() == 1 && mesh.answers(second).size() == 1));
    CHECK(mesh.show("0").waits.at(0).task == mesh.runs[1].award.task);
}

TEST_CASE("a handler that waits for its own dependent is in a deadlock", "[deadlocks]") {
    Ring mesh(1);
    TaskOffer dependent = after("later", {"0"});
    dependent.within = mesh.runs[0].award.task;
    const auto victim = mesh.answer<TaskInfo>(mesh.call(0, TaskOfferAsk{dependent, true}), 1);
    REQUIRE(error_of(victim) == "deadlock");
    CHECK(victim.error().cycle.size() == 2);
}

}  // namespace
}  // namespace starling::node::step_mesh::task_graphs_test
