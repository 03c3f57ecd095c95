// Graphs and rates: in plans, in the network, and in the checks.
#include "sim/checks/history.hpp"
#include "sim/plan/flaw.hpp"
#include "sim/plan/periods.hpp"
#include "sim/plan/swarm.hpp"
#include "sim/plan/text.hpp"
#include "tests/sim/network_world.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <set>
#include <string>

namespace starling::sim::graph_test {
namespace {

using namespace std::chrono_literals;

Plan plan_with(const std::string& text) {
    const auto plan = plan_from(text);
    INFO((plan ? "" : plan.error().message));
    REQUIRE(plan);
    return *plan;
}

// As "12 23", with hosts from 1.
std::string links_of(const Graph& graph, std::uint32_t hosts) {
    std::string text;
    for (std::uint32_t a = 0; a < hosts; ++a) {
        for (std::uint32_t b = a + 1; b < hosts; ++b) {
            if (graph.has_link(a, b)) text += ' ' + std::to_string(a + 1) + std::to_string(b + 1);
        }
    }
    return text.substr(1);
}

bool is_connected(const Graph& graph, std::uint32_t hosts) {
    const auto linked = [&](std::uint32_t a, std::uint32_t b) { return graph.has_link(a, b); };
    return std::ranges::max(components_of(hosts, linked)) == 0;
}

Fault between(FaultKind kind, std::vector<std::uint32_t> left, std::vector<std::uint32_t> right) {
    Fault fault;
    fault.kind = kind;
    fault.left = std::move(left);
    fault.right = std::move(right);
    fault.number = 1;
    return fault;
}

History running(std::uint32_t hosts) {
    History history(hosts);
    for (std::uint32_t host = 0; host < hosts; ++host) history.on_started(host, Boot{1}, 0s);
    return history;
}

}  // namespace

TEST_CASE("each shape links the pairs that its name says", "[sim][graph]") {
    const auto links = [](const std::string& shape) {
        return links_of(Graph(plan_with("[graph] shape=" + shape).graph, 6, 1), 6);
    };
    CHECK(links("star") == "12 13 14 15 16");
    CHECK(links("line") == "12 23 34 45 56");
    CHECK(links("ring") == "12 16 23 34 45 56");
    CHECK(links("grid") == "12 14 23 25 36 45 56");
    CHECK(links("grid columns=2") == "12 13 24 34 35 46 56");
    CHECK(links("sites") == "12 13 14 23 45 46 56");
    CHECK(links("sites gateways=2") == "12 13 14 15 23 24 25 45 46 56");
    CHECK(std::ranges::count(links("random degree=3"), ' ') == 8);
}

TEST_CASE("drawn graphs are connected, also while their radios move", "[sim][graph]") {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        CHECK(is_connected(Graph({.shape = GraphShape::random, .degree = 1}, 12, seed), 12));
        CHECK(is_connected(Graph({.shape = GraphShape::radios, .range = 0}, 4, seed), 4));
        Graph radios({.shape = GraphShape::radios, .speed = 50'000}, 12, seed);
        int changes = 0;
        for (int step = 0; step < 200; ++step) {
            changes += radios.step() ? 1 : 0;
            REQUIRE(is_connected(radios, 12));
        }
        CHECK(changes > 10);
    }
}

TEST_CASE("a graph is read from the text that its plan has", "[sim][graph]") {
    for (const std::string fields :
         {"star from=0s until=30s", "grid from=5s until=9s columns=7",
          "sites from=5s until=9s gateways=2", "radios from=1s until=9s range=25% speed=0.5%",
          "random from=5s until=9s degree=4"}) {
        const std::string text = text_of(plan_with("[graph] shape=" + fields));
        CHECK_THAT(text, Catch::Contains("shape=" + fields + '\n'));
        CHECK(text_of(plan_with(text)) == text);
    }
    CHECK_THAT(text_of(plan_with("[graph] shape=full")), !Catch::Contains("graph"));
}

TEST_CASE("a graph that cannot be is refused with the reason", "[sim][graph]") {
    const auto [text, reason] = GENERATE(table<std::string, std::string>({
        {"[graph] shape=blob", "a shape: full, star, line"},
        {"[graph] shape=line columns=2", "columns has no effect with shape=line"},
        {"[graph] from=1s", "from has no effect with shape=full"},
        {"[graph] shape=line until=5s", "which is not after from=5s"},
        {"[graph] shape=sites gateways=0", "gateways is 0"},
        {"[run] nodes=1025\n[graph] shape=ring", "at most 1024 nodes"},
    }));
    const auto plan = plan_from(text);
    REQUIRE_FALSE(plan);
    CHECK_THAT(plan.error().message, Catch::Contains(reason));
}

TEST_CASE("only a scenario of agents may begin its graph after the faults", "[sim][graph]") {
    const Plan late = plan_from("[graph] shape=line from=59s").value();
    CHECK(check_plan(late));
    CHECK_THAT(check_for_own_clients(late).error().message, Catch::EndsWith("by healed_at=33s"));
    CHECK(check_for_own_clients(plan_from("[graph] shape=line from=33s").value()));
}

TEST_CASE("a plan with packet loss says how long it lasts", "[sim][plan_text]") {
    CHECK_THAT(text_of(plan_from("[network] loss=5%").value()),
               Catch::Contains("healed_at=33s") && Catch::Contains("loss=5% loss_until=33s"));
    CHECK_THAT(text_of(plan_from("[network] loss=5% loss_until=10s").value()),
               Catch::Contains("healed_at=33s") && Catch::Contains("loss_until=10s"));
    CHECK(plan_from("[network] loss=5% loss_until=60s").value().healed_at == 60s);
    CHECK_THAT(plan_from("[network] loss_until=61s").error().message,
               Catch::EndsWith("1:22: loss_until is 61s, after duration=60s"));
    CHECK_THAT(plan_from("[network] loss_until=21s\n[run] healed_at=20s").error().message,
               Catch::EndsWith("1:22: loss_until is 21s, after healed_at=20s"));
}

TEST_CASE("the swarm draws every shape", "[sim][graph]") {
    const Focus focus = GENERATE(Focus::none, Focus::graphs);
    std::set<GraphShape> shapes;
    for (std::uint64_t seed = 1; seed <= 1000; ++seed)
        shapes.insert(swarm_plan(swarm_options(seed, focus))->graph.shape);
    CHECK(shapes.size() == graph_shape_names.size() - (focus == Focus::graphs ? 1 : 0));
}

TEST_CASE("a pair outside the graph exchanges nothing until the graph ends", "[sim][graph]") {
    NetworkWorld world(1, 3);
    world.connect(0, 2);
    const Graph line({.shape = GraphShape::line}, 3, 1);
    world.network.set_graph(&line, world.now);
    world.send(0, 2, "far");
    world.run(2s);
    CHECK(world.heard.empty());
    world.network.set_graph(nullptr, world.now);
    world.run(2s);
    CHECK(world.heard == std::vector<std::string>{"far"});
}

TEST_CASE("a dial succeeds while TCP can connect in time", "[sim][network]") {
    const Duration way = GENERATE(450ms, 1000ms, 2000ms);
    NetworkWorld world;
    Fault delay = between(FaultKind::delay, {ann}, {bob});
    delay.amount = way.count();
    world.network.hamper(delay);
    world.dial(ann, bob);
    world.run(std::min<Duration>(8 * way, 3400ms));
    CHECK(world.news.empty());
    world.run(20s);
    CHECK(world.news ==
          std::vector{way < 2s ? node::LinkNews::connected : node::LinkNews::timed_out});
}

TEST_CASE("connections share a narrow link, and a heartbeat passes their data", "[sim][network]") {
    NetworkWorld world(1, 3);
    world.connect(1, 0);
    world.connect(2, 0);
    Fault narrow = between(FaultKind::narrow, {0}, {1, 2});
    narrow.amount = 10'000;
    world.network.narrow(narrow);
    const Duration began = world.now;
    for (const std::uint32_t host : {1U, 2U})
        world.send(host, 0, std::string(100'000, 'x'), Kind::batches);
    world.run(5s);
    world.send(1, 0, "beat", Kind::ping);
    world.run(800ms);
    CHECK(std::ranges::count(world.heard, "beat") == 1);
    world.run(30s);
    CHECK(std::ranges::count(world.heard, std::string(100'000, 'x')) == 2);
    CHECK(world.heard_at.back() - began > 20s);
    CHECK(world.heard_at.back() - began < 24s);
    CHECK(world.bodies.in_use() == 0);
}

TEST_CASE("a cut parts only the hosts that have no path around it", "[sim][checks]") {
    History history = running(4);
    const Graph ring({.shape = GraphShape::ring}, 4, 1);
    history.on_graph(&ring, 5s);
    history.on_fault(between(FaultKind::cut, {0}, {1}), Phase::begins, 10s);
    CHECK_FALSE(history.lacked_path(0, 1, {8s, 20s}));
    CHECK_FALSE(history.was_apart(0, {8s, 20s}));

    history.on_ended(2, 20s);
    CHECK(history.lacked_path(1, 3, {20s, 25s}));
    CHECK_FALSE(history.lacked_path(0, 3, {20s, 25s}));
    CHECK_FALSE(history.was_rejoined(1, {10s, 30s}));

    history.on_started(2, Boot{2}, 30s);
    CHECK(history.was_rejoined(1, {10s, 31s}));
    CHECK_FALSE(history.was_rejoined(1, {35s, 60s}));
}

TEST_CASE("progress is owed while the healthy hosts of a graph are connected", "[sim][checks]") {
    const auto is_owed = [](const std::string& text) {
        const auto periods = fault_periods(plan_with("[run] nodes=7 healed_at=50s\n" + text));
        return period_that_owes(periods, {0, 6}, 12s, 15s) != nullptr;
    };
    CHECK_FALSE(is_owed(""));
    CHECK(is_owed("[graph] shape=line"));
    CHECK(is_owed("[at 9s] partition {1} | {3-7} for 40s"));
    CHECK(is_owed("[graph] shape=ring\n[at 9s] stall node 4 for 45s"));
    CHECK_FALSE(is_owed("[graph] shape=line\n[at 9s] stall node 4 for 45s"));
}

}  // namespace starling::sim::graph_test
