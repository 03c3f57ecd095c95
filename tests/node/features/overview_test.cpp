// The overview and the feed, in a mesh of NodeCores with a virtual clock.
#include "features/consults/calls.hpp"
#include "features/overview/service/feed_service.hpp"
#include "features/overview/service/overview_service.hpp"
#include "features/questions/calls.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "tests/node/mutant_check.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

namespace starling::node::overview_test {
namespace {

using namespace std::chrono_literals;

struct Watched : Village {
    Watched() : Village(3) {
        REQUIRE(run_until([&] { return node(0).ready() && node(1).ready() && node(2).ready(); }));
    }

    Overview overview(Duration window = 30min) {
        const auto answer = ask<Overview>(0, OverviewAsk{window});
        REQUIRE(answer.has_value());
        return *answer;
    }

    CallId put(std::size_t index, const std::string& key, const std::string& agent) {
        return call(index, WriteAsk{{{.key = key, .value = agent}}, {.agent = agent}});
    }

    void publish() {
        REQUIRE(ask<Written>(2, WriteAsk{{WriteStep::publish({.type = "order", .data = 1})}}));
    }

    // It never reports.
    CallId consume() {
        const CallId consumer = call(1, GroupServeAsk{{.group = "ship", .type = "order"}});
        REQUIRE(answer<GroupWork>(consumer));
        return consumer;
    }

