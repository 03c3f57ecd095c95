// Workers that fall silent and return: silence is no crash, and need not cost a run.
#include "auction/task/retry.hpp"
#include "tests/auction/world.hpp"
#include "tests/support/effort.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

namespace starling::auction::test::outages_test {
namespace {

// Of seven nodes, the first three are the voters.
constexpr std::size_t first = 5;
constexpr std::size_t second = 6;

TaskSpec long_task(Duration keep_worker = {}) {
    TaskSpec spec = quote();
    spec.key = "trip";
    spec.keep_worker = keep_worker;
    return spec;
}

// The task runs at `first`, and `second` is free. A run ends only when the test says so.
struct Outage : World {
    explicit Outage(const TaskSpec& spec = long_task(), std::size_t coordinator = dan)
        : World({.nodes = 7, .detect = 2s, .voters = 3}) {
        set_handler([this](World&, std::size_t, const Assignment& run) { runs.push_back(run); });
        serve(first, "quote", 1, {});
        run(200ms);
        task = offer(coordinator, spec);
        run(1s);
        serve(second, "quote", 1, {});
        run(200ms);
        REQUIRE(runs.size() == 1);
    }

    void cut_off(std::size_t node, Duration time) {
        isolate(node);
        run(time);
        heal();
    }

    void write(std::size_t node, const Assignment& given, const LogChange& change) {
        step(node, [&](Auctions& core, Moment when, Effects&) {
            REQUIRE(core.workers().write_log({task, given.epoch}, change, when.boot_time) > 0);
        });
    }

    // The numbers of the runs that were told to stop, from 0.
    [[nodiscard]] std::vector<std::size_t> stopped_runs() const {
        std::vector<std::size_t> numbers;
        for (const Stopped& each : stopped) {
            const auto found = std::ranges::find(runs, each.epoch, &Assignment::epoch);
            numbers.push_back(static_cast<std::size_t>(found - runs.begin()));
        }
        return numbers;
    }

    [[nodiscard]] Attempts attempts() { return show(ann, task).value().attempts; }

    void check_shown_as_silent() {
        const TaskView shown = show(ann, task).value();
        CHECK((shown.state == TaskState::running && shown.winner == id(first)));
        CHECK_THAT(shown.attempts.back().reason, Catch::Contains("silent"));
    }

    void check_done_by(std::size_t node) {
        run(3s);
        REQUIRE(outcome(task));
        CHECK(outcome(task)->ending == Ending::done);
        CHECK(index_of(outcome(task)->executor) == node);
        CHECK(accepted_count(task) == 1);
        CHECK(sum().malformed + refused == 0);
    }

