// The locks of handlers that are coroutines, and their slots in a partition.
#include "tests/api/coroutine_fixture.hpp"

#include <algorithm>
#include <set>

namespace starling::tests::coroutine_locks_test {
namespace {

sim::Scenario partitioned_at(const std::string& time) {
    sim::Scenario scenario = calm(3, 60s);
    scenario.plan = "[run] seed=1 nodes=3 duration=60s healed_at=40s\n[at " + time +
                    "] partition {3} | {1,2} for 30s";
    return scenario;
}

co::Async<> write_under(co::Task& task, int count) {
    for (int i = 0; i < count; ++i) {
        task.ctx().note("write", std::to_string(1000 + task.fence("lock").value()));
        co_await co::sleep(100ms);
    }
}

co::Async<> serve_writes(co::Time after, int count) {
    STARLING_AWAIT(co::sleep(after));
    const auto handle = [count](co::Task& task, Value) -> co::Async<> {
        STARLING_AWAIT(task.wait(TaskWait::lock("lock", "customers/7")));
        const auto write = [&] { return write_under(task, count); };
        STARLING_AWAIT(task.step("write", write));
        STARLING_AWAIT(task.end_block("lock"));
        task.ctx().note("done", 1);
    };
    const ServeOptions options{.skills = {"work"}};
    STARLING_AWAIT(co::serve(options, handle));
}

TEST_CASE("a coroutine that is cut off stops before the next run enters its lock", "[coroutines]") {
    sim::World world(partitioned_at("5s"));
    world.spawn_on<co::Agent>(2, [](Ctx&) { return serve_writes(0s, 250); });
    world.spawn_on<co::Agent>(1, [](Ctx&) { return serve_writes(4s, 5); });
    world.spawn_on<Actor>(0, [](Ctx& c) {
        c.offer({.skill = "work", .key = "first"});
        c.after(6s, [&c] { c.offer({.skill = "work", .key = "second"}); });
    });
    world.eventually("both end", 10s, [](const sim::View& view) { return view.sum("done") == 2; });
    const sim::Report report = world.run().value();
    INFO(report.text());
    CHECK(report.ok());
    const Texts fences = texts(report, "write");
    CHECK(std::ranges::is_sorted(fences));
    CHECK(std::set(fences.begin(), fences.end()).size() == 3);
}

co::Async<> drive(Ctx& c, std::string goal, co::Time time) {
    c.note("legs", goal);
    STARLING_AWAIT(co::sleep(time));
    c.note("legs", "end");
}

TEST_CASE("a coroutine that only awaits the voters lends its slot", "[coroutines]") {
    const bool locks = GENERATE(false, true);
    sim::World world(partitioned_at("5s"));
    world.spawn_on<co::Agent>(2, [locks](Ctx& c) {
        const auto handle = [&c, locks](co::Task& task, std::string goal) -> co::Async<> {
            const auto leg = [&] { return drive(c, goal, 5s); };
            if (goal == "charger") co_return STARLING_AWAIT(leg());
            if (locks) STARLING_AWAIT(task.wait(TaskWait::lock("lock", "aisle")));
            STARLING_AWAIT(task.step("leg", leg));
        };
        return co::serve<std::string>({.skills = {"drive"}}, handle);
    });
    world.spawn_on<Actor>(2, [](Ctx& c) {
        c.after(1s, [&c] { c.offer({.skill = "drive", .payload = "shelf", .key = "k"}); });
        c.after(15s, [&c] { c.offer({.skill = "drive", .payload = "charger", .quorum = false}); });
    });
    const sim::Report report = world.run().value();
    INFO(report.text());
    const Texts legs = texts(report, "legs");
    REQUIRE(legs.size() >= 4);
    CHECK(legs.at(2) == "charger");
    CHECK(times(report, "legs").at(3) < 35s);
}

co::Async<int> draft_under_lock(co::Task& task, Value /*payload*/) {
    const int draft = static_cast<int>(task.assignment().feedback.size());
    STARLING_AWAIT(task.wait(TaskWait::lock("lock", "document")));
    const auto edit = [&] { return drive(task.ctx(), "edit", 1s); };
    STARLING_AWAIT(task.step("edit-" + std::to_string(draft), edit));
    STARLING_AWAIT(task.end_block("lock"));
    co_return draft;
}

co::Async<Value> reject_first_draft(co::Task& /*task*/, Value work) {
    co_return Value::Map{{"accept", work["result"] == Value(2)}, {"reason", "again"}};
}

TEST_CASE("each draft of a coroutine takes its lock again", "[coroutines]") {
    sim::World world(calm(3, 30s));
    world.spawn_on<co::Agent>(1, [](Ctx&) {
        return co::serve({.skills = {"edit"}, .slots = 3, .agent = "writer"}, draft_under_lock);
    });
    world.spawn_on<co::Agent>(2, [](Ctx&) {
        return co::serve({.skills = {"review"}, .agent = "editor"}, reject_first_draft);
    });
    world.spawn_on<Actor>(0, [](Ctx& c) {
        for (const char* key : {"a", "b", "c"}) {
            c.offer({.skill = "edit", .key = key, .check = "review"});
        }
    });
    const sim::Report report = world.run().value();
    INFO(report.text());
    Texts expected;
    for (int i = 0; i < 9; ++i) expected.insert(expected.end(), {"edit", "end"});
    CHECK(texts(report, "legs") == expected);
}

}  // namespace
}  // namespace starling::tests::coroutine_locks_test
