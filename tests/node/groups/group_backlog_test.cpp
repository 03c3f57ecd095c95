// Consumer groups that are far behind.
#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "node/services/groups/delivery/slot_queue.hpp"
#include "tests/node/group_mesh.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <string>
#include <vector>

namespace starling::node::group_backlog_test {
namespace {

using namespace std::chrono_literals;
using group_mesh::Program;
using Numbers = std::vector<std::int64_t>;

constexpr std::uint32_t at_once = 256;

// All events have one subject, and are numbered as they are published.
struct Backlog : group_mesh::Mesh {
    Backlog() : Mesh(3) { reads_slowly = true; }

    void publish_many(std::size_t count) {
        for (std::size_t sent = 0; sent < count; sent += at_once) {
            WriteAsk many;
            while (many.steps.size() < at_once) {
                many.steps.push_back(WriteStep::publish({.type = "raw", .data = published++}));
            }
            REQUIRE(ask<Written>(0, many));
        }
    }

    void publish_other(int pages) {
        const WriteAsk other{std::vector(
            2, WriteStep::publish({.type = "other", .data = std::string(50'000, 'x')}))};
        for (int i = 0; i < 2 * pages; ++i) REQUIRE(ask<Written>(0, other));
    }

    void restart(std::size_t index) {
        kill(index);
        start(index);
        REQUIRE(is_ready_soon(index));
    }

    // The node misses some events, and gets them only after so many later ones, and after so many
    // pages of events of another type.
    void miss_events_at(std::size_t index, std::size_t later, int other_pages = 0) {
        kill(index);
        publish_many(at_once);
        const WriteAsk much{std::vector(100, WriteStep::set("key", std::string(900, 'x')))};
        for (int i = 0; i < 200; ++i) REQUIRE(ask<Written>(0, much));
        lost = {Kind::events_given};
        start(index);
        REQUIRE(run_until([&] { return traced(Event::events_missed) == 1; }));
        publish_many(later);
        publish_other(other_pages);
        run(100ms);
        lost.clear();
        REQUIRE(run_until([&] { return traced(Event::events_came) > 0; }));
    }

    Program join_from_start(std::size_t index, std::uint32_t batch) {
        return join(index, {.group = "team", .type = "raw", .batch = batch, .since_ms = 0});
    }

    // Handles at least so many events; gives their numbers.
    Numbers handle(Program& program, std::int64_t count) {
        Numbers numbers;
        while (std::ssize(numbers) < count) {
            const GroupWork work = next(program);
            for (const auto& event : work.events) {
                INFO(event.type);
                REQUIRE(event.data.as<std::int64_t>());
                numbers.push_back(*event.data.as<std::int64_t>());
            }
            finish(program, work);
        }
        return numbers;
    }

    std::int64_t published = 0;
};

TEST_CASE("events that a node missed keep their place in a full slot", "[node][groups][bulk]") {
    constexpr std::size_t full = SlotQueue::room + at_once;
    Backlog mesh;
    mesh.history_bytes = 12UL * 1024 * 1024;
    for (const std::size_t node : {0U, 1U, 2U}) mesh.restart(node);
    mesh.publish_many(GENERATE_COPY(std::size_t{0}, full));
    mesh.run(100ms);
    mesh.miss_events_at(2, full);
    if (GENERATE(false, true)) mesh.restart(2);
    Program ann = mesh.join_from_start(2, at_once);
    Numbers wanted(static_cast<std::size_t>(mesh.published));
    std::iota(wanted.begin(), wanted.end(), 0);
    const bool is_in_order = mesh.handle(ann, mesh.published) == wanted;
    CHECK(is_in_order);
}

TEST_CASE("a member that takes over first finds the events that its node missed",
          "[node][groups][bulk]") {
    Backlog mesh;
    mesh.history_bytes = 12UL * 1024 * 1024;
    for (const std::size_t node : {0U, 1U, 2U}) mesh.restart(node);
    mesh.publish_many(at_once);
    Program ann = mesh.join_from_start(0, at_once);
    mesh.handle(ann, at_once);
    mesh.run(300ms);
    mesh.end_call(0, ann.call);
    mesh.run(1s);
    mesh.miss_events_at(2, at_once, 12);
    mesh.run(1s);
    Program bob = mesh.join_from_start(2, 1);
    CHECK(mesh.handle(bob, 1) == Numbers{at_once});
}

TEST_CASE("a slot that is behind gathers its commits, and the last one is prompt",
          "[node][groups]") {
    Backlog mesh;
    mesh.publish_many(4UL * at_once);
    Program ann = mesh.join_from_start(0, 1);
    mesh.handle(ann, 1);
    const std::size_t commits = mesh.traced(Event::register_changed);
    mesh.handle(ann, 800);
    CHECK(mesh.traced(Event::register_changed) - commits < 20);
    mesh.handle(ann, mesh.published - 801);
    mesh.run(20ms);
    CHECK(mesh.info(1).lag == 0);
}

TEST_CASE("what a slot has gathered is committed though its handler says no more",
          "[node][groups]") {
    Backlog mesh;
    mesh.publish_many(at_once);
    Program ann = mesh.join_from_start(0, 1);
    mesh.handle(ann, 3);
    mesh.run(300ms);
    CHECK(mesh.info(1).lag == at_once - 3);
}

TEST_CASE("what a killed node had gathered counts as repeated", "[node][groups]") {
    Backlog mesh;
    mesh.publish_many(4UL * at_once);
    Program ann = mesh.join_from_start(2, 1);
    const Numbers first = mesh.handle(ann, 300);
    mesh.kill(2);
    Program bob = mesh.join_from_start(1, 1);
    const std::int64_t again = first.back() + 1 - mesh.handle(bob, 1).front();
    REQUIRE(again > 4);
    CHECK(mesh.info(1).repeated >= static_cast<std::uint64_t>(again));
}

TEST_CASE("a member that takes over gets events before its node has read the whole log",
          "[node][groups]") {
    Backlog mesh;
    mesh.publish_many(at_once);
    constexpr int pages = 100;
    mesh.publish_other(pages);
    Program ann = mesh.join_from_start(0, 1);
    mesh.handle(ann, 1);
    mesh.end_call(0, ann.call);
    mesh.run(1s);
    const BootTime joined = mesh.now().boot_time;
    Program bob = mesh.join_from_start(1, 1);
    CHECK(mesh.handle(bob, 1) == Numbers{1});
    CHECK(mesh.now().boot_time - joined < 1ms * pages / 2);  // a page takes a step
}

}  // namespace
}  // namespace starling::node::group_backlog_test
