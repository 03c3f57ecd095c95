// Tasks that wait for a worker: how little their nodes send, and what the nodes still notice.
#include "tests/auction/world.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

namespace starling::auction::test::waiting_test {
namespace {

// Ann coordinates tasks for which there is no worker. With little room, most are only on the disks.
struct Queue : World {
    explicit Queue(std::size_t count = 30) : World({.nodes = 3}) {
        if (GENERATE(false, true)) {
            for (const std::size_t node : {ann, bob, eve}) core(node).set_room(2000);
        }
        run(200ms);
        while (tasks.size() < count) {
            tasks.push_back(offer(ann, quote()));
            run(20ms);
        }
        run(40s);
        REQUIRE(open_count() == count);
    }

    [[nodiscard]] std::size_t open_count() {
        std::size_t count = 0;
        for (const std::size_t node : {ann, bob, eve}) {
            if (is_up(node)) count += core(node).announcer().open_count();
        }
        return count;
    }

    // Ann believes that another node has the task, and tells no custodian.
    void make_forget(const TaskId& task) {
        step(ann, [&](Auctions& core, Moment when, Effects& out) {
            const Cancel stop{task, {1000, id(bob), Boot{1}, 1}, CancelPurpose::stop};
            core.on(id(bob), &stop, when, out);
        });
    }

    void require_each_runs_once(Duration within) {
        serve(eve, "quote", 4, 1ms);
        const auto has_ended = [&](const TaskId& task) { return outcome(task).has_value(); };
        REQUIRE(run_until([&] { return std::ranges::all_of(tasks, has_ended); }, within));
        for (const TaskId& task : tasks) CHECK(executions(task) == 1);
    }

    std::vector<TaskId> tasks;
};

TEST_CASE("an unchanged queue costs each replica one frame in a period", "[auction][waiting]") {
    Queue queue(300);
    TaskSpec other = quote();
    other.skill = "other";
    queue.serve(bob, other.skill, 1, 1ms);
    queue.offer(ann, other);  // the end of a task that has not waited changes nothing
    queue.run(25s);
    std::map<std::size_t, std::size_t> frames;  // by sender
    queue.set_filter([&](std::size_t from, std::size_t to, Kind kind) {
        if (from != to && kind != Kind::digest) ++frames[from];
        return true;
    });
    queue.run(60s);
    CHECK(frames[bob] == 6);
    CHECK(frames[eve] == 6);
    CHECK(frames[ann] <= 8);  // it checks the epochs of its tasks in memory once
    queue.set_filter({});
    queue.require_each_runs_once(2s);
}

TEST_CASE("replicas adopt a waiting task that its coordinator has forgotten",
          "[auction][waiting]") {
    Queue queue;
    queue.run(GENERATE(0s, 3s, 7s));
    queue.make_forget(GENERATE(false, true) ? queue.tasks.front() : queue.tasks.back());
    REQUIRE(queue.open_count() == queue.tasks.size() - 1);
    if (GENERATE(false, true)) {
        queue.set_filter(
            [](std::size_t, std::size_t, Kind kind) { return kind != Kind::progress; });
        queue.run(25s);
        queue.set_filter({});
    }
    REQUIRE(queue.run_until([&] { return queue.sum().adopted > 0; }, 13s));
    queue.run(5s);
    CHECK(queue.open_count() == queue.tasks.size());
    queue.require_each_runs_once(2s);
}

TEST_CASE("replicas adopt a quiet queue at once when its coordinator dies or restarts",
          "[auction][waiting]") {
    Queue queue;
    queue.crash(ann);
    if (GENERATE(false, true)) queue.restart(ann);
    queue.require_each_runs_once(5s);
}

TEST_CASE("a coordinator notices that a waiting task was cancelled without its knowledge",
          "[auction][waiting]") {
    Queue queue;
    const bool is_awaited = GENERATE(false, true);
    const TaskId task = is_awaited && GENERATE(false, true) ? queue.tasks.back() : queue.tasks[0];
    if (is_awaited) queue.wait(ann, task);
    queue.set_filter(
        [](std::size_t from, std::size_t to, Kind) { return from == to || to != ann; });
    queue.cancel(bob, task);
    queue.run(3s);
    REQUIRE(queue.outcome(task));
    queue.set_filter({});
    REQUIRE(queue.open_count() == queue.tasks.size());
    queue.run(is_awaited ? 12s : 61s);
    CHECK(queue.open_count() == queue.tasks.size() - 1);
    CHECK(queue.finished.size() == (is_awaited ? 1 : 0));
}

TEST_CASE("a lost read of a stored task is repeated soon, however far a peer seems",
          "[auction][waiting]") {
    Queue queue;
    queue.core(ann).on_round_trip(6s);  // a stalled peer has answered a heartbeat late
    queue.set_filter([](std::size_t, std::size_t, Kind kind) { return kind != Kind::query; });
    queue.serve(eve, "quote", 4, 1ms);
    queue.run(1s);
    queue.set_filter(nullptr);
    queue.require_each_runs_once(7s);
}

TEST_CASE("a coordinator vouches for every waiting task", "[auction][waiting]") {
    Queue queue;
    Invariants invariants;
    queue.core(ann).announcer().check(invariants);
    CHECK(invariants.broken().empty());
    std::size_t vouched = 0;
    for (const auto& [task, entry] : queue.core(bob).custodian().entries()) {
        if (entry.is_vouched) ++vouched;
    }
    for (const auto& [task, row] : queue.core(bob).custodian().dormant().rows()) {
        if (row.vouched_in != 0) ++vouched;
    }
    CHECK(vouched == queue.tasks.size());
}

}  // namespace
}  // namespace starling::auction::test::waiting_test
