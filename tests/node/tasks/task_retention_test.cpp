// How long finished tasks stay, on the disk and in memory, and what goes when their pools are full.
#include "node/calls/diagnosis.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/recovery.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::task_retention_test {
namespace {

using namespace step_mesh;  // NOLINT(google-build-using-namespace)

// A voter has ten finished tasks in memory.
struct Archive : Mesh {
    explicit Archive(std::size_t count, Map storage = {}, const Map& skills = {}) : Mesh(count) {
        storage["finished_tasks"] = 100;
        must(reply(0,
                   WriteAsk{{policy_replacement(Map{{"storage", storage}, {"skills", skills}})}}));
        run(100ms);
    }

    static Value result_of(const std::string& key) { return key + std::string(3000, 'r'); }

    // The keys are the skill and a number. Each task has one step.
    void complete(const std::string& skill, int count) {
        Worker worker = serve(0, "ann", skill);
        for (int number = 0; number < count; ++number) {
            const std::string key = skill + std::to_string(number);
            const Run task = begin(worker, job(key, skill));
            record(task, "first", result_of(key));
            finish(task, result_of(key));
        }
        dismiss(worker);
        run(3s);  // the voters hear of the ends in batches
    }

    bool knows(const std::string& key) { return reply(0, TaskShowAsk{key}).has_value(); }

    std::string findings() {
        std::string text;
        const Diagnosis diagnosis = must(reply(0, DiagnoseAsk{}));
        for (const Finding& each : diagnosis.findings)
            text += each.name + ": " + each.message + '\n';
        return text;
    }
};

TEST_CASE("a task that has left the memory keeps its key, result and steps", "[node][retention]") {
    Archive mesh(3);
    mesh.complete("work", 30);
    if (GENERATE(false, true)) mesh.restart_all();
    mesh.run(12s);  // the coordinator lists its latest ends until its next tick
    CHECK(must(mesh.reply(1, TaskListAsk{})).tasks.size() == 10);
    Worker worker = mesh.serve(1);
    mesh.offer(job("work0"), 2);
    CHECK_FALSE(mesh.next_within(worker, 1s));
    CHECK(mesh.end_of("work1").result == Archive::result_of("work1"));
    CHECK(mesh.show("work2").state == TaskState::done);
    CHECK(mesh.rows(0, Table::task_steps) == 30);
    TaskOffer next = job("next");
    next.after = {"work3"};
    mesh.finish(mesh.begin(worker, next));
    mesh.run(5s);
    CHECK(must(mesh.reply(1, TaskListAsk{})).tasks.size() == 10);
}

TEST_CASE("a skill's keep decides how long its keys stay", "[node][retention]") {
    Archive mesh(1, {}, {{"brief", Map{{"keep", "1h"}}}, {"long", Map{{"keep", "30d"}}}});
    for (const char* skill : {"long", "brief", "usual"}) mesh.complete(skill, 12);
    const auto pass = [&](Duration time) {
        mesh.skip(time);
        mesh.run(1s);
    };
    pass(2h);
    CHECK_FALSE(mesh.knows("brief0"));
    CHECK(mesh.knows("usual0"));
    pass(23h);
    CHECK_FALSE(mesh.knows("usual11"));
    pass(20 * 24h);
    mesh.restart_all();
    pass(8 * 24h);
    CHECK(mesh.knows("long0"));
    pass(2 * 24h);
    CHECK_FALSE(mesh.knows("long0"));
    for (const Table table : {Table::tasks, Table::contents, Table::task_steps})
        CHECK(mesh.rows(0, table) == 0);
    CHECK_THAT(mesh.findings(), !Catch::Contains("_lost"));
}

TEST_CASE("a batch evicts only its own finished tasks, and doctor says so", "[node][retention]") {
    Archive mesh(1);
    mesh.complete("refund", 2);
    mesh.complete("batch", 105);
    CHECK(mesh.knows("refund0"));
    CHECK_FALSE(mesh.knows("batch6"));
    CHECK(mesh.knows("batch7"));
    CHECK_THAT(mesh.findings(), Catch::Contains("finished_tasks_lost: this node has deleted 7 "));
    CHECK(mesh.traced(Event::finished_evicted) == 1);
}

TEST_CASE("full pools of results and steps spare keys and dead letters", "[node][retention]") {
    Archive mesh(1, {{"results", "64K"}, {"steps", "64K"}});
    Worker worker = mesh.serve(0, "bob", "fails");
    const Run failing = mesh.begin(worker, job("letter", "fails"));
    mesh.record(failing, "paid", 1);
    mesh.fail_for_good(failing);
    mesh.complete("work", 40);
    if (GENERATE(false, true)) {
        mesh.restart_all();
        worker = mesh.serve(0, "bob", "fails");
    } else {
        CHECK_THAT(mesh.findings(),
                   Catch::Contains("results_lost") && Catch::Contains("steps_lost"));
    }
    CHECK(mesh.rows(0, Table::contents) == 21);
    CHECK(mesh.rows(0, Table::task_steps) <= 22);
    CHECK(error_of(mesh.reply(0, TaskWatchAsk{"work0"})) == "result_gone");
    CHECK(mesh.end_of("work20", 0).result == Archive::result_of("work20"));
    must(mesh.reply(0, DeadLetterRequeueAsk{"letter"}));
    CHECK(values_of(mesh.next(worker).steps) == R"({"paid":1})");
}

TEST_CASE("old tasks that a restart has held back make room without an alarm",
          "[node][retention]") {
    Archive mesh(1, {{"results", "256K"}, {"steps", "256K"}});
    mesh.complete("old", 40);
    for (int restart = 0; restart < 2; ++restart) {
        mesh.skip(20h);
        mesh.restart_all();
    }
    REQUIRE(mesh.knows("old0"));
    mesh.complete("new", 70);
    CHECK(mesh.knows("new0"));
    CHECK_THAT(mesh.findings(), !Catch::Contains("_lost"));
}

TEST_CASE("a new voter keeps a copy as long as its source does, whatever the clocks say",
          "[node][retention]") {
    Archive mesh(4);
    const Duration error = GENERATE(0h, -25h);
    for (std::size_t voter = 0; voter < 3; ++voter) mesh.clock_leads[voter] = error;
    mesh.complete("old", 5);
    for (std::size_t voter = 0; voter < 3; ++voter) mesh.clock_leads[voter] = 0h;
    mesh.skip(20h);
    mesh.run(20s);
    mesh.complete("new", 3);
    mesh.clock_leads[3] = GENERATE(0h, 1000h);
    mesh.kill(1);
    mesh.run(limits::voter_replaced_after + 20s);
    CHECK(mesh.rows(3, Table::tasks) == 2 * 8);
    mesh.skip(5h);
    mesh.run(20s);
    CHECK(mesh.rows(3, Table::tasks) == 2 * 3);
}

TEST_CASE("a new voter copies the tasks that have left the memory", "[node][retention]") {
    Archive mesh(4);
    mesh.complete("work", 30);
    mesh.kill(1);
    mesh.run(limits::voter_replaced_after + 20s);
    REQUIRE(mesh.rows(3, Table::tasks) == 2 * 30);
    mesh.kill(0);
    mesh.kill(2);
    mesh.run(10s);
    CHECK(must(mesh.reply(3, RecoverAsk{true})).tasks == 30);
    CHECK(mesh.end_of("work0", 3).result == Archive::result_of("work0"));
}

}  // namespace
}  // namespace starling::node::task_retention_test
