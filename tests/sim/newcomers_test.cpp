// Members that join while a simulated mesh runs.
#include "sim/checks/admission_check.hpp"
#include "sim/plan/flaw.hpp"
#include "sim/plan/swarm.hpp"
#include "sim/plan/text.hpp"
#include "sim/run.hpp"
#include "sim/shrink/smaller_plan.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>

namespace starling::sim::newcomers_test {
namespace {

using namespace std::chrono_literals;

// Seven nodes, of which five vote.
Plan plan_with(const std::string& faults) {
    const auto plan = plan_from("[run] seed=1 nodes=7 duration=60s healed_at=30s\n" + faults);
    REQUIRE(plan);
    return *plan;
}

std::string flaw_with(const std::string& faults) {
    const auto plan = plan_from("[run] seed=1 nodes=7 duration=60s healed_at=30s\n" + faults);
    return plan ? "" : plan.error().message;
}

bool all_ready(const World& world) {
    for (std::uint32_t host = 0; host < world.plan().nodes; ++host) {
        if (!world.host(host).ready()) return false;
    }
    return true;
}

TEST_CASE("who joins runs once a member has admitted it, not before", "[sim][newcomers]") {
    World world(plan_with("[at 10s] join node 7"));
    world.run_until(10s);
    CHECK(world.host(6).state() == ProcessState::down);
    world.run_until(12s);
    CHECK(world.host(6).state() == ProcessState::running);
    world.run_until(15s);
    CHECK(all_ready(world));
}

TEST_CASE("an operator whose member dies asks another one", "[sim][newcomers]") {
    const std::string crashes =
        "[at 10s] join node 7\n"
        "[at 10.00001s] crash node 1 for 9s\n[at 10.00001s] crash node 2 for 9s\n"
        "[at 10.00001s] crash node 3 for 9s\n[at 10.00001s] crash node 4 for 9s\n"
        "[at 10.00001s] crash node 5 for 9s\n[at 10.00001s] crash node 6 for 9s\n";
    World world(plan_with(crashes));
    world.run_until(19s);
    CHECK(world.host(6).state() == ProcessState::down);
    world.run_until(25s);
    CHECK(all_ready(world));
}

TEST_CASE("members join while others are cut off, and all agree in the end", "[sim][newcomers]") {
    const Report report = run(plan_with(
        "[at 8s] partition {1,2} | {3-7} for 15s\n[at 10s] join node 6\n[at 12s] join node 7"));
    CHECK(report.ok());
    CHECK(report.faults.struck(FaultKind::join) == 2);
    CHECK(report.invariants.at("newcomers_get_in").checks == 2);
}

TEST_CASE("a plan with a newcomer that votes, or that joins twice, is refused",
          "[sim][newcomers]") {
    CHECK(flaw_with("[at 1s] join node 6").empty());
    CHECK_THAT(flaw_with("[at 1s] join node 5"),
               Catch::Contains("names node 5, which is a voter: only nodes from 6 on can join"));
    CHECK_THAT(flaw_with("[at 1s] join node 6\n[at 2s] join node 6"),
               Catch::Contains("names node 6, which has already joined"));
}

TEST_CASE("a newcomer that votes in a smaller mesh is there from its beginning",
          "[sim][newcomers]") {
    const Plan plan = plan_with("[at 1s] join node 6\n[at 2s] join node 7");
    const Plan smaller = with_hosts(plan, Places{0, 1, 2, 3, 5, 6});
    CHECK(newcomers_of(smaller) == std::vector<std::uint32_t>{5});
    CHECK_FALSE(flaw_of(smaller));
    CHECK(newcomers_of(folded(plan, 6)) == std::vector<std::uint32_t>{5});
    CHECK(newcomers_of(folded(plan, 3)).empty());
}

TEST_CASE("a certificate is a stranger's until its operator begins", "[sim][newcomers]") {
    const Plan plan = plan_with("[at 2s] join node 7");
    const Identities identities = make_identities(plan.seed, plan.nodes);
    const Identity& newcomer = identities.nodes[6];
    TraceRecord learned{Event::certificate_learned, 2, {}};
    learned.fields = {newcomer.key.id().prefix(), newcomer.curve.prefix()};
    for (const bool early : {true, false}) {
        Findings findings;
        AdmissionCheck check(plan, identities, findings);
        if (early) check.on_traced(0, learned, 1s);
        check.on_fault(plan.faults[0], Phase::begins, 2s);
        check.on_traced(0, learned, 3s);
        CHECK(findings.clean() != early);
    }
}

TEST_CASE("a newcomer that never gets in breaks an invariant", "[sim][newcomers]") {
    const Plan plan = plan_with("[at 2s] join node 7");
    for (const bool starts : {true, false}) {
        Findings findings;
        AdmissionCheck check(plan, make_identities(plan.seed, plan.nodes), findings);
        CHECK_FALSE(check.next_time());
        check.on_fault(plan.faults[0], Phase::begins, 2s);
        if (starts) check.on_started(6, Boot{1}, 3s);
        if (check.next_time()) check.on_time(*check.next_time());
        CHECK(findings.clean() == starts);
    }
}

TEST_CASE("in some plans of a swarm hosts join, and each is possible", "[sim][newcomers]") {
    std::size_t with = 0;
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        SwarmOptions options;
        options.nodes = 9;
        options.seed = seed;
        const auto plan = swarm_plan(options);
        REQUIRE(plan);
        INFO("seed " << seed);
        CHECK_FALSE(flaw_of(*plan));
        with += newcomers_of(*plan).empty() ? 0U : 1U;
    }
    CHECK(with > 25);
    CHECK(with < 100);
}

}  // namespace
}  // namespace starling::sim::newcomers_test
