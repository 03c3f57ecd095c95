// Queues that are longer than a node keeps in memory, and the order in which their tasks start.
#include "auction/task/view.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/listings.hpp"
#include "node/calls/pauses.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <set>
#include <string>

namespace starling::node::task_queues_test {
namespace {

using namespace step_mesh;  // NOLINT(google-build-using-namespace)

// A line has two tasks in memory, and a custodian eight.
struct Queues : Mesh {
    explicit Queues(std::size_t count = 3, const Map& rules = {}, std::int64_t room = 2000)
        : Mesh(count) {
        Map policy{{"storage", Map{{"tasks", room}}}};
        if (!rules.empty()) policy["skills"] = Map{{"work", rules}};
        apply(policy);
    }

    // The payloads are the prefix and a number.
    Names queue(int count, TaskOffer task = {}, std::size_t index = 0,
                const std::string& prefix = "") {
        Names ids;
        if (task.skill.empty()) task.skill = "work";
        const bool has_keys = !task.key.empty();
        for (int number = 0; number < count; ++number) {
            task.payload = prefix + std::to_string(number);
            if (has_keys) task.key = prefix + std::to_string(number);
            ids.push_back(offer(task, index));
        }
        return ids;
    }

    // The payloads of the next tasks, each of which takes 50 ms.
    std::vector<Value> work(Worker& worker, std::size_t count) {
        std::vector<Value> payloads;
        while (payloads.size() < count) {
            const auto task = next_within(worker, 60s);
            REQUIRE(task);
            payloads.push_back(task->payload);
            run(50ms);
            finish(*task);
        }
        return payloads;
    }

