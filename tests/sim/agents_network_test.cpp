// Agents on graphs and on slow links.
#include <starling/sim.hpp>

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>

namespace starling::sim::agents_network_test {
namespace {

using namespace std::chrono_literals;
using agents::Faults;

// From 20 s on it writes `count` values of `bytes` each, `pause` apart. It notes every death.
struct Importer : Agent {
    Importer(int count, std::size_t bytes, std::chrono::milliseconds pause)
        : left(count), size(bytes), rest(pause) {}

    void on_start(Ctx& c) override {
        c.watch_members();
        if (left > 0) c.after(20s, [this, &c] { write(c); });
    }

    void write(Ctx& c) {
        const std::string name = c.node() + std::to_string(left);
        c.put("item/" + name, name + std::string(size, 'x'));
        if (--left > 0) c.after(rest, [this, &c] { write(c); });
    }

    void on_member(Ctx& c, const MemberEvent& event) override {
        if (event.member.state == MemberState::dead) c.note("death", 1);
    }

    int left;
    std::size_t size;
    std::chrono::milliseconds rest;
};

struct Desk : Agent {
    explicit Desk(int count) : jobs(count) {}

    void on_start(Ctx& c) override {
        c.serve({.skills = {"go"}});
        for (int job = 0; job < jobs; ++job)
            c.offer({.skill = "go", .payload = job, .key = "job-" + std::to_string(job)});
    }

    void on_task(Ctx& c, const Assignment& task) override { c.finish(task.award, 1); }

    int jobs;
};

agents::Report report_of(agents::World& world, std::uint32_t node) {
    world.figure("items",
                 [node](const agents::View& view) { return view.keys(node, "item/").size(); });
    auto report = world.run();
    INFO((report ? report->text() : report.error().message));
    REQUIRE((report && report->ok()));
    return std::move(*report);
}

auto deaths_in(const agents::Report& report, std::chrono::seconds from = {}) {
    return std::ranges::count_if(report.notes,
                                 [&](const agents::Note& note) { return note.at > from; });
}

}  // namespace

TEST_CASE("the simulator's look at tasks adds no traffic", "[sim][agents][network]") {
    const auto second_minute = [](int jobs) {
        const auto bytes = [&](std::chrono::seconds duration) {
            agents::World world({.duration = duration, .faults = Faults::none});
            world.spawn_on<Desk>(0, jobs);
            world.eventually("all are listed", 30s, [&](const agents::View& view) {
                return std::ranges::count(view.tasks(), TaskState::done, &TaskInfo::state) == jobs;
            });
            return report_of(world, 0).figures.bytes;
        };
        return bytes(120s) - bytes(60s);
    };
    CHECK(second_minute(40) < 2 * second_minute(0));
}

TEST_CASE("an import crosses a narrow link about once, and its node stays a member",
          "[sim][agents][network]") {
    // With all headers, a write of 900 bytes takes 1,381. No import could cross twice in 90 s at
    // the low rates.
    const auto [rate, count, bytes] =
        GENERATE(table<std::string, int, std::size_t>({{"128KiB/s", 4400, 900},
                                                       {"8KiB/s", 400, 900},
                                                       {"8KiB/s", 10, 50'000},
                                                       {"16KiB/s", 2, 500'000}}));
    CAPTURE(rate, count, bytes);
    const auto sent = [&, count = count, bytes = bytes](const std::string& faults) {
        agents::World world({.plan = "[run] nodes=4 duration=110s healed_at=110s\n" + faults});
        world.spawn_on<Importer>(0, count, bytes, 1ms);
        const agents::Report report = report_of(world, 3);
        CHECK(report.figures.own.at("items") == Value(count));
        CHECK(deaths_in(report) == 0);
        return report.figures.bytes;
    };
    const std::uint64_t wide = sent("");
    const std::uint64_t narrow = sent("[at 10s] narrow {4} | {1-3} " + rate + " for 100s");
    CHECK(narrow < wide + static_cast<std::uint64_t>(count) * bytes / 3);
}

TEST_CASE("a node that catches up over a narrow link stays a member", "[sim][agents][network]") {
    const std::string history = GENERATE("256MiB", "16KiB");  // batches, or a snapshot
    agents::World world({.plan = "[run] nodes=3 duration=180s\n[disk] history=" + history +
                                 "\n[network] bandwidth=8KiB/s latency=20ms"
                                 "\n[at 15s] partition {3} | {1,2} for 85s"});
    world.spawn_on<Importer>(0, 1000, 100U, 70ms);
    const agents::Report report = report_of(world, 2);
    CHECK(report.figures.own.at("items") == Value(1000));
    CHECK(deaths_in(report, 100s) == 0);
}

TEST_CASE("a node rejoins over a round trip of two seconds", "[sim][agents][network]") {
    agents::World world({.plan = "[run] nodes=3 duration=90s\n[network] latency=1s\n"
                                 "[at 25s] crash node 3 for 20s"});
    world.spawn_on<Importer>(0, 100, 1000U, 100ms);
    CHECK(report_of(world, 2).figures.own.at("items") == Value(100));
}

TEST_CASE("a scenario narrows a link and widens it again", "[sim][agents][network]") {
    agents::World world({.nodes = 2, .faults = Faults::none});
    world.spawn_on<Importer>(0, 100, 5000U, 1ms);
    std::size_t while_narrow = 0;
    world.every(1s, [&](const agents::View& view, agents::Links& links) {
        links.narrow(0, 1, view.time() < 25s ? 10'000 : view.time() < 30s ? 20'000 : 0);
        if (view.time() == 30s) while_narrow = view.keys(1, "item/").size();
    });
    CHECK(report_of(world, 1).figures.own.at("items") == Value(100));
    CHECK((while_narrow > 20 && while_narrow <= 30));
}

TEST_CASE("every node of a graph gets every key, and none is declared dead",
          "[sim][agents][network]") {
    const std::string graph =
        GENERATE("star", "line", "ring", "grid", "sites gateways=2", "radios range=40% speed=0.5%");
    CAPTURE(graph);
    agents::World world({.nodes = 12, .duration = 40s, .faults = Faults::none, .graph = graph});
    world.spawn<Importer>(12, 1, 10U, 1ms);
    const agents::Report report = report_of(world, 11);
    CHECK(report.figures.own.at("items") == Value(12));
    CHECK(deaths_in(report) == 0);
}

TEST_CASE("a scenario with an invalid graph, or with two, does not run", "[sim][agents][network]") {
    CHECK(agents::World({.graph = "blob"}).run().error().name == "plan_invalid");
    CHECK(agents::World({.plan = "[graph] shape=ring", .graph = "line"}).run().error().name ==
          "plan_invalid");
}

}  // namespace starling::sim::agents_network_test