    TaskId task;
    std::vector<Assignment> runs;
};

using Numbers = std::vector<std::size_t>;

LogChange a_step() {
    return {.position = {}, .entry = LogEntry{.name = "pay"}};
}

LogChange a_report_of_usage() {
    LogChange change{.position = {}};
    change.spent.models.push_back({{}, "model", 1});
    return change;
}

TEST_CASE("three silent nodes make no task poison, and three crashed ones do",
          "[auction][outages]") {
    const bool crashes = GENERATE(false, true);
    World world({.nodes = 7, .voters = 3});
    world.set_handler([](World&, std::size_t, const Assignment&) {});
    for (std::size_t node = 3; node < 7; ++node) world.serve(node, "quote", 1, {});
    world.run(200ms);
    const TaskId task = world.offer(ann, long_task());
    for (int lost = 0; lost < 3; ++lost) {
        world.run(2s);
        if (crashes) world.crash(world.executed.back().node);
        if (!crashes) world.isolate(world.executed.back().node);
    }
    world.run(2s);
    CHECK(world.show(ann, task).value().attempts.at(2).end ==
          (crashes ? AttemptEnd::crashed : AttemptEnd::lease_lost));
    CHECK(world.executions(task) == (crashes ? 3U : 4U));
    CHECK(world.outcome(task).value_or(Outcome{}).reason.starts_with("poison") == crashes);
}

TEST_CASE("an adopter counts a crash of the coordinator's own worker, but not its silence",
          "[auction][outages]") {
    const bool crashes = GENERATE(false, true);
    Outage world(long_task(), first);
    if (crashes) world.crash(first);
    if (!crashes) world.isolate(first);
    world.run(5s);
    CHECK(world.attempts().at(0).end == (crashes ? AttemptEnd::crashed : AttemptEnd::lease_lost));
}

TEST_CASE("a run that returns goes on, and the newer one is stopped", "[auction][outages]") {
    TaskSpec spec = long_task();
    if (GENERATE(false, true)) spec.key.clear();
    const std::size_t coordinator = GENERATE(dan, first, second);
    const bool is_paused = GENERATE(false, true);
    CAPTURE(spec.key, coordinator, is_paused);
    Outage world(spec, coordinator);
    if (is_paused) {
        world.pause(first);
        world.run(2s);
        world.declare_gone(first, Leaving::silent);
        world.run(2s);
        world.resume(first);
        world.declare_alive(first);
    } else {
        world.cut_off(first, 4s);
    }
    world.run(3s);
    REQUIRE(world.runs.size() == 2);
    CHECK(world.stopped_runs() == Numbers{1});
    world.finish(second, world.runs[1], Bytes{2});
    world.run(20s);
    world.finish(first, world.runs[0], Bytes{1});
    world.check_done_by(first);
    CHECK(world.show(ann, world.task).value().executions == 2);
}

TEST_CASE("a run returns to the successor of a coordinator that has crashed",
          "[auction][outages]") {
    Outage world;
    world.isolate(first);
    world.run(4s);
    world.crash(dan);
    world.run(4s);
    world.heal();
    world.run(3s);
    CHECK(world.stopped_runs() == Numbers{1});
    world.finish(first, world.runs[0], Bytes{1});
    world.check_done_by(first);
}

TEST_CASE("the result of a silent run counts while the newer one still runs",
          "[auction][outages]") {
    Outage world(long_task(), GENERATE(dan, first));
    world.at(3500ms, [&] { world.finish(first, world.runs[0], Bytes{1}); });
    world.cut_off(first, 4s);
    world.check_done_by(first);
    CHECK(world.stopped_runs() == Numbers{1});
}

TEST_CASE("a run that returns takes a task that still waits for another worker",
          "[auction][outages]") {
    Outage world;
    world.stop_serving(second);
    world.cut_off(first, 4s);
    world.run(3s);
    CHECK(world.show(ann, world.task).value().state == TaskState::running);
    world.serve(second, "quote", 1, {});
    world.run(5s);
    CHECK(world.runs.size() == 1);
}

TEST_CASE("outages that a run survives do not add up to a dead letter", "[auction][outages]") {
    Outage world;
    for (std::size_t outage = 1; outage <= 2 * limits::attempts_lost; ++outage) {
        world.cut_off(first, 4s);
        world.run(3s);
        REQUIRE(world.stopped.size() == outage);
        world.fail(second, world.runs.at(outage), {.reason = "stopped"});
    }
    CHECK(lost_in(world.attempts()) == 0);
    world.finish(first, world.runs[0], Bytes{1});
    world.check_done_by(first);
}

TEST_CASE("of two runs that return, the older one goes on", "[auction][outages]") {
    Outage world;
    world.serve(fay, "quote", 1, {});
    world.isolate(first);
    world.run(4s);
    world.isolate(world.executed.at(1).node);
    world.run(4s + GENERATE(0ms, 400ms, 800ms, 1200ms));
    world.heal();
    world.run(6s);
    Numbers stopped = world.stopped_runs();
    std::ranges::sort(stopped);
    CHECK(stopped == Numbers{1, 2});
}

TEST_CASE("the first run outlasts random outages of any nodes", "[auction][outages]") {
    for (std::uint64_t seed = 1; seed <= effort(600); ++seed) {
        Rng rng(seed);
        Outage world(long_task(rng.chance(1, 4) ? 6s : 0s), rng.below(7));
        for (const std::size_t node : {bob, dan, fay}) world.serve(node, "quote", 1, {});
        for (int outage = 0; outage < 4; ++outage) {
            if (rng.chance(1, 2)) world.isolate(rng.below(7));
            world.cut_off(rng.chance(1, 2) ? first : rng.below(7),
                          rng.between(Duration{1s}, Duration{9s}));
            world.run(rng.between(Duration{100ms}, Duration{5s}));
        }
        world.run(10s);
        CAPTURE(seed, world.describe(world.task));
        const Numbers stopped = world.stopped_runs();
        CHECK(std::ranges::count(stopped, 0U) == 0);
        CHECK(stopped.size() == world.runs.size() - 1);
        world.finish(first, world.runs[0], Bytes{1});
        world.check_done_by(first);
    }
}

TEST_CASE("a run is fenced if either run has written to the step log", "[auction][outages]") {
    const LogChange change = GENERATE(a_step(), a_report_of_usage());
    const int writer = GENERATE(range(0, 4));
    CAPTURE(writer);
    Outage world;
    if (writer == 0) world.write(first, world.runs[0], change);
    world.run(100ms);
    world.isolate(first);
    world.run(4s);
    if (writer == 1) world.write(first, world.runs[0], change);
    if (writer >= 2) world.write(second, world.runs.at(1), change);
    if (writer == 2) world.run(2s);
    // Without this renewal, only the grants of the next epoch show the write.
    world.set_filter([&](std::size_t from, std::size_t, Kind kind) {
        return writer != 3 || from != second || kind != Kind::renew;
    });
    world.heal();
    world.run(2s);
    world.set_filter(nullptr);
    world.run(3s);
    CHECK(world.stopped_runs() == Numbers{0});
    REQUIRE(world.runs.size() == 2);
    world.finish(second, world.runs[1], Bytes{2});
    world.check_done_by(second);
}

TEST_CASE("a run is fenced if it waits or needs a permit", "[auction][outages]") {
    const int reason = GENERATE(0, 1);
    CAPTURE(reason);
    Outage world;
    world.isolate(first);
    world.run(4s);
    world.step(reason == 0 ? first : dan, [&](Auctions& core, Moment now, Effects& out) {
        const Wait wait{.name = "part", .kind = TaskStepKind::subtask};
        if (reason == 0) core.workers().set_waits(world.task, CallId{1}, {wait}, now.boot_time);
        if (reason == 1) core.set_gated("quote", true, now, out);
    });
    world.heal();
    world.run(3s);
    CHECK(world.stopped_runs() == Numbers{0});
}

TEST_CASE("the newer run goes on if the older one ends before it gets the task back",
          "[auction][outages]") {
    Outage world;
    world.cut_off(first, 4s);
    world.set_filter([&](std::size_t, std::size_t to, Kind kind) {
        return to != first || kind != Kind::accept_proposal;
    });
    REQUIRE(world.run_until([&] { return world.sum().awarded == 3; }, 3s));
    world.fail(first, world.runs[0], {.reason = "broken"});
    world.run(50ms);
    world.set_filter(nullptr);
    world.run(10s);
    CHECK(world.stopped.empty());
    REQUIRE(world.runs.size() == 2);
    world.finish(second, world.runs[1], Bytes{2});
    world.check_done_by(second);
}

TEST_CASE("a cancelled task does not go back to a run that returns", "[auction][outages]") {
    Outage world(long_task(GENERATE(0s, 60s)));
    world.at(3s, [&] { world.cancel(ann, world.task); });
    world.cut_off(first, 4s);
    world.run(5s);
    CHECK(world.outcome(world.task).value().ending == Ending::cancelled);
    CHECK(world.stopped.size() == world.runs.size());
}

// ------------------------------------------------------------------------------------ keep_worker

TEST_CASE("a silent worker keeps its task for keep_worker", "[auction][outages]") {
    Outage world(long_task(60s), GENERATE(dan, first));
    world.write(first, world.runs[0], a_step());
    world.run(100ms);
    if (GENERATE(false, true)) world.at(10s, [&] { world.crash(dan); });
    world.cut_off(first, 50s);
    world.run(30s);
    CHECK(world.runs.size() == 1);
    CHECK(world.stopped.empty());
    world.finish(first, world.runs[0], Bytes{1});
    world.check_done_by(first);
}

TEST_CASE("a task moves when keep_worker has passed", "[auction][outages]") {
    Outage world(long_task(20s), GENERATE(dan, first));
    world.isolate(first);
    world.run(18s);
    CHECK(world.runs.size() == 1);
    world.check_shown_as_silent();
    world.run(7s);
    CHECK(world.runs.size() == 2);
    CHECK(world.attempts().at(0).end == AttemptEnd::lease_lost);
}

TEST_CASE("a crash, a restart or a departure moves a task despite keep_worker",
          "[auction][outages]") {
    Outage world(long_task(60s), GENERATE(dan, first));
    const int fault = GENERATE(0, 1, 2);
    CAPTURE(fault);
    if (fault != 0) world.isolate(first);
    world.run(5s);
    if (fault == 0) world.crash(first);
    if (fault == 1) {
        world.heal();
        world.crash(first);
        world.restart(first);
    }
    if (fault == 2) world.declare_gone(first, Leaving::left);
    world.run(4s);
    CHECK(world.runs.size() == 2);
}

TEST_CASE("a silent coordinator delays neither a result nor the end of a crashed worker",
          "[auction][outages]") {
    const bool crashes = GENERATE(false, true);
    Outage world(long_task(60s));
    world.isolate(dan);
    world.run(5s);
    if (crashes) world.crash(first);
    if (!crashes) world.finish(first, world.runs[0], Bytes{1});
    world.run(4s);
    CHECK(world.runs.size() == (crashes ? 2U : 1U));
    CHECK(world.outcome(world.task).has_value() != crashes);
}

TEST_CASE("a kept worker reports its failure when it returns", "[auction][outages]") {
    Outage world(long_task(60s));
    world.at(5s, [&] { world.fail(first, world.runs[0], {"no such dock", false}); });
    world.cut_off(first, 20s);
    world.run(10s);
    CHECK(world.outcome(world.task).value().reason == "failed: no such dock");
}

// With a key, without one, or stored only at its coordinator.
TaskSpec kept_task(std::uint64_t kind, Duration keep_worker = 60s) {
    TaskSpec spec = long_task(keep_worker);
    if (kind > 0) spec.key.clear();
    if (kind > 1) spec.local_key = "trip";
    return spec;
}

TEST_CASE("a coordinator that restarts or adopts waits for a kept worker", "[auction][outages]") {
    const std::uint64_t kind = GENERATE(0U, 1U, 2U);
    const Duration silent_for = GENERATE(0s, 10s);  // zero: the coordinator was its gateway
    const bool ends_meanwhile = GENERATE(false, true);
    CAPTURE(kind, silent_for.count(), ends_meanwhile);
    Outage world(kept_task(kind), ann);
    if (kind == 0) world.write(first, world.runs[0], a_step());
    world.run(100ms);
    world.isolate(first);
    world.run(silent_for);
    for (const std::size_t node : {ann, bob, eve, ann}) {
        world.crash(node);
        if (silent_for == 0s) world.declare_gone(node, Leaving::left);
        world.run(1500ms);
        world.restart(node);
        world.run(5s);
    }
    world.check_shown_as_silent();
    if (kind == 0) world.write(first, world.runs[0], a_step());
    if (ends_meanwhile) world.finish(first, world.runs[0], Bytes{1});
    world.heal();
    world.run(10s);
    if (!ends_meanwhile) {
        world.cut_off(first, 5s);
        world.run(70s);
        world.finish(first, world.runs[0], Bytes{1});
    }
    world.check_done_by(first);
    CHECK(world.runs.size() == 1);
    CHECK(world.stopped.empty());
}

TEST_CASE("a new coordinator moves a kept task when its run is lost or its time has passed",
          "[auction][outages]") {
    Outage world(kept_task(GENERATE(0U, 2U), 20s), ann);
    const int fault = GENERATE(0, 1, 2, 3);
    CAPTURE(fault);
    world.isolate(first);
    world.crash(ann);
    world.restart(ann);
    world.run(18s - (fault == 0 ? 0s : 12s));
    CHECK(world.runs.size() == 1);
    if (fault == 1) world.declare_gone(first, Leaving::left);
    if (fault >= 2) world.crash(first);
    if (fault == 3) {
        world.heal();
        world.restart(first);
    }
    world.run(8s);
    CHECK(world.runs.size() == 2);
}

TEST_CASE("a kept task waits for a worker whose link fails during the award",
          "[auction][outages]") {
    World world({.nodes = 7, .detect = 2s, .voters = 3});
    world.set_handler([](World& all, std::size_t node, const Assignment&) { all.isolate(node); });
    world.set_filter([](std::size_t, std::size_t, Kind kind) { return kind != Kind::agree; });
    for (const std::size_t node : {first, second}) world.serve(node, "quote", 1, {});
    world.run(200ms);
    const TaskId task = world.offer(dan, long_task(20s));
    if (GENERATE(false, true)) world.at(100ms, [&] { world.crash(dan); });
    world.run(19s);
    CHECK(world.executions(task) == 1);
    world.run(8s);
    CHECK(world.executions(task) == 2);
}

TEST_CASE("a replica does not count its own outage against a kept worker", "[auction][outages]") {
    Outage world(long_task(20s));
    world.isolate(bob);
    world.run(GENERATE(19s, 30s));
    world.split({first, dan});
    world.heal({first, dan});
    world.run(15s);
    CHECK(world.runs.size() == 1);
}

TEST_CASE("a kept run goes on if the coordinator that waited for it is silent at its return",
          "[auction][outages]") {
    Outage world(long_task(60s));
    world.isolate(first);
    world.crash(dan);
    world.run(6s);
    const std::size_t adopter = world.index_of(world.attempts().back().epoch.granter);
    world.heal();
    world.isolate(adopter);
    world.write(first, world.runs[0], a_step());
    world.run(20s);
    CHECK(world.stopped.empty());
    world.finish(first, world.runs[0], Bytes{1});
    world.check_done_by(first);
}

TEST_CASE("a kept task runs once despite random outages and restarts of other nodes",
          "[auction][outages]") {
    for (std::uint64_t seed = 1; seed <= effort(300); ++seed) {
        Rng rng(seed);
        const std::uint64_t kind = rng.below(3);
        const std::size_t coordinator = rng.below(7);
        Outage world(kept_task(kind, 120s), coordinator);
        for (const std::size_t node : {bob, dan, fay}) world.serve(node, "quote", 1, {});
        for (int outage = 0; outage < 4; ++outage) {
            const std::size_t node = rng.chance(1, 2) ? coordinator : rng.below(7);
            if (rng.chance(3, 4)) world.isolate(first);
            if (rng.chance(1, 3)) world.isolate(rng.below(7));
            world.run(rng.between(Duration{0s}, Duration{4s}));
            if (node != first) world.crash(node);
            world.run(rng.between(Duration{0s}, Duration{4s}));
            world.restart(node);
            world.run(rng.between(Duration{0s}, Duration{6s}));
            world.heal();
            world.run(rng.between(Duration{100ms}, Duration{5s}));
        }
        world.run(rng.chance(1, 10) ? 130s : 10s);
        CAPTURE(seed, world.describe(world.task));
        CHECK(world.runs.size() == 1);
        CHECK(world.stopped.empty());
        world.finish(first, world.runs[0], Bytes{1});
        world.check_done_by(first);
    }
}

}  // namespace
}  // namespace starling::auction::test::outages_test