    std::vector<FeedItem> items(CallId feed, std::string_view topic) {
        std::vector<FeedItem> found;
        for (std::size_t i = 0; i < answers(feed).size(); ++i) {
            FeedItem item = answer<FeedItem>(feed, i).value();
            if (item.topic == topic) found.push_back(std::move(item));
        }
        return found;
    }
};

bool names(const Overview& overview, std::string_view item) {
    return std::ranges::count(overview.attention, item, &AttentionItem::name) == 1;
}

TEST_CASE("an overview adds up all nodes and is shared for a while", "[node][overview]") {
    Watched mesh;
    const Overview idle = mesh.overview();
    CHECK_FALSE(idle.partial);
    CHECK(idle.gauges.staleness.state == GaugeState::no_data);
    CHECK_FALSE(idle.gauges.conflict_rate.value);
    CHECK_FALSE(idle.gauges.event_lag.value);
    CHECK(idle.gauges.rollbacks.history.size() == 30);
    CHECK_FALSE(idle.gauges.rollbacks.history.front());
    mesh.put(1, "a", "ann");
    mesh.put(2, "a", "bob");
    mesh.put(2, "b", "bob");
    mesh.put(2, "c", "bob");
    mesh.run(100ms);
    CHECK(mesh.overview().at_ms == idle.at_ms);
    mesh.run(OverviewService::fresh_for);
    const Overview busy = mesh.overview();
    CHECK(busy.gauges.conflict_rate.samples == 4);
    CHECK(busy.gauges.conflict_rate.value == 250'000U);
    CHECK(busy.gauges.staleness.samples == 8);
    CHECK(busy.gauges.staleness.state == GaugeState::ok);
    CHECK(names(busy, "gauge_over"));
    REQUIRE(busy.agents.size() == 2);
    CHECK(busy.agents[1].actions_per_hour == 3 * busy.agents[0].actions_per_hour);
}

TEST_CASE("the question that expires next needs attention first", "[node][overview]") {
    Watched mesh;
    for (int number = 0; number < 12; ++number) {
        const QuestionRequest request{.id = "slow-" + std::to_string(number), .text = "Ship?"};
        REQUIRE(mesh.ask<HumanQuestion>(0, QuestionOpenAsk{request}));
    }
    REQUIRE(
        mesh.ask<HumanQuestion>(0, QuestionOpenAsk{{.id = "due", .text = "Now?", .within = 90s}}));
    mesh.run(100ms);
    const Overview overview = mesh.overview();
    REQUIRE(overview.attention.size() == 5);
    CHECK(overview.attention[0].thing == "due");
    CHECK(overview.attention[1].thing == "slow-0");
    CHECK(overview.attention_total == 13);
}

TEST_CASE("an overview names the members that did not report", "[node][overview]") {
    Watched mesh;
    mesh.deaf = {2};
    const Overview cut = mesh.overview();
    CHECK(cut.partial);
    CHECK(cut.missing.size() == 1);
    CHECK(std::ranges::count(cut.nodes, true, &OverviewNode::reported) == 2);
    mesh.kill(2);
    mesh.run(6s);
    const Overview dead = mesh.overview();
    CHECK(names(dead, "node_dead"));
    CHECK(dead.nodes.front().id == mesh.id(2).hex());
    CHECK(dead.nodes.front().last_heard >= 6s);
    CHECK(dead.quorum.holds);
    CHECK(mesh.ask<Overview>(0, OverviewAsk{25h}).error().name == "invalid");
}

TEST_CASE("an open conflict counts after its writers have restarted", "[node][overview]") {
    Watched mesh;
    mesh.put(1, "a", "ann");
    mesh.put(2, "a", "bob");
    mesh.run(1s);
    for (const std::size_t writer : {1U, 2U}) {
        mesh.kill(writer);
        mesh.start(writer);
        mesh.run(3s);
    }
    const Overview overview = mesh.overview();
    CHECK(overview.counts.conflicts == 1);
    CHECK(overview.gauges.conflict_rate.value > 0U);
}

TEST_CASE("the writes that a restarted node copies are not stale", "[node][overview]") {
    Watched mesh;
    mesh.kill(2);
    mesh.put(1, "a", "ann");
    mesh.run(10s);
    mesh.start(2);
    mesh.run(5s);
    const OverviewGauge staleness = mesh.overview().gauges.staleness;
    CHECK(staleness.samples == 1);
    CHECK(staleness.state == GaugeState::ok);
}

TEST_CASE("a feed merges changes, and has a beat", "[node][overview]") {
    Watched mesh;
    mesh.put(1, "old", "ann");
    mesh.run(100ms);
    const CallId feed = mesh.call(0, FeedAsk{{"records", "agents"}});
    CHECK(mesh.answer<FeedItem>(feed).value().topic == "beat");
    for (int i = 0; i < 40; ++i) mesh.put(1, "key/" + std::to_string(i), "ann");
    mesh.run(1s);
    const std::vector<FeedItem> records = mesh.items(feed, "records");
    REQUIRE(records.size() == 1);
    CHECK(records[0].count == 40);
    CHECK(records[0].names.size() == FeedService::names_max);
    CHECK(records[0].more);
    CHECK(mesh.items(feed, "agents").empty());
    mesh.run(FeedService::beat);
    CHECK(mesh.items(feed, "beat").size() == 2);
    CHECK(mesh.ask<FeedItem>(0, FeedAsk{{"task"}}).error().name == "invalid");
}

TEST_CASE("the gauges count the writes of every node", "[node][overview]") {
    check_unless_mutant(394, [] {
        Watched mesh;
        for (std::size_t i = 0; i < 3; ++i) mesh.put(i, "key/" + std::to_string(i), "ann");
        mesh.run(100ms);
        return mesh.overview().gauges.conflict_rate.samples == 3;
    });
}

TEST_CASE("an overview is partial if the reports are lost", "[node][overview]") {
    check_unless_mutant(395, [] {
        Watched mesh;
        mesh.lost = {Kind::activity_report};
        const Overview overview = mesh.overview();
        return overview.partial && overview.missing.size() >= 2;
    });
}

TEST_CASE("the lag of a group that keeps up is known without reading events", "[node][overview]") {
    Watched mesh;
    mesh.consume();
    mesh.run(100ms);
    CHECK(mesh.overview().gauges.event_lag.value == 0U);
    mesh.publish();
    mesh.run(3s);
    const std::size_t fetched = mesh.fetched;
    const Overview overview = mesh.overview();
    CHECK(mesh.fetched == fetched);
    CHECK(overview.lagging_group == "ship");
    CHECK(overview.gauges.event_lag.value >= 3'000'000U);
    CHECK(overview.gauges.event_lag.value < 4'000'000U);
}

TEST_CASE("the lag of a group without consumers is read from the log", "[node][overview]") {
    check_unless_mutant(397, [] {
        Watched mesh;
        mesh.end_call(1, mesh.consume());
        mesh.run(1s);
        mesh.publish();
        mesh.run(1s);
        const Overview overview = mesh.overview();
        return names(overview, "group_unserved") && overview.gauges.event_lag.value >= 1'000'000U;
    });
}

TEST_CASE("an elector without a session is listed once with its agent", "[node][overview]") {
    Watched mesh;
    mesh.call(1, ConsultServeAsk{{"risk", "vote"}});
    mesh.call(1, AgentAttachAsk{"risk", "session"});
    mesh.call(2, ConsultServeAsk{{"risk", "vote"}});
    mesh.run(100ms);
    CHECK(mesh.ask<AgentPage>(0, AgentsAsk{}).value().agents.size() == 2);
    CHECK(mesh.overview().counts.programs == 2);
}

TEST_CASE("a feed makes up for a lost pulse", "[node][overview]") {
    check_unless_mutant(396, [] {
        Watched mesh;
        const CallId feed = mesh.call(0, FeedAsk{{"agents"}});
        mesh.run(100ms);
        mesh.lost = {Kind::feed_pulse};
        mesh.call(2, AgentAttachAsk{"bob", "session"});
        mesh.run(1s);
        mesh.lost.clear();
        const bool was_lost = mesh.items(feed, "agents").empty();
        mesh.run(FeedService::beat);
        return was_lost && mesh.items(feed, "agents").size() == 1;
    });
}

TEST_CASE("activity moves through its rings and leaves each window", "[node][overview]") {
    Activity activity;
    const BootTime start(1h);
    activity.start({.boot_time = start, .wall = WallTime(240h)});
    activity.current().writes = 1;
    for (int i = 0; i < 100; ++i) ++activity.agent("agent-" + std::to_string(i)).actions;
    const BootTime later = start + 20min;
    activity.advance(later);
    activity.current().writes = 2;
    const auto recent = [&](Duration length, std::uint64_t skew = 0) {
        ActivityWindow window = activity.window_of(length, later);
        window.last += skew;
        return activity.recent(window, later);
    };
    CHECK(recent(5min).agents.empty());
    CHECK(recent(30min).history.at(9).writes == 1);
    CHECK(recent(30min).history.at(29).writes == 2);
    CHECK(recent(30min, 1000).history.at(29).writes == 2);
    CHECK(recent(24h).history.back().writes == 3);
    CHECK(recent(24h).covered == 20min);
    CHECK(recent(24h).agents.size() == Activity::agents_max + 1);
}

TEST_CASE("a percentile lies in its bucket and never above the longest", "[node][overview]") {
    LatencySpread spread;
    CHECK_FALSE(spread.p95_us());
    spread.count(120ms);
    CHECK(spread.p95_us() == 120'000U);
    for (int i = 0; i < 98; ++i) spread.count(7ms);
    spread.count(1min);
    CHECK(spread.p95_us() > 5000U);
    CHECK(spread.p95_us() <= 10'000U);
    for (int i = 0; i < 100; ++i) spread.count(1min);
    CHECK(spread.p95_us() > 5'000'000U);
}

}  // namespace
}  // namespace starling::node::overview_test
