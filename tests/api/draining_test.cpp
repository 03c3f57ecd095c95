// A node that finishes its work before it goes.
#include "tests/server/test_place.hpp"
#include <starling/mesh.hpp>
#include <starling/node.hpp>
#include <starling/text_file.hpp>

#include <catch2/catch.hpp>

#include <algorithm>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace starling::draining_test {
namespace {

using namespace std::chrono_literals;

template <class T>
T must(Result<T> result) {
    if (!result) FAIL(result.error().name + ": " + result.error().message);
    if constexpr (!std::is_void_v<T>) return std::move(*result);
}

struct Alone {
    cli::TestPlace place;
    std::vector<Task> taken{};
    Node node;
    Watch serving;

    explicit Alone(std::chrono::nanoseconds drain_within = {})
        : node(must(Node::open({.data_dir = place / "ann",
                                .log_level = LogLevel::off,
                                .drain_within = drain_within}))),
          serving(serve()) {}

    Watch serve() {
        must(node.when_ready().wait(1min));
        return must(node.serve({.skills = {"price"}, .slots = 2},
                               [this](Task&& task) { taken.push_back(std::move(task)); }));
    }

    // Offers a task and has it begun.
    AwaitedTask begin() {
        auto offered = node.offer_and_wait({.skill = "price"});
        const std::size_t before = taken.size();
        while (taken.size() == before) node.poll(1s);
        return offered;
    }
};

TEST_CASE("a node drains once its task is done, and takes no other", "[api][draining]") {
    Alone ann;
    auto running = ann.begin();
    auto drained = ann.node.drain();
    CHECK(must(ann.node.status().wait()).mode == MemberMode::draining);
    CHECK(must(ann.node.members().wait()).members.front().mode == MemberMode::draining);
    auto late = ann.node.offer_and_wait({.skill = "price"});
    REQUIRE(late.acknowledged.wait());
    for (int i = 0; i < 20; ++i) ann.node.poll(20ms);
    CHECK(ann.taken.size() == 1);
    CHECK_FALSE(drained.ready());
    CHECK(ann.taken.front().stopped() == TaskStop::none);
    static_cast<void>(ann.taken.front().finish(7));
    CHECK(drained.wait(1min));
    CHECK(must(running.finished.wait()).state == TaskState::done);
    CHECK_FALSE(late.finished.ready());
}

TEST_CASE("a node without work drains at once, every time", "[api][draining]") {
    Alone ann;
    CHECK(ann.node.drain().wait());
    CHECK(ann.node.drain().wait());
    CHECK(ann.node.set("colour", "blue").wait());
}

TEST_CASE("close finishes what runs when it is asked to", "[api][draining]") {
    Alone ann(1min);
    auto running = ann.begin();
    std::optional<Task> task = std::move(ann.taken.front());
    std::thread worker([&] {
        std::this_thread::sleep_for(200ms);
        static_cast<void>(task->finish(7));
    });
    CHECK(ann.node.close());
    worker.join();
    CHECK(must(running.finished.wait()).state == TaskState::done);
}

TEST_CASE("close waits no longer for work than it is told to", "[api][draining]") {
    Alone ann(50ms);
    auto running = ann.begin();
    CHECK(ann.node.close());
    const auto ended = running.finished.wait();
    REQUIRE_FALSE(ended);
    CHECK(ended.error().name == "node_closed");
}

TEST_CASE("an event that a group handles is finished before its node has drained",
          "[api][draining]") {
    Alone ann;
    std::vector<GroupWork> works;
    const Watch member = must(ann.node.serve_group(
        {.group = "sums", .type = "order", .since_ms = 1}, [&](const Result<GroupWork>& work) {
            if (work && !work->events.empty()) works.push_back(*work);
        }));
    must(ann.node.publish({.type = "order", .data = 1}).wait());
    for (int i = 0; i < 600 && works.empty(); ++i) ann.node.poll(50ms);
    REQUIRE(works.size() == 1);
    auto drained = ann.node.drain();
    must(ann.node.publish({.type = "order", .data = 2}).wait());
    for (int i = 0; i < 20; ++i) ann.node.poll(20ms);
    CHECK(works.size() == 1);
    CHECK_FALSE(drained.ready());
    must(ann.node.report({.id = works.front().id}).wait());
    CHECK(drained.wait(1min));
}

}  // namespace
}  // namespace starling::draining_test
