// The policy, spares and `Voting` decide who votes, and the status shows it.
#include "node/calls/agreement.hpp"
#include "node/calls/members.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <utility>

namespace starling::node::voters_test {
namespace {

using namespace std::chrono_literals;

using Map = Value::Map;

// Four nodes have three voters, and more have five.
struct Voters : Village {
    Voters(std::size_t count, const Map& rules, bool has_secret = false)
        : Village(count, has_secret) {
        run(1s);
        apply(0, rules);
    }

    void apply(std::size_t node, const Map& rules) {
        const WriteAsk write{{policy_replacement(Map{{"voters", rules}})}};
        REQUIRE(ask<Written>(node, write));
    }

    void restart(std::size_t node, Voting how) {
        kill(node);
        voting = how;
        start(node);
    }

    Status status(std::size_t node) { return ask<Status>(node, StatusAsk{}).value(); }
};

TEST_CASE("a spare replaces a voter, and has its registers and tasks", "[node][voters]") {
    Voters mesh(4, Map{{"replace_after", "1s"}});
    const auto first = mesh.ask<RegisterState>(0, RegisterCasAsk{"leader", Value("ann")});
    const TaskOfferAsk offer{{.skill = "pay", .key = "invoice"}};
    REQUIRE(mesh.ask<TaskInfo>(0, offer));
    CHECK(mesh.status(0).failures_tolerated == 1);
    CHECK(mesh.status(0).spares == 1);
    mesh.kill(0);
    mesh.run(5s);
    CHECK(mesh.status(1).failures_tolerated == 0);  // the spare is too young
    mesh.run(10s);
    CHECK(mesh.status(3).voter);
    CHECK(mesh.status(1).failures_tolerated == 1);
    mesh.kill(1);
    const auto second = mesh.ask<RegisterState>(3, RegisterCasAsk{"leader", Value("bob")});
    CHECK(second.value().version > first.value().version);
    CHECK(mesh.ask<TaskInfo>(3, TaskShowAsk{"invoice"}).value().announcer == mesh.id(0).hex());
    const auto decision =
        mesh.ask<Decision>(3, DecideProposeAsk{{"ship", "?", {"yes", "no"}, "no"}, 5s});
    CHECK(std::ranges::count(decision.value().electors, mesh.id(3).hex()) == 1);
    mesh.start(0);
    mesh.run(2s);
    CHECK_FALSE(mesh.status(0).voter);
}

TEST_CASE("a voter that nobody has met is unavailable, and is replaced", "[node][voters]") {
    Village mesh(4);
    const auto status = [&](std::size_t node) {
        return mesh.ask<Status>(node, StatusAsk{}).value();
    };
    mesh.kill(0);
    mesh.run(1s);
    REQUIRE(status(1).absent == 1);
    CHECK(status(1).voters_available == 2);
    mesh.run(2s);
    const Map policy{{"voters", Map{{"replace_after", "1s"}}}};
    REQUIRE(mesh.ask<Written>(1, WriteAsk{{policy_replacement(policy)}}));
    mesh.run(12s);
    CHECK(status(3).voter);
    CHECK(status(1).voters_available == 3);
    mesh.start(0);
    mesh.run(2s);
    CHECK_FALSE(status(0).voter);
    CHECK(mesh.ask<RegisterState>(0, RegisterCasAsk{"leader", Value("ann")}));
}

TEST_CASE("a new voter counts as available only when it has copied the tasks", "[node][voters]") {
    Voters mesh(4, Map{{"replace_after", "1s"}});
    mesh.lost = {Kind::tasks_given};
    mesh.kill(0);
    mesh.run(20s);
    CHECK(mesh.status(3).voter);
    CHECK(mesh.status(1).voters_available == 2);
    CHECK(mesh.status(3).voters_available == 2);
    mesh.lost.clear();
    REQUIRE(mesh.run_until([&] { return mesh.traced(Event::keys_copied) > 0; }));
    mesh.run(100ms);
    CHECK(mesh.status(1).voters_available == 3);
    CHECK(mesh.status(3).voters_available == 3);
}

TEST_CASE("a node that opts out gets no seat, and gives up the one it has", "[node][voters]") {
    Voters mesh(4, Map{{"replace_after", "1s"}});
    mesh.restart(3, Voting::keep);
    mesh.restart(0, Voting::decline);
    mesh.run(14s);
    CHECK(mesh.status(0).voter);
    CHECK(mesh.status(1).spares == 0);
    mesh.restart(3, Voting::spare);
    mesh.run(14s);
    CHECK_FALSE(mesh.status(0).voter);
    CHECK(mesh.status(3).voter);
    CHECK(mesh.status(0).voters_available == 3);
}

TEST_CASE("a sole voter that opts out hands its seat to a spare", "[node][voters]") {
    Voters mesh(2, Map{{"replace_after", "1s"}});
    const auto first = mesh.ask<RegisterState>(0, RegisterCasAsk{"leader", Value("ann")});
    const TaskOfferAsk offer{{.skill = "pay", .key = "invoice"}};
    REQUIRE(mesh.ask<TaskInfo>(0, offer));
    mesh.restart(0, Voting::decline);
    mesh.run(15s);
    CHECK_FALSE(mesh.status(0).voter);
    CHECK(mesh.status(1).voters == 1);
    mesh.kill(0);
    const auto read = mesh.ask<RegisterState>(1, RegisterGetAsk{"leader", 5s});
    CHECK(read.value().version == first.value().version);
    CHECK(mesh.ask<TaskInfo>(1, TaskShowAsk{"invoice"}).value().announcer == mesh.id(0).hex());
}

TEST_CASE("the policy lowers the number of voters, and auto raises it", "[node][voters]") {
    Voters mesh(5, Map{{"count", 1}});
    mesh.run(10s);
    CHECK(mesh.status(4).voters == 1);
    mesh.apply(4, Map{{"count", "auto"}});
    mesh.run(10s);
    CHECK(mesh.status(4).voters == 5);
    CHECK(mesh.status(4).failures_tolerated == 2);
}

TEST_CASE("by default only founders and listed nodes raise the voters to five", "[node][voters]") {
    Voters mesh(7, Map{}, true);
    const auto list = [&](std::vector<std::size_t> listed) {
        mesh.listed = std::move(listed);
        for (std::size_t founder = 0; founder < 3; ++founder) mesh.restart(founder, Voting::spare);
        mesh.run(15s);
    };
    list({0, 1, 2, 6});
    CHECK(mesh.status(0).voters == 3);
    CHECK(mesh.status(0).spares == 4);
    mesh.apply(4, Map{{"count", 3}});
    list({5, 6});
    CHECK(mesh.status(0).voters == 3);
    mesh.apply(4, Map{});
    CHECK(mesh.run_until([&] { return mesh.status(5).voter && mesh.status(6).voter; }));
    list({});
    CHECK(mesh.status(0).voters == 5);
}

TEST_CASE("a wrong voters section is refused by name", "[node][voters]") {
    const auto [section, words] = GENERATE(table<Value, std::string>({
        {Value(3), "voters: expected an object"},
        {Map{{"count", 4}}, "voters.count: expected 1, 3, 5, 7"},
        {Map{{"count", 9}}, "voters.count"},
        {Map{{"count", "3"}}, "voters.count"},
        {Map{{"replace_after", "10ms"}}, "voters.replace_after"},
        {Map{{"replace_after", 30}}, "voters.replace_after"},
        {Map{{"cuont", 3}}, "did you mean count?"},
    }));
    const auto policy = Policy::parse(Map{{"voters", section}});
    REQUIRE_FALSE(policy);
    CHECK(policy.error().name == "policy_malformed");
    CHECK_THAT(policy.error().message, Catch::Contains(words));
}

}  // namespace
}  // namespace starling::node::voters_test
