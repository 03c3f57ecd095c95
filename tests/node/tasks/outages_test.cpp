// Whole nodes whose workers fall silent: the cause of a death, runs that return, and keep_worker.
#include "features/output/calls.hpp"
#include "node/calls/costs.hpp"
#include "tests/node/step_mesh.hpp"

namespace starling::node::step_mesh::outages_test {
namespace {

using Stops = std::vector<TaskStop>;

Map keeping(Map rules) {
    rules.try_emplace("keep_worker", "60s");
    return {{"skills", Map{{"work", rules}}}};
}

// The task runs at ann's node, which does not vote. Then bob is free.
struct Trip : Mesh {
    explicit Trip(std::size_t coordinator = 0, const Map& policy = {}) {
        queues_behind_hello = true;
        if (!policy.empty()) apply(policy);
        first = begin(ann, job(), coordinator);
        run(1s);
        bob = serve(1, "bob");
    }

    void cut_off() {
        cuts = [](std::size_t, std::size_t higher) { return higher == 3; };
    }

    // Also collects the notices of both workers.
    void heal() {
        cuts = [](std::size_t, std::size_t) { return false; };
        REQUIRE_FALSE(next_within(ann, 15s));
        REQUIRE_FALSE(next_within(bob, 1ms));
    }

    Worker ann = serve(3);
    Worker bob;
    Run first;
};

TEST_CASE("an attempt ends as crashed only if its node refuses connections", "[outages]") {
    Trip mesh;
    mesh.dials_time_out = GENERATE(false, true);
    mesh.kill(3);
    mesh.next(mesh.bob);
    CHECK(mesh.show().attempts.at(0).outcome == (mesh.dials_time_out ? "lease_lost" : "crashed"));
}

TEST_CASE("a run that returns goes on, and can then record steps", "[outages]") {
    Trip mesh(GENERATE(0U, 3U));
    mesh.cut_off();
    const Run second = mesh.next(mesh.bob);
    mesh.heal();
    CHECK(mesh.ann.stops.empty());
    CHECK(mesh.bob.stops == Stops{TaskStop::lost});
    CHECK_FALSE(must(mesh.reply(1, StepRecordAsk{second.award, "pay", "bob's"})).counts);
    mesh.record(mesh.first, "pay", "ann's");
    mesh.finish(mesh.first, "there");
    CHECK(mesh.end_of().worker == "ann");
}

TEST_CASE("a task with a start time goes back to its run too", "[outages]") {
    Trip mesh;
    mesh.finish(mesh.first);
    mesh.dismiss(mesh.bob);
    TaskOffer later = job("later");
    later.at_ms = wall_ms(mesh.now().wall) + 500;
    const Run first = mesh.begin(mesh.ann, later);
    mesh.run(1s);
    mesh.bob = mesh.serve(1, "bob");
    mesh.cut_off();
    mesh.next(mesh.bob);
    mesh.heal();
    CHECK(mesh.bob.stops == Stops{TaskStop::lost});
    mesh.finish(first);
}

TEST_CASE("a run is fenced if the newer one has a step, output or usage", "[outages]") {
    Trip mesh;
    mesh.cut_off();
    const Run second = mesh.next(mesh.bob);
    SECTION("a step") {
        mesh.record(second, "pay", 1);
    }
    SECTION("output") {
        must(mesh.reply(1, EmitAsk{{Emission{second.award, {{"half way"}}}}}));
    }
    SECTION("usage") {
        REQUIRE(must(mesh.reply(1, UsageReportAsk{second.award, {"model", 10, 1}})).counts);
    }
    mesh.run(2s);
    mesh.heal();
    CHECK(mesh.ann.stops == Stops{TaskStop::lost});
    CHECK(mesh.bob.stops.empty());
    CHECK_FALSE(must(mesh.reply(3, TaskFinishAsk{mesh.first.award, "ann's"})).counts);
    mesh.finish(second);
}

TEST_CASE("the policy lets a silent worker keep its task", "[outages]") {
    Trip mesh(GENERATE(0U, 3U), keeping({}));
    mesh.record(mesh.first, "load", 1);
    mesh.cut_off();
    CHECK_FALSE(mesh.next_within(mesh.bob, 20s));
    mesh.heal();
    mesh.record(mesh.first, "unload", 2);
    mesh.finish(mesh.first);
    CHECK(mesh.end_of().attempts.size() == 1);
}

TEST_CASE("a crash moves a kept task long before its time is over", "[outages]") {
    Trip mesh(GENERATE(0U, 3U), keeping({}));
    mesh.kill(3);
    CHECK(mesh.next_within(mesh.bob, 10s));
}

TEST_CASE("keep_worker needs a time, and a skill without limits", "[outages]") {
    CHECK(must(Policy::parse(keeping({}))).keep_worker("work") == 60s);
    for (const Map& rules : {Map{{"max_running", 1}}, Map{{"rate", "1/s"}},
                             Map{{"keep_worker", "31d"}}, Map{{"keep_worker", 60}}}) {
        const auto policy = Policy::parse(keeping(rules));
        REQUIRE_FALSE(policy);
        CHECK_THAT(policy.error().message, Catch::Contains("skills.work.keep_worker"));
    }
    for (const Value& time : {Value("0s"), Value("31d"), Value(60), Value()}) {
        const auto policy = Policy::parse(keeping({{"keep_worker", time}}));
        REQUIRE_FALSE(policy);
        CHECK_THAT(policy.error().message, Catch::Contains("at most 30d"));
    }
}

}  // namespace
}  // namespace starling::node::step_mesh::outages_test
