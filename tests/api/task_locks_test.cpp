// The locks of a blocking handler on a real node. The test's thread plays the handler.
#include "tests/server/test_place.hpp"
#include <starling/node.hpp>
#include <starling/task_wait.hpp>

#include <catch2/catch.hpp>

#include <deque>
#include <thread>

namespace starling::task_locks_test {
namespace {

using namespace std::chrono_literals;

constexpr const char* lease = "starling/task-lock/customers/7";

struct Office {
    cli::TestPlace place;
    Node node = *Node::open({.data_dir = place / "node", .log_level = LogLevel::off});
    std::deque<Task> runs;
    Watch worker = *node.serve({.skills = {"edit"}, .grace = 1ms, .changed = {{"added", "add"}}},
                               [this](Task&& task) { runs.push_back(std::move(task)); });

    Task next_run() {
        while (runs.empty()) node.poll(10ms);
        Task task = std::move(runs.front());
        runs.pop_front();
        return task;
    }

    Task first_run(const std::string& key) {
        REQUIRE(node.when_ready().wait(1min));
        REQUIRE(node.offer({.skill = "edit", .key = key, .attempts = 1}).wait(1min));
        return next_run();
    }

    Task run_in_lock(const std::string& key) {
        REQUIRE(first_run(key).suspend(TaskWait::lock("lock", "customers/7")).wait(1min));
        return next_run_in_lock();
    }

    Task next_run_in_lock() {
        Task task = next_run();
        REQUIRE(task.recorded("lock"));
        return task;
    }

    TaskInfo ended(const std::string& key) {
        return node.ask(calls::task_result(key)).wait(1min).value();
    }

    void await_free_lease() {
        while (node.lease_show(lease).wait(1min).value().held) std::this_thread::sleep_for(10ms);
    }
};

Value nothing(const StepTry& /*attempt*/) {
    return {};
}

std::string error_name(const Result<Value>& step) {
    return step ? "none" : step.error().name;
}

TEST_CASE("a C++ run that loses the lease of its lock is stopped, and uses no attempt",
          "[api][steps]") {
    Office office;
    Task first = office.run_in_lock("a");
    std::uint64_t fence = 0;
    const auto loses = [&](const StepTry&) {
        fence = first.fence("lock").value();
        REQUIRE(office.node.lease_release(lease, fence).wait(1min));
        while (first.stopped() != TaskStop::lost) std::this_thread::sleep_for(10ms);
        return Value("unfinished");
    };
    CHECK(error_name(first.step("write", loses)) == "task_ended");

    Task second = office.next_run_in_lock();
    CHECK(second.attempt() == 1);
    CHECK_FALSE(second.recorded("write"));
    CHECK(second.fence("lock").value() > fence);
    CHECK(second.fence("other").error().name == "step_malformed");
    REQUIRE(second.end_block("lock").wait(1min));
    office.await_free_lease();
}

TEST_CASE("a C++ handler that ignores its cancellation loses the lease after the grace period",
          "[api][steps]") {
    Office office;
    Task task = office.run_in_lock("a");
    REQUIRE(task.fence("lock"));
    REQUIRE(office.node.cancel("a", "stuck").wait(1min));
    office.await_free_lease();
}

TEST_CASE("a new C++ step in a block that has ended takes the lock again, if it is not stale",
          "[api][steps]") {
    const bool has_rival = GENERATE(false, true);
    Office office;
    Task first = office.run_in_lock("a");
    REQUIRE(first.step("read", nothing));
    REQUIRE(first.end_block("lock").wait(1min));
    REQUIRE(first.suspend(TaskWait::event("deploy", {"deployed"})).wait(1min));
    if (has_rival) REQUIRE(office.run_in_lock("b").finish({}).wait(1min));
    REQUIRE(office.node.ask(calls::publish({.type = "deployed"})).wait(1min));

    Task second = office.next_run_in_lock();
    REQUIRE(second.step("read", nothing));
    const auto holders = [&](const StepTry&) {
        return Value(office.node.ask(calls::task_locks()).wait(1min)->locks.at(0).holder);
    };
    auto added = second.step("added", holders);
    if (has_rival) {
        CHECK(error_name(added) == "task_ended");
        // The rival's lock is freed a moment after its end, so the task may have been suspended.
        while (office.node.task("a").wait(1min)->state != TaskState::dead) {
            office.node.poll(10ms);
            if (office.runs.empty()) continue;
            Task third = office.next_run_in_lock();
            REQUIRE(third.step("read", nothing));
            CHECK(error_name(third.step("added", holders)) == "task_ended");
        }
        CHECK_THAT(office.ended("a").why, Catch::Contains("lock_interrupted"));
        return;
    }
    CHECK(added == Value(second.award().task));
    REQUIRE(second.end_block("lock").wait(1min));
    CHECK(office.node.ask(calls::task_locks()).wait(1min)->locks.empty());
}

TEST_CASE("a C++ handler that skips the end of a block does not open it again", "[api][steps]") {
    Office office;
    Task first = office.run_in_lock("a");
    REQUIRE(first.end_block("lock").wait(1min));
    REQUIRE(first.suspend(TaskWait::sleep("rest", 1ms)).wait(1min));
    Task second = office.next_run_in_lock();
    REQUIRE(second.recorded("rest"));
    REQUIRE(second.step("mail", nothing));
    CHECK(office.node.ask(calls::task_locks()).wait(1min)->locks.empty());
}

TEST_CASE("a C++ task without a quorum fails finally after a step, a save or a wait",
          "[api][steps]") {
    const int call = GENERATE(0, 1, 2);
    Office office;
    REQUIRE(office.node.when_ready().wait(1min));
    const auto offered = office.node.offer({.skill = "edit", .quorum = false}).wait(1min);
    Task task = office.next_run();
    if (call == 0) CHECK(error_name(task.step("pump", nothing)) == "needs_key");
    if (call == 1) CHECK(task.save(1).wait(1min).error().name == "needs_key");
    if (call == 2) CHECK_FALSE(task.suspend(TaskWait::sleep("rest", 1s)).wait(1min));
    static_cast<void>(task.fail("refused").wait(1min));
    CHECK(office.ended(offered.value().id).state == TaskState::dead);
    CHECK(office.runs.empty());
}

}  // namespace
}  // namespace starling::task_locks_test
