// Who is attached where, asked at any node of a mesh of NodeCores.
#include "node/calls/work.hpp"
#include "node/services/members/agent_service.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

namespace starling::node::agents_test {
namespace {

using namespace std::chrono_literals;

struct Three : Village {
    Three() : Village(3) {
        REQUIRE(run_until([&] { return node(0).ready() && node(1).ready() && node(2).ready(); }));
    }

    // "agent@place: skills", sorted.
    std::vector<std::string> agents(std::size_t at) {
        const auto page = ask<AgentPage>(at, AgentsAsk{});
        REQUIRE(page.has_value());
        partial = page->partial;
        std::vector<std::string> lines;
        for (const AttachedAgent& agent : page->agents) {
            std::string line = agent.agent + "@";
            for (std::size_t i = 0; i < 3; ++i) {
                if (id(i).hex() == agent.node) line += std::to_string(i);
            }
            line += ":";
            for (const std::string& skill : agent.skills) line += " " + skill;
            lines.push_back(line);
        }
        std::ranges::sort(lines);
        return lines;
    }

    bool partial = false;
};

using Lines = std::vector<std::string>;

TEST_CASE("every node tells who is attached where, with skills", "[node][agents]") {
    Three mesh;
    const CallId ann = mesh.call(0, AgentAttachAsk{"ann", "s1"});
    const CallId serves = mesh.call(0, TaskServeAsk{{{"sum", "add"}, 1, "ann", "s1"}});
    mesh.call(0, TaskServeAsk{{{"add"}, 1, "ann", "s1"}});
    mesh.call(2, AgentAttachAsk{"ann", "s2"});  // another program of the same name
    mesh.call(2, TaskServeAsk{{{"paint"}, 1, "old", ""}});
    mesh.run(10ms);
    const Lines all{"ann@0: add sum", "ann@2:", "old@2: paint"};
    CHECK(mesh.agents(0) == all);
    CHECK(mesh.agents(1) == all);
    CHECK_FALSE(mesh.partial);

    mesh.end_call(0, serves);
    CHECK(mesh.agents(1) == Lines{"ann@0: add", "ann@2:", "old@2: paint"});
    mesh.end_call(0, ann);  // it still serves
    CHECK(mesh.agents(1).size() == 3);
}

TEST_CASE("a worker that is refused is attached nowhere", "[node][agents]") {
    Three mesh;
    const CallId call = mesh.call(0, TaskServeAsk{{{std::string(257, 's')}, 1, "ann", "s1"}});
    REQUIRE(mesh.answer<Done>(call).error().name == "worker_refused");
    CHECK(mesh.agents(0).empty());
}

TEST_CASE("a node that does not answer makes the list partial", "[node][agents]") {
    Three mesh;
    mesh.call(1, AgentAttachAsk{"bob", "s"});
    mesh.run(10ms);
    mesh.kill(2);
    const CallId call = mesh.call(0, AgentsAsk{});
    const BootTime asked = mesh.now().boot_time;
    const auto page = mesh.answer<AgentPage>(call);
    REQUIRE(page.has_value());
    CHECK(page->agents.size() == 1);
    CHECK(page->partial);
    CHECK(mesh.now().boot_time - asked <= AgentService::answer_within + 10ms);
}

TEST_CASE("agents are listed across a round trip of more than a second", "[node][agents]") {
    Three mesh;
    mesh.call(1, AgentAttachAsk{"bob", "s"});
    for (Duration delay = 50ms; delay <= 550ms; delay += 50ms) {
        mesh.delays = [delay](std::size_t from, std::size_t to, Kind) {
            return from == to ? 0ms : delay;
        };
        mesh.run(3s);
    }
    CHECK(mesh.agents(0) == Lines{"bob@1:"});
    CHECK_FALSE(mesh.partial);
}

TEST_CASE("a lost request for a node's agents is repeated", "[node][agents]") {
    Three mesh;
    mesh.call(1, AgentAttachAsk{"bob", "s"});
    mesh.drops = [lost = 0](std::size_t, std::size_t, Kind kind) mutable {
        return kind == Kind::agents_asked && ++lost <= 2;
    };
    CHECK(mesh.agents(0) == Lines{"bob@1:"});
    CHECK_FALSE(mesh.partial);
}

TEST_CASE("agents come page after page, and a wrong page is refused by name", "[node][agents]") {
    Three mesh;
    for (std::size_t i = 0; i < 3; ++i) mesh.call(i, AgentAttachAsk{std::string(256, 'a'), ""});
    mesh.run(10ms);
    auto page = mesh.ask<AgentPage>(0, AgentsAsk{});
    REQUIRE(page.has_value());
    CHECK(page->agents.size() == 3);
    CHECK_FALSE(page->more);
    const auto rest = mesh.ask<AgentPage>(0, AgentsAsk{page->agents[0].node});
    REQUIRE(rest.has_value());
    CHECK(rest->agents.size() == 2);
    CHECK(mesh.ask<AgentPage>(0, AgentsAsk{"dev-1"}).error().name == "node_malformed");
    const auto refused = mesh.answer<Done>(mesh.call(0, AgentAttachAsk{std::string(257, 'a'), ""}));
    REQUIRE_FALSE(refused.has_value());
    CHECK(refused.error().name == "text_too_long");
}

}  // namespace
}  // namespace starling::node::agents_test
