// The cost of a task with its subtasks, through discarded runs, pruned logs and lost nodes.
#include "features/overview/calls.hpp"
#include "node/calls/costs.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::step_mesh::task_costs_test {
namespace {

struct Team : Mesh {
    using Mesh::Mesh;

    Worker attach(const std::string& agent, std::size_t index, double bid) {
        WorkerOptions options({"work"}, 1, agent);
        options.build = agent;
        options.bid = Bid{.cost = bid};
        options.repeatable = true;
        const Worker attached{index, call(index, TaskServeAsk{options})};
        run(100ms);
        return attached;
    }

    bool use(const Run& task, const std::string& model, std::uint64_t input,
             const std::string& id = {}) {
        return must(reply(task.node, UsageReportAsk{task.award, {model, input, 1, 0, 5ms, id}}))
            .counts;
    }

    // Offers a subtask of this skill, and returns its run.
    Run descend(const Run& parent, Worker& worker, const std::string& skill) {
        open(parent, TaskWait::subtask(skill, {.skill = skill}));
        return next(worker);
    }

    // "job" has a subtask "mid", which has a subtask "leaf". They use 100, 20 and 3 input tokens.
    void complete_tree() {
        Worker ann = serve(0);
        Worker bob = serve(0, "bob", "mid");
        Worker cy = serve(0, "cy", "leaf");
        const Run root = begin(ann);
        const Run mid = descend(root, bob, "mid");
        const Run leaf = descend(mid, cy, "leaf");
        for (const auto& [task, input] : {std::pair(leaf, 3U), {mid, 20U}, {root, 100U}}) {
            REQUIRE(use(task, "m", input));
            record(task, "ask", std::string(3000, 'r'));
            finish(task);
            run(1s);
        }
    }

