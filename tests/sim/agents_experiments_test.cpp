#include "tests/journal/scratch.hpp"
#include "tests/sim/agents_fixture.hpp"
#include <starling/sim_sweep.hpp>
#include <starling/text_file.hpp>
#include <starling/typed.hpp>

#include <catch2/catch.hpp>

#include <algorithm>
#include <sstream>
#include <string>
#include <vector>

namespace starling::tests::agents_experiments_test {
namespace {

using Catch::Contains;
using Catch::StartsWith;

// Counts twice a second, for this many times.
void count(Ctx& c, int left) {
    if (left == 0) return;
    c.add("count", 1);
    c.after(500ms, [&c, left] { count(c, left - 1); });
}

void counting(sim::World& world) {
    world.spawn<Actor>(1, [](Ctx& c) { count(c, 30); });
}

sim::Report run_of(const sim::Setup& setup, const sim::Scenario& scenario) {
    sim::World world(scenario);
    setup(world);
    return world.run().value();
}

struct Worker : Agent {
    void on_start(Ctx& c) override {
        c.serve({.skills = {"go"}});
        c.after(1s, [&c] { c.offer({.skill = "go"}); });
        c.after(2s, [&c] { c.note("trip", 10); });
        c.after(5s, [&c] { c.note("trip", 900ms); });
    }

