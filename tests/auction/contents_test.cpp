// What is long of ended tasks lies on the disk alone, and is there for whoever asks.
#include "auction/messages/encoding.hpp"
#include "base/limits.hpp"
#include "tests/auction/world.hpp"

#include <catch2/catch.hpp>

namespace starling::auction::test::contents_test {
namespace {

const Bytes long_result(60'000, 7);

// Workers of the skill whose results are long.
void serve_long(World& world, std::size_t node) {
    world.serve(node, "quote", 1, 10ms);
    world.set_handler([](World& w, std::size_t at_node, const Assignment& assignment) {
        w.finish(at_node, assignment, long_result);
    });
    world.run(200ms);
}

TaskSpec keyed(const std::string& key) {
    TaskSpec spec = quote();
    spec.key = key;
    return spec;
}

std::size_t remembered_anywhere(const World& world, const TaskId& task) {
    std::size_t most = 0;
    for (std::size_t node = 0; node < world.size(); ++node) {
        most = std::max(most, world.remembered(node, task));
    }
    return most;
}

// The result that a program gets which waits for the task at this node.
Bytes awaited(World& world, std::size_t node, const TaskId& task, Duration most) {
    const std::size_t before = world.finished.size();
    world.wait(node, task);
    REQUIRE(world.run_until([&] { return world.finished.size() > before; }, most));
    return world.finished.back().outcome.result;
}

TEST_CASE("a long result lies on the disk alone, and is shown to whoever asks",
          "[auction][contents]") {
    World world({});
    serve_long(world, bob);
    const TaskId task = world.offer(ann, quote());
    world.run(3s);
    CHECK(remembered_anywhere(world, task) <= limits::contents_in_memory);
    const auto shown = world.show(fay, task);
    REQUIRE(shown);
    CHECK(shown->result == long_result);
    CHECK(awaited(world, dan, task, 1s) == long_result);
    CHECK(remembered_anywhere(world, task) <= limits::contents_in_memory);
}

TEST_CASE("a payload is gone from memory when its task is done", "[auction][contents]") {
    World world({});
    world.serve(bob, "quote", 1, 10ms);
    TaskSpec spec = quote();
    spec.payload = Bytes(60'000, 1);
    const TaskId task = world.offer(ann, spec);
    world.run(3s);
    REQUIRE(world.outcome(task));
    CHECK(remembered_anywhere(world, task) <= limits::contents_in_memory);
}

TEST_CASE("a long result is there after a restart of all", "[auction][contents]") {
    World world({});
    serve_long(world, bob);
    const TaskId task = world.offer(ann, keyed("once"));
    world.run(3s);
    for (std::size_t node = 0; node < world.size(); ++node) world.crash(node);
    world.run(1s);
    for (std::size_t node = 0; node < world.size(); ++node) world.restart(node);
    world.run(5s);
    CHECK(remembered_anywhere(world, task) <= limits::contents_in_memory);
    CHECK(world.show(eve, task)->result == long_result);
    CHECK(world.offer(dan, keyed("once")) == task);
    CHECK(awaited(world, dan, task, 2s) == long_result);
    CHECK(world.executions(task) == 1);
}

TEST_CASE("a disk that stands still delays an answer, it does not change it",
          "[auction][contents]") {
    World world({.nodes = 3});
    serve_long(world, bob);
    const TaskId task = world.offer(ann, keyed("once"));
    world.run(3s);
    for (std::size_t node = 0; node < world.size(); ++node) world.stall(node, 79s);
    const std::size_t before = world.finished.size();
    world.offer(eve, keyed("once"));
    world.wait(eve, task);
    world.run(78s);
    CHECK(world.finished.size() == before);
    world.run(10s);
    REQUIRE(world.finished.size() == before + 1);
    CHECK(world.finished.back().outcome.result == long_result);
    CHECK(world.executions(task) == 1);
}

TEST_CASE("a dead letter keeps its long payload, on the disk alone", "[auction][contents]") {
    World world({});
    bool fails = true;
    Bytes given;
    world.serve(bob, "quote", 1, 10ms);
    world.set_handler([&](World& w, std::size_t node, const Assignment& assignment) {
        given = assignment.record.spec.payload;
        if (fails) return w.fail(node, assignment, {"never", false});
        w.finish(node, assignment, bytes_of("done"));
    });
    world.run(200ms);
    TaskSpec spec = quote();
    spec.payload = Bytes(60'000, 3);
    const TaskId task = world.offer(ann, spec);
    world.run(3s);
    REQUIRE(world.outcome(task)->ending == Ending::dead);
    CHECK(remembered_anywhere(world, task) <= limits::contents_in_memory);

    fails = false;
    given.clear();
    const Shown shown = world.ask(fay, task);
    REQUIRE(shown.record);
    CHECK(shown.record->spec.payload == spec.payload);
    const DeadLetter letter{*shown.record, shown.view->epoch, shown.view->attempts, "never"};
    world.step(fay, [&](Auctions& core, Moment when, Effects& out) {
        core.offers().retry(letter, CallId{1'000'000}, when, out);
    });
    world.run(3s);
    CHECK(given == spec.payload);
    CHECK(world.outcome(task)->result == bytes_of("done"));
    CHECK(remembered_anywhere(world, task) <= limits::contents_in_memory);
}

}  // namespace
}  // namespace starling::auction::test::contents_test
