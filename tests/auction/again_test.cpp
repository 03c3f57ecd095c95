// Tasks that are done later, or again: put off by their workers, run under a later award, retried
// after they failed for good.
#include "auction/task/retry.hpp"
#include "tests/auction/world.hpp"

#include <catch2/catch.hpp>

namespace starling::auction::test::again_test {
namespace {

TaskSpec invoice() {
    TaskSpec spec = quote();
    spec.key = "invoice-7";
    spec.attempts_max = 1;
    return spec;
}

// Workers fail until they are mended; `begun` are the times at which they began.
struct Workers {
    bool mended = false;
    Fault fault{"no database"};
    std::vector<BootTime> begun{};

    void serve(World& world, std::size_t node) {
        world.serve(node, "quote", 1, 10ms);
        world.set_handler([this](World& w, std::size_t at, const Assignment& assignment) {
            begun.push_back(w.now().boot_time);
            if (mended) return w.finish(at, assignment, bytes_of("ok"));
            w.fail(at, assignment, fault);
        });
    }
};

DeadLetter letter_of(World& world, std::size_t custodian, const TaskId& task) {
    const Custody* custody = world.core(custodian).custodian().find(task);
    REQUIRE(custody != nullptr);
    return {custody->record, custody->highest, custody->attempts, "no database"};
}

// ------------------------------------------------------------------------------------------ later

TEST_CASE("a task that its worker puts off comes back when it said, and that is no failure",
          "[auction][retry]") {
    World world({});
    Workers workers{.fault = {.reason = "the service is away", .retry_after = 7s}};
    workers.serve(world, bob);
    world.run(200ms);
    const TaskId task = world.offer(ann, invoice());
    world.run(50s);
    workers.mended = true;
    world.run(10s);
    REQUIRE(world.outcome(task));
    CHECK(world.outcome(task)->ending == Ending::done);
    REQUIRE(workers.begun.size() == 9);
    for (std::size_t i = 1; i < workers.begun.size(); ++i) {
        CHECK(workers.begun[i] - workers.begun[i - 1] >= 7s);
        CHECK(workers.begun[i] - workers.begun[i - 1] < 8s);
    }
    const auto shown = world.show(dan, task);
    CHECK(shown->attempts.front().end == AttemptEnd::postponed);
    CHECK(shown->executions == 9);
}

TEST_CASE("a task that was put off rests on when its runner dies", "[auction][retry]") {
    World world({.seed = GENERATE(1U, 2U, 3U)});
    Workers workers{.fault = {.reason = "the service is away", .retry_after = 30s}};
    workers.serve(world, bob);
    world.run(200ms);
    world.offer(ann, invoice());
    world.run(1s);
    world.crash(ann);
    world.run(60s);
    REQUIRE(workers.begun.size() >= 2);
    CHECK(workers.begun[1] - workers.begun[0] >= 29s);
}

TEST_CASE("a task rests between its attempts as its offer says", "[auction][retry]") {
    World world({.seed = GENERATE(1U, 2U, 3U)});
    Workers workers;
    workers.serve(world, bob);
    world.run(200ms);
    TaskSpec spec = invoice();
    spec.attempts_max = 8;
    spec.backoff_min = 2s;
    spec.backoff_max = 10s;
    const TaskId task = world.offer(ann, spec);
    world.run(90s);
    REQUIRE(world.outcome(task));
    REQUIRE(workers.begun.size() == 8);
    for (std::size_t i = 1; i < workers.begun.size(); ++i) {
        CHECK(workers.begun[i] - workers.begun[i - 1] >= 2s);
        CHECK(workers.begun[i] - workers.begun[i - 1] < 11s);
    }
}

TEST_CASE("a task without a run limit runs as long as its worker lives", "[auction]") {
    World world({});
    world.serve(bob, "quote", 1, 25min);
    world.run(200ms);
    const TaskId task = world.offer(ann, quote());
    world.run(26min);
    REQUIRE(world.outcome(task));
    CHECK(world.outcome(task)->ending == Ending::done);
    CHECK(world.executions(task) == 1);
}

TEST_CASE("a run that goes on under a later award counts once", "[auction]") {
    World world({.seed = GENERATE(range(1U, 6U))});
    world.serve(bob, "quote", 1, 20s);
    world.run(200ms);
    const TaskId task = world.offer(ann, quote());
    world.run(1s);
    world.crash(ann);
    world.run(40s);
    REQUIRE(world.outcome(task));
    CHECK(world.executions(task) == 1);
    const auto shown = world.show(dan, task);
    REQUIRE(shown);
    CHECK(shown->executions == 1);
}

// ------------------------------------------------------------------------------------------ again

TEST_CASE("a key whose task failed for good runs again when it is offered again",
          "[auction][keys]") {
    World world({.seed = GENERATE(range(1U, 6U))});
    Workers workers;
    workers.serve(world, bob);
    world.run(200ms);
    const TaskId task = world.offer(ann, invoice());
    world.wait(ann, task);
    REQUIRE(world.run_until([&] { return !world.finished.empty(); }, 10s));
    CHECK(world.finished[0].outcome.ending == Ending::dead);
    workers.mended = true;
    const std::size_t where = GENERATE(ann, dan);
    // At the same node at once; elsewhere as soon as its custodians have heard of the end.
    world.run(where == ann ? 0ms : 20ms);
    CHECK(world.offer(where, invoice()) == task);
    world.wait(where, task);
    REQUIRE(world.run_until([&] { return world.finished.size() == 2; }, 10s));
    CHECK(world.finished[1].outcome.result == bytes_of("ok"));
    CHECK(workers.begun.size() == 2);
    world.run(1s);
    const auto shown = world.show(eve, task);
    REQUIRE(shown);
    CHECK(shown->state == TaskState::done);
    CHECK(shown->attempts.size() == 2);
    CHECK(world.list(fay, {.filter = ListFilter::dead, .after = {}}).views.empty());
    CHECK(world.sum().malformed == 0);
}

TEST_CASE("whoever offers a key that is being tried again is not told how it ended before",
          "[auction][keys]") {
    World world({.seed = GENERATE(range(1U, 21U))});
    Workers workers;
    workers.serve(world, bob);
    world.run(200ms);
    const TaskId task = world.offer(ann, invoice());
    world.wait(ann, task);
    REQUIRE(world.run_until([&] { return !world.finished.empty(); }, 10s));
    world.run(10ms);
    world.set_handler([](World& w, std::size_t at, const Assignment& assignment) {
        w.at(700ms, [&w, at, assignment] { w.finish(at, assignment, bytes_of("ok")); });
    });
    for (const std::size_t node : {dan, eve, fay}) {
        world.offer(node, invoice());
        world.run(5ms);
        world.wait(node, task);
    }
    REQUIRE(world.run_until([&] { return world.finished.size() == 4; }, 10s));
    for (std::size_t i = 1; i < 4; ++i) {
        CHECK(world.finished[i].outcome.ending == Ending::done);
    }
}

TEST_CASE("a dead letter that is offered again at every node at once runs once more",
          "[auction][keys]") {
    World world({.seed = GENERATE(range(1U, 21U)), .drop = GENERATE(0U, 50U)});
    Workers workers;
    workers.serve(world, bob);
    world.run(200ms);
    const TaskId task = world.offer(ann, invoice());
    world.run(5s);
    REQUIRE(world.outcome(task));
    workers.mended = true;
    for (std::size_t node = 0; node < 5; ++node) world.offer(node, invoice());
    world.run(40s);
    CAPTURE(world.describe(task));
    REQUIRE(world.outcome(task));
    CHECK(world.outcome(task)->ending == Ending::done);
    CHECK(world.accepted_count(task) == 1);
    CHECK(world.sum().malformed == 0);
}

TEST_CASE("a custodian that missed a retry brings nothing back", "[auction][keys]") {
    World world({.seed = GENERATE(range(1U, 6U))});
    Workers workers;
    workers.serve(world, bob);
    world.run(200ms);
    const TaskId task = world.offer(ann, invoice());
    world.run(5s);
    REQUIRE(world.outcome(task));
    world.crash(fay);
    world.run(1s);
    workers.mended = true;
    world.offer(dan, invoice());
    world.run(5s);
    world.restart(fay);
    world.run(5s);
    CHECK(world.show(fay, task)->state == TaskState::done);
    CHECK(world.list(fay, {.filter = ListFilter::dead, .after = {}}).views.empty());
    world.offer(fay, invoice());
    world.run(30s);
    CHECK(workers.begun.size() == 2);
    CHECK(world.show(fay, task)->state == TaskState::done);
}

TEST_CASE("a key that was done or cancelled is not run again", "[auction][keys]") {
    World world({});
    Workers workers{.mended = true};
    const bool done = GENERATE(true, false);
    if (done) workers.serve(world, bob);
    world.run(200ms);
    const TaskId task = world.offer(ann, invoice());
    world.run(1s);
    if (!done) world.cancel(dan, task);
    world.run(1s);
    if (!done) workers.serve(world, bob);
    world.offer(dan, invoice());
    world.run(5s);
    CHECK(workers.begun.size() == (done ? 1 : 0));
}

TEST_CASE("a key that is offered for other work is refused", "[auction][keys]") {
    World world({});
    Workers workers{.mended = GENERATE(true, false)};
    workers.serve(world, bob);
    if (GENERATE(true, false)) world.run(200ms);  // else the task waits for a worker
    world.offer(ann, invoice());
    world.run(GENERATE(0ms, 1ms, 100ms, 5s));
    TaskSpec other = invoice();
    other.payload = bytes_of("another");
    world.offer(dan, other);
    world.run(20s);
    REQUIRE(world.answers.size() == 2);
    const auto refused =
        std::ranges::count(world.answers, AckVerdict::other_work, &Acknowledged::verdict);
    CHECK(refused == 1);
    CHECK(workers.begun.size() == 1);
}

TEST_CASE("a key that failed for good is not tried again with other work", "[auction][keys]") {
    World world({});
    Workers workers;
    workers.serve(world, bob);
    world.run(200ms);
    const TaskId task = world.offer(ann, invoice());
    world.wait(ann, task);
    REQUIRE(world.run_until([&] { return !world.finished.empty(); }, 10s));
    world.run(GENERATE(0ms, 1ms, 5s));
    TaskSpec other = invoice();
    other.payload = bytes_of("another");
    world.offer(ann, other);
    world.run(5s);
    REQUIRE(world.answers.size() == 2);
    CHECK(world.answers[1].verdict == AckVerdict::other_work);
    CHECK(workers.begun.size() == 1);
    CHECK(world.show(dan, task)->state == TaskState::dead);
}

// ------------------------------------------------------------------------------------ dead letters

TEST_CASE("a dead letter keeps what was to be done, and is tried again when it is asked for",
          "[auction][dead]") {
    World world({.seed = GENERATE(range(1U, 6U))});
    Workers workers;
    workers.serve(world, bob);
    world.run(200ms);
    TaskSpec spec = invoice();
    if (GENERATE(true, false)) spec.key.clear();
    const TaskId task = world.offer(ann, spec);
    world.run(5s);
    REQUIRE(world.outcome(task));
    const auto shown = world.show(ann, task);
    const std::size_t custodian = world.index_of(shown->custodians.front());
    const DeadLetter letter = letter_of(world, custodian, task);
    CHECK(letter.record.spec == spec);
    workers.mended = true;
    world.step(dan, [&](Auctions& core, Moment now, Effects& out) {
        core.offers().retry(letter, CallId{9000}, now, out);
    });
    world.run(5s);
    CHECK(workers.begun.size() == 2);
    CHECK(world.outcome(task)->ending == Ending::done);
    CHECK(world.core(custodian).custodian().find(task)->record.spec.payload == spec.payload);
}

TEST_CASE("a dead letter leaves the list as soon as it is retried", "[auction][dead]") {
    World world({.seed = GENERATE(range(1U, 4U))});
    Workers workers;
    workers.serve(world, bob);
    world.run(200ms);
    const TaskId task = world.offer(ann, invoice());
    world.wait(ann, task);
    REQUIRE(world.run_until([&] { return !world.finished.empty(); }, 10s));
    world.run(20ms);
    world.stop_serving(bob);
    const DeadLetter letter = letter_of(world, eve, task);
    world.step(GENERATE(ann, dan), [&](Auctions& core, Moment now, Effects& out) {
        core.offers().retry(letter, CallId{9000}, now, out);
    });
    world.run(20ms);
    CHECK_FALSE(is_final(world.show(fay, task)->state));
    CHECK(world.list(fay, {.filter = ListFilter::dead, .after = {}}).views.empty());
}

TEST_CASE("a dropped dead letter is gone, whoever dies meanwhile", "[auction][dead]") {
    World world({.seed = GENERATE(range(1U, 11U))});
    Workers workers;
    workers.serve(world, bob);
    world.run(200ms);
    const TaskId task = world.offer(ann, invoice());
    world.run(5s);
    workers.mended = true;
    const DeadLetter letter = letter_of(world, eve, task);
    world.step(dan, [&](Auctions& core, Moment now, Effects& out) {
        core.offers().drop(letter, CallId{9000}, now, out);
    });
    world.run(GENERATE(0us, 500us, 1ms, 2ms, 5s));
    world.crash(dan);
    world.run(30s);
    CHECK(workers.begun.size() == 1);
    const bool listed = !world.list(ann, {.filter = ListFilter::dead, .after = {}}).views.empty();
    const auto shown = world.show(ann, task);
    CHECK(shown->state == TaskState::dead);
    CHECK(listed == !shown->dropped);
}

// Ann's task waits for a worker. While she receives only frames of the kind `heard`, the others
// adopt it and make it a dead letter. She does not notice the partition.
TaskId failed_without_ann(World& world, Workers& workers, std::optional<Kind> heard = {}) {
    world.run(200ms);
    const TaskId task = world.offer(ann, invoice());
    world.run(100ms);
    world.set_filter([heard](std::size_t from, std::size_t to, Kind kind) {
        return (from == ann) == (to == ann) || kind == heard;
    });
    world.declare_gone(ann);
    world.run(2s);
    world.declare_alive(ann);
    world.run(100ms);
    workers.serve(world, bob);
    world.run(2s);
    world.stop_serving(bob);
    world.run(1s);
    world.set_filter({});
    REQUIRE(world.outcome(task));
    workers.mended = true;
    return task;
}

TEST_CASE("a replaced coordinator requeues or drops the dead letter of its successor",
          "[auction][dead]") {
    World world({.nodes = 3});
    Workers workers;
    const TaskId task = failed_without_ann(world, workers);
    const DeadLetter letter = letter_of(world, eve, task);
    const bool drops = GENERATE(false, true);
    world.step(ann, [&](Auctions& core, Moment now, Effects& out) {
        if (drops) return core.offers().drop(letter, CallId{9000}, now, out);
        core.offers().retry(letter, CallId{9000}, now, out);
    });
    world.run(1s);
    const auto shown = world.show(eve, task);
    CHECK(shown->epoch.life() == 1);
    CHECK(shown->dropped == drops);
}

TEST_CASE("a replaced coordinator gives up a task that no call waits for", "[auction][dead]") {
    World world({.nodes = 3});
    Workers workers;
    const bool hears_outcome = GENERATE(false, true);
    const TaskId task = failed_without_ann(
        world, workers, hears_outcome ? std::optional(StoreResult::kind) : std::nullopt);
    if (!hears_outcome) world.run(1min);
    CAPTURE(hears_outcome);
    world.offer(ann, invoice());
    world.run(1s);
    CHECK(world.show(eve, task)->epoch.life() == 1);
}

// ----------------------------------------------------------------------------------------- waiting

TEST_CASE("a key offered at several nodes is answered everywhere as soon as it is done",
          "[auction][keys]") {
    World world({.seed = GENERATE(range(1U, 6U))});
    world.serve(bob, "quote", 1, 900ms);
    world.run(200ms);
    for (const std::size_t node : {ann, dan, fay}) {
        const TaskId task = world.offer(node, invoice());
        world.wait(node, task);
    }
    REQUIRE(world.run_until([&] { return !world.finished.empty(); }, 10s));
    world.run(5ms);
    CHECK(world.finished.size() == 3);
}

}  // namespace
}  // namespace starling::auction::test::again_test