    void on_task(Ctx& c, const Assignment& task) override { c.finish(task.award, 1); }
};

TEST_CASE("a run returns the figures of its page as data", "[sim][agents][experiments]") {
    const auto setup = [](sim::World& world) {
        counting(world);
        world.spawn<Worker>(1);
        world.latency("trip");
        world.figure("counted", [](const sim::View& view) { return view.counter(1, "count"); });
    };
    const auto scenario =
        faulty("[network] latency=20ms\n[at 4s] crash node 3 for 3s\n[at 9s] pause node 3 for 5s");
    const sim::Report report = run_of(setup, scenario);
    const sim::Figures& figures = report.figures;
    CHECK(figures.own.at("counted") == Value(30));
    CHECK(figures.latencies.at("trip").healthy == sim::Times{1, 10ms, 10ms, 10ms, 10ms});
    CHECK(figures.latencies.at("trip").faulty.max == 900ms);
    CHECK(figures.latencies.at("trip").all == sim::Times{2, 10ms, 900ms, 900ms, 900ms});
    CHECK(figures.staleness.healthy.p50 >= 20ms);
    CHECK(figures.staleness.healthy.p50 < 100ms);
    CHECK(figures.staleness.faulty.max > 4s);
    CHECK(figures.convergence.count >= 30);
    CHECK(figures.convergence.max > 4s);
    CHECK(figures.unconverged == 0);
    CHECK(figures.award.all.count == 1);
    CHECK(figures.crash_detection.count == 1);
    CHECK(figures.crash_detection.max < 1s);
    CHECK(figures.pause_detection.count == 1);
    CHECK(figures.pause_detection.max > 1s);
    CHECK(figures.membership_errors > 0);
    CHECK(figures.frames > 100);
    CHECK(figures.bytes ==
          figures.bytes_by_node.at(0) + figures.bytes_by_node.at(1) + figures.bytes_by_node.at(2));

    const Scratch scratch;
    const auto paged = sim::write_report(setup, scenario, scratch.path() + "/r.html").value();
    CHECK(paged.figures.staleness.all == figures.staleness.all);
    CHECK(sim::replay(setup, report.plan).value().figures.bytes == figures.bytes);
    // An exploration measures nothing, and measuring does not change a run.
    const auto explored = sim::explore(setup, {.scenario = scenario, .seeds = 1}).value();
    CHECK(explored.report.trace_hash == report.trace_hash);
}

TEST_CASE("a note of a latency that is not a time is reported", "[sim][agents][experiments]") {
    const auto setup = [](sim::World& world, const Value&) {
        world.spawn<Actor>(1, [](Ctx& c) { c.note("trip", "long"); });
        world.latency("trip");
    };
    const auto report = run_of([&](sim::World& world) { setup(world, {}); }, calm());
    CHECK(report.unhandled.at("value_mismatch") == 1);
    const auto swept = sim::sweep(setup, {"x", {1}, 1, 1, [](const Value&) { return calm(); }});
    CHECK(swept.error().name == "value_mismatch");
}

TEST_CASE("packets are lost for as long as the scenario says", "[sim][agents][experiments]") {
    const auto slowest = [](const std::string& until) {
        sim::Scenario scenario = calm(2, 20s);
        scenario.plan = "[network] loss=20% loss_until=" + until;
        const auto late = [](sim::World& world) {
            world.spawn<Actor>(1, [](Ctx& c) { c.after(13s, [&c] { count(c, 10); }); });
        };
        return run_of(late, scenario).figures.staleness.all.max;
    };
    CHECK(slowest("1s") < 50ms);
    CHECK(slowest("20s") >= 200ms);
}

// Node 2 is out of range from when it has seen a count of 4, until this time.
void roaming(sim::World& world, std::chrono::seconds until) {
    counting(world);
    world.every(250ms, [until](const sim::View& view, sim::Links& links) {
        const bool is_far = view.counter(2, "count") >= 4 && view.time() < until;
        for (std::uint32_t other = 0; other < view.nodes(); ++other) {
            is_far ? links.cut(2, other) : links.heal(other, 2);
        }
    });
    world.always("the far node misses counts", [until](const sim::View& view) {
        return view.time() >= until || view.counter(2, "count") <= 4;
    });
    world.eventually("it catches up", 8s,
                     [](const sim::View& view) { return view.counter(2, "count") == 30; });
}

TEST_CASE("a scenario cuts and heals links by what it sees, and replays the same way",
          "[sim][agents][experiments]") {
    const auto setup = [](sim::World& world) { roaming(world, 12s); };
    const sim::Report report = run_of(setup, calm(3, 25s));
    INFO(report.text());
    CHECK(report.ok());
    CHECK(report.faults == 2);
    CHECK(report.figures.staleness.faulty.max > 9s);
    CHECK(report.figures.staleness.healthy.count > 0);
    CHECK(sim::replay(setup, report.plan).value().trace_hash == report.trace_hash);
}

TEST_CASE("a link that is never healed does not excuse a rule at the end",
          "[sim][agents][experiments]") {
    const auto report = run_of([](sim::World& world) { roaming(world, 60s); }, calm(3, 20s));
    REQUIRE(report.broken.size() == 1);
    CHECK(report.broken[0].rule == "it catches up");
    CHECK(report.broken[0].at == 20s);
    CHECK(report.figures.unconverged > 0);
}

TEST_CASE("a rule must hold in time after the last link has healed", "[sim][agents][experiments]") {
    const auto setup = [](sim::World& world) {
        world.every(1s, [](const sim::View& view, sim::Links& links) {
            view.time() < 3s ? links.cut(0, 1) : links.heal(0, 1);
        });
        world.eventually("late", 2s, [](const sim::View& view) { return view.time() > 8s; });
    };
    const auto report = run_of(setup, calm());
    REQUIRE(report.broken.size() == 1);
    CHECK(report.broken[0].at >= 5s);
    CHECK(report.broken[0].at < 5100ms);
}

TEST_CASE("healing a link leaves the plan's own partition", "[sim][agents][experiments]") {
    sim::Scenario scenario = calm(2, 20s);
    scenario.plan = "[at 1s] partition {1} | {2} for 9s";
    const auto setup = [](sim::World& world) {
        counting(world);
        world.every(1s, [](const sim::View& view, sim::Links& links) {
            view.time() == 2s ? links.cut(0, 1) : links.heal(0, 1);
        });
    };
    CHECK(run_of(setup, scenario).figures.staleness.all.max > 8s);
}

TEST_CASE("a link to a missing node and a period of zero are errors",
          "[sim][agents][experiments]") {
    sim::World far(calm());
    far.every(1s, [](const sim::View&, sim::Links& links) { links.cut(3, 1); });
    CHECK(far.run().error().message == "a link names node 3, expected 0 to 2");
    sim::World busy(calm());
    busy.every(0s, [](const sim::View&, sim::Links&) {});
    CHECK(busy.run().error().name == "duration_out_of_range");
}

std::vector<std::string> lines_of(const std::string& text) {
    std::vector<std::string> lines;
    std::istringstream stream(text);
    for (std::string line; std::getline(stream, line);) lines.push_back(line);
    return lines;
}

TEST_CASE("a sweep writes a row for each value and seed", "[sim][agents][experiments]") {
    const auto setup = [](sim::World& world, const Value& ms) {
        counting(world);
        world.figure("=label", [](const sim::View&) { return "=1+\"1\""; });
        if (ms == Value(1)) return;
        world.figure("only far", [](const sim::View&) { return -2; });
        world.always("near", [](const sim::View&) { return false; });
    };
    const auto scenario = [](const Value& ms) {
        return sim::Scenario{
            .plan = "[run] seed=1 nodes=2 duration=10s\n[network] latency=" + ms.json() + "ms"};
    };
    const auto swept = sim::sweep(setup, {"latency", {1, 100}, 7, 2, scenario}).value();
    REQUIRE(swept.runs.size() == 4);
    CHECK_FALSE(swept.ok());
    CHECK(swept.runs[0].report.trace_hash != swept.runs[1].report.trace_hash);
    CHECK(swept.runs[1].report.figures.staleness.all.p50 < 50ms);
    CHECK(swept.runs[2].report.figures.staleness.all.p50 >= 100ms);
    const auto again =
        sim::replay([&](sim::World& world) { setup(world, 100); }, swept.runs[3].report.plan);
    CHECK(again.value().trace_hash == swept.runs[3].report.trace_hash);

    const Scratch scratch;
    REQUIRE(swept.write(scratch.path() + "/s.csv"));
    const auto lines = lines_of(read_text_file(scratch.path() + "/s.csv").value());
    REQUIRE(lines.size() == 5);
    CHECK_THAT(lines[0], StartsWith("latency,seed,broken_rules,'=label,convergence_count,"
                                    "convergence_p50_ms,") &&
                             Catch::EndsWith(",trace_hash,only far"));
    CHECK_THAT(lines[1], StartsWith(R"(1,7,,"'=1+""1""",)") && Catch::EndsWith(","));
    CHECK_THAT(lines[4], StartsWith("100,8,near,") && Catch::EndsWith(",-2"));
    CHECK_THAT(lines[4], Catch::Matches(R"(.*""",\d+,10\d\.\d{3},.*)") && Contains(",0,,,,,0,"));
    for (const std::string& line : lines) {
        CHECK(std::ranges::count(line, ',') == std::ranges::count(lines[0], ','));
    }
}

TEST_CASE("a sweep that cannot run names the cause", "[sim][agents][experiments]") {
    const auto error_of = [](sim::Sweep options) {
        options.scenario = [](const Value& nodes) {
            return calm(static_cast<std::uint32_t>(*nodes.as<std::int64_t>()));
        };
        return sim::sweep([](sim::World&, const Value&) {}, options).error().message;
    };
    CHECK(error_of({"", {2}}) == "the sweep has no parameter");
    CHECK(error_of({"nodes", {}}) == "the sweep has no values");
    CHECK(error_of({"nodes", {2}, 1, 0}) == "the sweep has no seeds");
    CHECK_THAT(error_of({"nodes", {1}}), StartsWith("nodes=1, seed 1: nodes is 1, expected 2 to"));
    CHECK_THAT(error_of({"bytes", {2}}), Contains("two columns have the name bytes"));
}

}  // namespace
}  // namespace starling::tests::agents_experiments_test