    TaskCounts counts(std::size_t index = 1) {
        return *must(reply(index, TaskSearchAsk{{.counts = true}})).counts;
    }
};

std::vector<Value> numbered(int count, const std::string& prefix = "") {
    std::vector<Value> payloads;
    payloads.reserve(static_cast<std::size_t>(count));
    for (int number = 0; number < count; ++number)
        payloads.emplace_back(prefix + std::to_string(number));
    return payloads;
}

bool begins(const Value& payload, char letter) {
    return payload.as<std::string>()->front() == letter;
}

std::ptrdiff_t count_of(const std::vector<Value>& payloads, char letter) {
    return std::ranges::count_if(payloads, [&](const Value& each) { return begins(each, letter); });
}

TEST_CASE("stored tasks are listed, and start in their order", "[node][queues]") {
    Queues mesh(4);
    const std::string key = GENERATE("", "key");
    const std::size_t coordinator = GENERATE(0U, 3U);
    const Names ids = mesh.queue(40, {.key = key}, coordinator);
    mesh.run(5s);
    CHECK(mesh.counts().waiting == 40);
    CHECK(mesh.counts().total == 40);
    CHECK(must(mesh.reply(1, TaskListAsk{{.state = TaskState::waiting}})).tasks.size() == 40);
    CHECK(mesh.show(ids.back()).why == mesh.show(ids.front()).why);
    const std::size_t reads = mesh.fetched;
    Worker worker = mesh.serve(2);
    CHECK(mesh.work(worker, 40) == numbered(40));
    CHECK(mesh.fetched > reads + 20);
    mesh.run(1s);
    CHECK(mesh.counts().done == 40);
    CHECK(mesh.counts().total == 40);
}

TEST_CASE("stored tasks outlive their coordinator, and a restart of all nodes", "[node][queues]") {
    Queues mesh;
    mesh.queue(60, {.key = GENERATE("", "key")});
    mesh.run(5s);
    if (GENERATE(true, false)) {
        mesh.kill(0);
    } else {
        mesh.restart_all();
    }
    mesh.run(15s);
    CHECK(mesh.counts().waiting == 60);
    Worker worker = mesh.serve(2);
    CHECK_THAT(mesh.work(worker, 60), Catch::UnorderedEquals(numbered(60)));
    CHECK_FALSE(mesh.next_within(worker, 15s));
}

TEST_CASE("a stored task can be awaited, cancelled, offered again and time out", "[node][queues]") {
    Queues mesh;
    mesh.queue(20);
    const auto wait_for = [&](const TaskOffer& task) {
        return mesh.call(0, TaskOfferAsk{task, true});
    };
    const CallId late = wait_for({.skill = "work", .deadline = 6s});
    const CallId here = wait_for({.skill = "work", .key = "here"});
    const CallId there = wait_for({.skill = "work", .key = "there"});
    const CallId last = wait_for({.skill = "work", .payload = "last", .key = "last"});
    mesh.run(5s);
    const CallId again = wait_for({.skill = "work", .payload = "last", .key = "last"});
    const auto end_of = [&](CallId call) {
        const auto has_ended = [&] {
            const std::size_t count = mesh.answers(call).size();
            return count > 0 &&
                   auction::is_final(must(mesh.answer<TaskInfo>(call, count - 1)).state);
        };
        REQUIRE(mesh.run_until(has_ended));
        return must(mesh.answer<TaskInfo>(call, mesh.answers(call).size() - 1)).state;
    };
    must(mesh.reply(0, TaskCancelAsk{"here", ""}));
    must(mesh.reply(1, TaskCancelAsk{"there", ""}));
    CHECK(end_of(here) == TaskState::cancelled);
    CHECK(end_of(there) == TaskState::cancelled);
    CHECK(end_of(late) == TaskState::dead);
    CHECK(mesh.counts().waiting == 21);
    Worker worker = mesh.serve(2);
    CHECK(mesh.work(worker, 21).back() == Value("last"));
    CHECK(end_of(last) == TaskState::done);
    CHECK(end_of(again) == TaskState::done);
    CHECK_FALSE(mesh.next_within(worker, 15s));
}

TEST_CASE("stored tasks move when most of their custodians are gone", "[node][queues]") {
    Queues mesh(5);
    mesh.queue(40, {}, 2);
    mesh.kill(3);
    mesh.kill(4);
    mesh.run(60s);
    mesh.kill(2);
    Worker worker = mesh.serve(1);
    CHECK_THAT(mesh.work(worker, 40), Catch::UnorderedEquals(numbered(40)));
}

TEST_CASE("a full queue leaves room for other skills and for subtasks", "[node][queues]") {
    Queues mesh(2, {}, 30);
    mesh.queue(30, {.key = "key"});
    CHECK(error_of(mesh.reply(0, TaskOfferAsk{{.skill = "work"}})) == "overloaded");
    mesh.offer({.skill = "work", .payload = "29", .key = "29"});
    mesh.offer({.skill = "other"});
    Worker worker = mesh.serve(0);
    mesh.open(mesh.next(worker), TaskWait::subtask("part", {.skill = "work"}));
    mesh.run(1s);
    CHECK(mesh.counts().total == 32);
    const auto findings = must(mesh.reply(0, DiagnoseAsk{})).findings;
    CHECK(std::ranges::count(findings, "tasks_full", &Finding::name) == 1);
}

TEST_CASE("tasks that cannot run hold up no others", "[node][queues]") {
    Queues mesh;
    mesh.queue(20, {.priority = 9, .require = ".gpu == true"}, 0, "gpu");
    mesh.queue(20);
    Worker worker = mesh.serve(2);
    CHECK(mesh.work(worker, 20) == numbered(20));
}

TEST_CASE("the stored tasks of a paused skill say so, and start when it resumes",
          "[node][queues]") {
    Queues mesh(3, {{"max_running", 1}});
    Worker worker = mesh.serve(2);
    must(mesh.reply(0, SkillPauseAsk{"work"}));
    const Names ids = mesh.queue(20);
    CHECK_FALSE(mesh.next_within(worker, 5s));
    CHECK_THAT(mesh.show(ids.back()).why, Catch::Contains("paused"));
    must(mesh.reply(0, SkillResumeAsk{"work"}));
    CHECK(mesh.work(worker, 20) == numbered(20));
}

TEST_CASE("urgent tasks go first from any node and queue, and starve no others", "[node][queues]") {
    const bool is_limited = GENERATE(false, true);
    Queues mesh(3, is_limited ? Map{{"max_running", 1}} : Map(), 1'000'000);
    const std::size_t node = GENERATE(0U, 1U);
    const auto [urgent_require, calm_require] = GENERATE(table<std::string, std::string>(
        {{"", ""}, {".agent == \"ann\"", ""}, {"", ".agent == \"ann\""}}));
    CAPTURE(is_limited, node, urgent_require, calm_require);
    Worker worker = mesh.serve(GENERATE(0U, 2U));
    const Run first = mesh.begin(worker);
    mesh.queue(10, {.require = calm_require}, 0, "calm");
    mesh.run(100s);  // age does not outweigh priority
    mesh.queue(50, {.priority = 9, .require = urgent_require}, node, "urgent");
    mesh.run(100ms);
    mesh.finish(first);
    CHECK(count_of(mesh.work(worker, 15), 'c') == 0);
    const auto shares = count_of(mesh.work(worker, 35), 'c');
    CHECK(shares >= 1);
    CHECK(shares <= 5);
    mesh.work(worker, 10);
}

TEST_CASE("a task with a requirement does not wait behind a batch of its priority",
          "[node][queues]") {
    Queues mesh;
    Worker worker = mesh.serve(GENERATE(0U, 2U));
    const Run first = mesh.begin(worker);
    mesh.queue(30, {}, 0, "batch");
    mesh.queue(3, {.require = ".agent == \"ann\""}, GENERATE(0U, 1U), "required");
    mesh.run(100ms);
    mesh.finish(first);
    CHECK(count_of(mesh.work(worker, 7), 'r') == 3);
}

TEST_CASE("nodes take turns, also the worker's own", "[node][queues]") {
    Queues mesh;
    Worker worker = mesh.serve(2);
    const Run first = mesh.begin(worker);
    mesh.queue(20, {}, 0, "a");
    mesh.queue(20, {}, 1, "b");
    mesh.queue(20, {}, 2, "c");
    mesh.run(100ms);
    mesh.finish(first);
    const auto payloads = mesh.work(worker, 24);
    for (const char node : {'a', 'b', 'c'}) CHECK(count_of(payloads, node) >= 6);
}

TEST_CASE("a lost withdrawal delays tasks but does not stop them", "[node][queues]") {
    Queues mesh;
    Worker worker = mesh.serve(2);
    const Run first = mesh.begin(worker);
    mesh.queue(1, {.priority = 9}, 1, "urgent");
    mesh.queue(3);
    mesh.run(100ms);
    mesh.lost = {Kind::tasks_waiting};
    mesh.finish(first);
    CHECK(begins(mesh.work(worker, 1).front(), 'u'));
    CHECK(mesh.next_within(worker, 1s));
}

TEST_CASE("tenants take turns", "[node][queues]") {
    Queues mesh(3, {{"per", ".customer"}}, GENERATE(2000, 1'000'000));
    for (const auto& [customer, count] : {std::pair("batch", 30), {"ann", 3}, {"cid", 3}}) {
        for (int number = 0; number < count; ++number)
            mesh.offer({.skill = "work", .payload = Map{{"customer", customer}}});
    }
    Worker worker = mesh.serve(2);
    std::vector<Value> customers;
    for (const Value& payload : mesh.work(worker, 9)) customers.push_back(payload["customer"]);
    CHECK(count_of(customers, 'a') == 3);
    CHECK(count_of(customers, 'c') == 3);
}

}  // namespace
}  // namespace starling::node::task_queues_test
