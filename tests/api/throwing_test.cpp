// Handlers that throw, on a real node.
#include "tests/server/test_place.hpp"
#include <starling/node.hpp>

#include <catch2/catch.hpp>

#include <optional>
#include <stdexcept>

namespace starling::throwing_test {
namespace {

using namespace std::chrono_literals;

// A mesh of one that works at tasks.
struct Worker {
    cli::TestPlace place;
    Node node = *Node::open({.data_dir = place / "node", .log_level = LogLevel::off});

    Worker() { REQUIRE(node.when_ready().wait(1min)); }

    Watch serve(const Node::TaskHandler& handler) {
        auto watch = node.serve({.skills = {"price"}}, handler);
        REQUIRE(watch);
        return std::move(*watch);
    }

    // Polls until the exception of a handler arrives.
    std::string thrown() {
        try {
            while (true) node.poll(1s);
        } catch (const std::exception& exception) {
            return exception.what();
        }
    }

    TaskInfo finished(AwaitedTask& offered) {
        while (!offered.finished.ready()) node.poll(10ms);
        return *node.task(offered.finished.wait()->id).wait();
    }
};

TEST_CASE("a handler of a task that throws fails the task with its reason", "[api][throwing]") {
    Worker worker;
    const bool takes = GENERATE(false, true);
    const Watch serving = worker.serve([&](Task&& task) {
        std::optional<Task> taken;
        if (takes) taken.emplace(std::move(task));
        throw std::runtime_error("no price list");
    });
    auto offered = worker.node.offer_and_wait({.skill = "price", .attempts = 1});
    CHECK(worker.thrown() == "no price list");
    const TaskInfo info = worker.finished(offered);
    CHECK(info.state == TaskState::dead);
    REQUIRE_FALSE(info.attempts.empty());
    CHECK(info.attempts.back().reason == "the handler threw: no price list");
}

TEST_CASE("a worker whose handler threw does its next task", "[api][throwing]") {
    Worker worker;
    bool throws = true;
    const Watch serving = worker.serve([&](Task&& task) {
        if (std::exchange(throws, false)) throw std::runtime_error("once");
        static_cast<void>(task.finish(7));
    });
    auto offered = worker.node.offer_and_wait({.skill = "price"});
    CHECK(worker.thrown() == "once");
    CHECK(worker.finished(offered).state == TaskState::done);
}

TEST_CASE("a handler that throws leaves the thread its other nodes", "[api][throwing]") {
    Worker ann;
    Worker bob;
    ann.node.status().then([](const Result<Status>&) { throw std::runtime_error("oh"); });
    CHECK(ann.thrown() == "oh");
    bool heard = false;
    bob.node.status().then([&](const Result<Status>&) { heard = true; });
    while (!heard) bob.node.poll(1s);
    CHECK(bob.node.status().wait());  // and it may wait again
}

TEST_CASE("a member of a group whose handler threw gets the event again", "[api][throwing]") {
    Worker worker;
    Node& node = worker.node;
    std::string refused;
    const auto member = node.on(
        {.group = "team", .type = "raw", .out = "done", .since_ms = 0},
        [](const GroupWork& work) -> WorkReport {
            if (work.events.at(0).data == Value("long"))
                return {.output = std::string(40'000, 'x')};
            if (work.attempt == 1) throw std::runtime_error("once");
            return {.set = Value::Map{{"attempt", work.attempt}}};
        },
        [&](const Error& error) { refused = error.name; });
    REQUIRE(node.publish({.type = "raw"}).wait());
    REQUIRE(node.publish({.type = "raw", .data = "long"}).wait());
    CHECK(worker.thrown() == "once");
    while (node.dead_events().wait()->events.empty()) node.poll(10ms);
    CHECK(refused == "value_too_long");
    CHECK(node.get("attempt").wait()->entries.at(0).value() == Value(2));
}

}  // namespace
}  // namespace starling::throwing_test