    TaskCost cost(const std::string& task = "job", std::size_t index = 0) {
        return must(reply(index, TaskCostAsk{task}));
    }
};

// "agent model requests input output" for each line.
std::string tokens_of(const TaskCost& cost) {
    std::string text;
    for (const ModelCost& line : cost.models) {
        text += line.agent + ' ' + line.model;
        for (const std::uint64_t count : {line.requests, line.input_tokens, line.output_tokens})
            text += ' ' + std::to_string(count);
        text += ';';
    }
    return text;
}

// "agent settled unsettled" for each line.
std::string amounts_of(const TaskCost& cost) {
    std::string text;
    for (const LimitCost& line : cost.limits)
        text += line.agent + ' ' + line.settled.text() + ' ' + line.unsettled.text() + ';';
    return text;
}

std::string gaps_of(const TaskCost& cost) {
    CHECK(cost.partial == !cost.missing.empty());
    std::string text;
    for (const MissingCost& each : cost.missing) text += name_of(each.why);
    return text;
}

RunChoices spending(const Run& task, ChoiceKind how, const std::string& amount) {
    return {{TaskChoice{.number = task.replay.value().next_choice,
                        .how = how,
                        .name = "budget",
                        .value = Map{{"spent", amount}}}}};
}

const std::string whole_tree = "ann m 1 100 1;bob m 1 20 1;cy m 1 3 1;";

TEST_CASE("a cost includes subtasks at any depth, at every node and after a restart", "[costs]") {
    Team mesh;
    mesh.complete_tree();
    if (GENERATE(false, true)) mesh.restart_all();
    const TaskCost cost = mesh.cost("job", GENERATE(0U, 3U));
    CHECK(tokens_of(cost) == whole_tree);
    CHECK(cost.input_tokens == 123);
    CHECK(cost.output_tokens == 3);
    CHECK(gaps_of(cost).empty());
    REQUIRE(cost.tree.size() == 3);
    CHECK(cost.tree[2].skill == "leaf");
    CHECK(cost.tree[2].parent == cost.tree[1].id);
    CHECK(cost.tree[1].input_tokens == 20);
    CHECK(cost.took >= cost.tree[2].took + 1s);  // a voter dates an end when it hears of it
    REQUIRE(cost.agents.size() == 3);
    CHECK(cost.agents[0].runs == 1);
    CHECK(cost.agents[0].took >= 2s);
    CHECK(mesh.cost(cost.tree[1].id).input_tokens == 23);
    CHECK(error_of(mesh.reply(0, TaskCostAsk{"other"})) == "task_not_found");
}

TEST_CASE("the tokens of a discarded run count for the agent that spent them", "[costs]") {
    Team mesh;
    Worker cheap = mesh.attach("cheap", 3, 1);
    Worker dear = mesh.attach("dear", 2, 10);
    const Run first = mesh.begin(cheap);
    REQUIRE(mesh.use(first, "small", 10));
    mesh.record(first, "ask", "a guess");
    if (GENERATE(false, true)) {
        mesh.kill(3);
    } else {
        must(mesh.reply(3, TaskDeclineAsk{first.award, "too hard"}));
    }
    const Run second = mesh.next(dear);
    REQUIRE(second.steps.empty());
    REQUIRE(mesh.use(second, "large", 200));
    mesh.record(second, "ask", "the answer");
    mesh.finish(second);
    const TaskCost cost = mesh.cost();
    CHECK(tokens_of(cost) == "cheap small 1 10 1;dear large 1 200 1;");
    CHECK(cost.agents.size() == 2);
    CHECK(gaps_of(cost).empty());
}

TEST_CASE("a requeue keeps the cost, and a new offer of the key begins at zero", "[costs]") {
    Team mesh;
    Worker ann = mesh.serve(3);
    Worker bob = mesh.serve(2, "bob", "mid");
    const Run first = mesh.begin(ann);
    const Run mid = mesh.descend(first, bob, "mid");
    REQUIRE(mesh.use(mid, "m", 20));
    mesh.finish(mid);
    REQUIRE(mesh.use(first, "m", 100));
    mesh.fail_for_good(first);
    REQUIRE(mesh.end_of().state == TaskState::dead);
    std::string expected = "ann m 2 105 2;bob m 1 20 1;";
    if (GENERATE(false, true)) {
        must(mesh.reply(1, DeadLetterRequeueAsk{"job", GENERATE("", "mid")}));
    } else {
        TaskOffer again = job();
        again.if_dead = IfDead::restart;
        mesh.offer(again);
        expected = "ann m 1 5 1;";
    }
    REQUIRE(mesh.use(mesh.next(ann), "m", 5));
    CHECK(tokens_of(mesh.cost()) == expected);
    CHECK(gaps_of(mesh.cost()).empty());
}

TEST_CASE("a report counts once for each id, and also after a cancellation", "[costs]") {
    Team mesh;
    Worker ann = mesh.serve(3);
    const Run task = mesh.begin(ann);
    for (const char* id : {"a", "a", "", ""}) REQUIRE(mesh.use(task, "m", 10, id));
    must(mesh.reply(1, TaskCancelAsk{"job", ""}));
    mesh.run(500ms);
    CHECK_FALSE(mesh.use(task, "m", 10, "a"));
    CHECK_FALSE(mesh.use(task, "m", 7, "b"));
    mesh.run(2s);
    CHECK(tokens_of(mesh.cost()) == "ann m 4 37 4;");
}

TEST_CASE("a report that is repeated after a restart of its node counts once", "[costs]") {
    Team mesh;
    Worker ann = mesh.serve(3);
    REQUIRE(mesh.use(mesh.begin(ann), "m", 10, "a"));
    mesh.restart_all();
    ann = mesh.serve(3);
    REQUIRE(mesh.use(mesh.next(ann), "m", 10, "a"));
    CHECK(tokens_of(mesh.cost()) == "ann m 1 10 1;");
}

TEST_CASE("a malformed report, and one for a task without a key, are refused", "[costs]") {
    Team mesh(1);
    Worker ann = mesh.serve(0);
    const Run task = mesh.begin(ann, job(""));
    const auto refusal = [&](const ModelUsage& usage) {
        return error_of(mesh.reply(0, UsageReportAsk{task.award, usage}));
    };
    CHECK(refusal({"", 1, 1}) == "usage_malformed");
    CHECK(refusal({std::string(257, 'm'), 1, 1}) == "usage_malformed");
    CHECK(refusal({"m", UINT64_MAX, 1}) == "usage_malformed");
    CHECK(refusal({"m", 1, 1, 2}) == "usage_malformed");
    CHECK(refusal({"m", 1, 1}) == "needs_key");
    CHECK(gaps_of(mesh.cost(task.award.task)).empty());
}

TEST_CASE("a later settlement replaces an earlier one, and charges are added", "[costs]") {
    Team mesh;
    must(mesh.reply(1, LimitSetAsk{"llm", LimitAmount::whole(1000)}));
    Worker ann = mesh.serve(3);
    const Run first = mesh.begin(ann);
    REQUIRE(mesh.open(first, TaskWait::reserve("budget", "llm", LimitAmount::whole(100))).size() ==
            1);
    CHECK(amounts_of(mesh.cost()) == "ann 0 100;");
    std::string expected = "ann 0 0;bob 32.5 0;";
    if (GENERATE(false, true)) {
        must(mesh.reply(
            3, CallsBeginAsk{first.award, {}, {}, spending(first, ChoiceKind::settled, "40")}));
        CHECK(amounts_of(mesh.cost()) == "ann 40 0;");
        expected = "ann 32.5 0;bob 0 0;";
    }
    mesh.dismiss(ann);
    Worker bob = mesh.serve(3, "bob");
    const Run second = mesh.next(bob);
    for (int sent = 0; sent < 2; ++sent)
        must(mesh.reply(3, TaskChargeAsk{second.award, {"llm", {2'500'000}, "once"}}));
    must(mesh.reply(3,
                    TaskFinishAsk{second.award, 1, spending(second, ChoiceKind::released, "30")}));
    CHECK(amounts_of(mesh.cost()) == expected);
    mesh.run(2s);
    CHECK(must(mesh.reply(1, LimitShowAsk{"llm", 4s})).spent.text() == "32.5");
}

TEST_CASE("a task knows its cost when its steps are pruned and it is archived", "[costs]") {
    Team mesh;
    mesh.apply({{"storage", Map{{"finished_tasks", 100}, {"steps", "64K"}}}});
    mesh.complete_tree();
    Worker dan = mesh.serve(0, "dan", "batch");
    for (int number = 0; number < 30; ++number) {
        const Run task = mesh.begin(dan, job(std::to_string(number), "batch"));
        mesh.record(task, "first", std::string(3000, 'r'));
        mesh.finish(task);
    }
    mesh.run(15s);
    REQUIRE(mesh.show().steps.empty());
    SECTION("at once") {}
    SECTION("after a restart") {
        mesh.restart_all();
    }
    SECTION("at a new voter") {
        mesh.kill(1);
        mesh.run(limits::voter_replaced_after + 20s);
        mesh.kill(0);
        mesh.kill(2);
        mesh.run(10s);
    }
    const TaskCost cost = mesh.cost("job", 3);
    CHECK(tokens_of(cost) == whole_tree);
    CHECK(cost.tasks == 3);
}

TEST_CASE("a dropped dead letter knows its cost", "[costs]") {
    Team mesh;
    Worker ann = mesh.serve(3);
    const Run task = mesh.begin(ann);
    REQUIRE(mesh.use(task, "m", 10));
    mesh.record(task, "ask", 1);
    mesh.fail_for_good(task);
    REQUIRE(mesh.end_of().state == TaskState::dead);
    must(mesh.reply(1, DeadLetterDropAsk{"job"}));
    mesh.run(3s);
    CHECK(mesh.rows(0, Table::task_steps) == 0);
    CHECK(tokens_of(mesh.cost()) == "ann m 1 10 1;");
}

TEST_CASE("a cost is partial when a subtask is forgotten", "[costs]") {
    Team mesh;
    mesh.apply({{"skills", Map{{"leaf", Map{{"keep", "1h"}}}}}});
    mesh.complete_tree();
    mesh.run(3s);
    mesh.skip(2h);
    mesh.run(5s);
    const TaskCost cost = mesh.cost();
    CHECK(cost.input_tokens == 120);
    REQUIRE(gaps_of(cost) == "forgotten");
    CHECK(cost.missing[0].task == cost.tree.at(1).id);
}

TEST_CASE("a cost is exact with a quorum of the voters, and partial without", "[costs]") {
    Team mesh(3);
    mesh.complete_tree();
    mesh.kill(1);
    CHECK(gaps_of(mesh.cost()).empty());
    CHECK(tokens_of(mesh.cost()) == whole_tree);
    mesh.kill(2);
    CHECK_THAT(gaps_of(mesh.cost()), Catch::StartsWith("unreachable"));
}

TEST_CASE("a cost is partial when a task has used too many models", "[costs]") {
    Team mesh(1);
    Worker ann = mesh.serve(0);
    const Run task = mesh.begin(ann);
    for (char letter = 'a'; letter < 'k'; ++letter)
        REQUIRE(mesh.use(task, std::string(256, letter), 1'000'000'000'000));
    mesh.finish(task);
    mesh.restart_all();
    CHECK(gaps_of(mesh.cost()) == "too_large");
}

TEST_CASE("a check is part of the cost of its task", "[costs]") {
    Team mesh;
    Worker ann = mesh.serve(3);
    Worker bob = mesh.serve(2, "bob", "review");
    TaskOffer checked = job();
    checked.check = "review";
    mesh.finish(mesh.begin(ann, checked));
    const Run review = mesh.next(bob);
    REQUIRE(mesh.use(review, "judge", 30));
    mesh.finish(review, Map{{"accept", true}});
    REQUIRE(mesh.end_of().state == TaskState::done);
    CHECK(tokens_of(mesh.cost()) == "bob judge 1 30 1;");
    CHECK(gaps_of(mesh.cost()).empty());
}

TEST_CASE("the overview times a task from its offer to its result", "[costs][overview]") {
    Team mesh;
    mesh.offer();
    mesh.run(4s);
    Worker ann = mesh.serve(3);
    mesh.suspend(mesh.next(ann), TaskWait::sleep("nap", 6s));
    mesh.finish(mesh.next(ann));
    const OverviewSkill skill = must(mesh.reply(1, OverviewAsk{30min})).skills.at(0);
    CHECK(skill.duration_max.value() < 1s);
    CHECK(skill.tasks == 1);
    CHECK(skill.task_p50.value() >= 10s);
    CHECK(skill.task_max.value() < 20s);
}

}  // namespace
}  // namespace starling::node::step_mesh::task_costs_test
