// Suspended tasks that the voters have only on their disks, and the clocks that wake them.
#include "node/calls/listings.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::step_mesh::suspended_tasks_test {
namespace {

// A task with one step that has waited for an event long enough to be dormant.
struct Dormant : Mesh {
    explicit Dormant(const TaskOffer& offered = job(), const TaskWait& wait = payment()) {
        const Run first = begin(ann, offered);
        id = first.award.task;
        record(first, "charge", large('c'));
        suspend(first, wait);
        run(2500ms);
        for (std::size_t voter = 0; voter < 3; ++voter) REQUIRE(dormant(voter) == 1);
    }

    static TaskWait payment() { return TaskWait::event("payment", {"paid"}); }

    // The task runs with both of its steps, and is finished.
    void resumes_at(Worker& worker) {
        const Run resumed = next(worker);
        REQUIRE(resumed.steps.size() == 2);
        CHECK((resumed.steps[0].value == large('c')));
        CHECK(resumed.attempt == 1);
        finish(resumed, "shipped");
    }

    Worker ann = serve(3);
    std::string id{};
};

TEST_CASE("a dormant task is listed and counted without a read, and shown", "[suspended]") {
    Dormant mesh;
    const std::size_t node = GENERATE(1U, 3U);
    const std::size_t fetched = mesh.fetched;
    const TaskPage all = must(mesh.reply(node, TaskListAsk{}));
    REQUIRE(all.tasks.size() == 1);
    CHECK((all.tasks[0].key == "job" && all.tasks[0].why == "event"));
    CHECK(all.tasks[0].step_count == 1);
    const TaskPage found = must(mesh.reply(
        node, TaskSearchAsk{{.state = TaskState::waiting, .counts = true, .skill = "work"}}));
    CHECK(found.tasks.size() == 1);
    CHECK((found.counts.value().waiting == 1 && found.counts.value().total == 1));
    CHECK(must(mesh.reply(node, TaskSearchAsk{{.skill = "other"}})).tasks.empty());
    CHECK(must(mesh.reply(node, DeadLetterListAsk{})).tasks.empty());
    CHECK(mesh.fetched == fetched);

    const TaskInfo shown = mesh.show("job", node);
    CHECK(shown.state == TaskState::waiting);
    CHECK(shown.waits.at(0).name == "payment");
    CHECK(shown.steps.at(0).name == "charge");
    CHECK(shown.attempts.at(0).outcome == "suspended");
    mesh.run(1500ms);
    CHECK(mesh.dormant(1) == 1);
}

TEST_CASE("a dormant task can be cancelled", "[suspended]") {
    Dormant mesh;
    const TaskInfo cancelled = must(mesh.reply(GENERATE(0U, 3U), TaskCancelAsk{"job", "enough"}));
    CHECK(cancelled.state == TaskState::cancelled);
    mesh.publish({"paid", 1});
    CHECK_FALSE(mesh.next_within(mesh.ann, 2s));
    for (std::size_t voter = 0; voter < 3; ++voter) CHECK(mesh.dormant(voter) == 0);
}

TEST_CASE("an offer of a dormant task's key joins it, and gets its result", "[suspended]") {
    Dormant mesh;
    const std::size_t node = GENERATE(0U, 3U);
    const CallId waiting = mesh.call(node, TaskOfferAsk{job(), true});
    CHECK(must(mesh.answer<TaskInfo>(waiting)).id == mesh.id);
    CHECK(error_of(mesh.reply(node, TaskOfferAsk{job("job", "other")})) == "key_differs");
    CHECK_FALSE(mesh.next_within(mesh.ann, 2s));
    mesh.publish({"paid", 1});
    mesh.resumes_at(mesh.ann);
    CHECK(must(mesh.answer<TaskInfo>(waiting, 1)).result == Value("shipped"));
}

TEST_CASE("the first offer still gets the result after a suspension", "[suspended]") {
    Mesh mesh;
    Worker ann = mesh.serve(1);
    const CallId waiting = mesh.call(GENERATE(0U, 3U), TaskOfferAsk{job(), true});
    mesh.suspend(mesh.next(ann), TaskWait::sleep("nap", 3s));
    mesh.finish(mesh.next(ann), 7);
    CHECK(must(mesh.answer<TaskInfo>(waiting, 1)).result == Value(7));
}

TEST_CASE("an event wakes a dormant task after a restart of all nodes", "[suspended]") {
    Dormant mesh;
    mesh.skip(48h);
    mesh.restart_all();
    Worker bob = mesh.serve(3, "bob");
    CHECK_FALSE(mesh.next_within(bob, 3s));
    CHECK(mesh.dormant(0) == 1);
    mesh.publish({"paid", 1});
    mesh.resumes_at(bob);
}

TEST_CASE("a sleep of days ends although all nodes were down", "[suspended]") {
    Dormant mesh(job(), TaskWait::sleep("nap", 72h));
    mesh.skip(71h);
    mesh.restart_all();
    Worker bob = mesh.serve(3, "bob");
    CHECK_FALSE(mesh.next_within(bob, 2s));
    if (GENERATE(false, true)) {
        for (std::size_t i = 0; i < 4; ++i) mesh.kill(i);
        mesh.skip(1h);
        mesh.restart_all();
        bob = mesh.serve(3, "bob");
    } else {
        mesh.skip(1h);
    }
    mesh.resumes_at(bob);
}

TEST_CASE("a dormant task is woken whichever voter is down", "[suspended]") {
    Dormant mesh;
    mesh.kill(GENERATE(0U, 1U, 2U));
    mesh.publish({"paid", 1}, 3);
    mesh.resumes_at(mesh.ann);
    CHECK_FALSE(mesh.next_within(mesh.ann, 2s));
}

TEST_CASE("a new voter copies a dormant task with its steps", "[suspended]") {
    Dormant mesh;
    mesh.apply({{"voters", Map{{"replace_after", "1s"}}}});
    mesh.kill(0);
    REQUIRE(mesh.run_until([&] { return mesh.traced(Event::keys_copied) > 0; }));
    mesh.run(2500ms);
    CHECK(mesh.dormant(3) == 1);
    CHECK(mesh.rows(3, Table::task_steps) == 1);
    CHECK(mesh.rows(3, Table::blob_pieces) == 3);
    mesh.kill(1);
    mesh.publish({"paid", 1}, 3);
    mesh.resumes_at(mesh.ann);
}

TEST_CASE("a voter that missed the cancellation of a dormant task learns of it", "[suspended]") {
    Dormant mesh;
    const bool was_down = GENERATE(false, true);
    if (was_down) mesh.kill(2);
    mesh.drops = [](std::size_t, std::size_t to, Kind kind) {
        return to == 2 && kind >= Kind::cfp && kind <= Kind::progress;
    };
    must(mesh.reply(0, TaskCancelAsk{"job", ""}));
    mesh.run(1s);
    mesh.drops = {};
    if (was_down) mesh.start(2);
    if (!was_down) mesh.skip(1min);
    mesh.run(3s);
    CHECK(mesh.dormant(2) == 0);
    mesh.kill(0);
    mesh.kill(1);
    CHECK(mesh.show("job", 2).state == TaskState::cancelled);
}

TEST_CASE("a suspended task is dead-lettered at its deadline", "[suspended]") {
    TaskOffer offer = job();
    offer.deadline = 1h;
    Dormant mesh(offer);
    mesh.skip(59min);
    if (GENERATE(false, true)) mesh.restart_all();
    mesh.run(2s);
    const TaskInfo waiting = mesh.show();
    CHECK(waiting.state == TaskState::waiting);
    CHECK((waiting.deadline_left > 30s && waiting.deadline_left < 1min));
    mesh.skip(1min);
    const TaskInfo dead = mesh.end_of();
    CHECK(dead.state == TaskState::dead);
    CHECK_THAT(dead.why, Catch::StartsWith("deadline"));

    must(mesh.reply(1, DeadLetterRequeueAsk{"job"}));
    Worker bob = mesh.serve(3, "bob");
    mesh.dismiss(mesh.ann);
    CHECK(mesh.next(bob).steps.size() == 1);
}

// ---- clocks

// How long a suspension on a sleep of 3 s takes.
Duration slept(Mesh& mesh, Worker& worker, const Run& run) {
    const BootTime since = mesh.now().boot_time;
    mesh.suspend(run, TaskWait::sleep("nap", 3s));
    mesh.next(worker);
    return mesh.now().boot_time - since;
}

TEST_CASE("one wrong clock neither shortens nor prolongs a sleep", "[suspended][clocks]") {
    Mesh mesh;
    const std::size_t node = GENERATE(0U, 3U);
    const std::size_t wrong = GENERATE(0U, 1U, 2U, 3U);
    const Duration lead = GENERATE(-24h, 24h);
    CAPTURE(node, wrong, lead.count());
    Worker ann = mesh.serve(node);
    const Run run = mesh.begin(ann);
    mesh.clock_leads[wrong] = lead;
    // The first majority of responses then includes the node's own.
    mesh.delays = [](std::size_t from, std::size_t, Kind kind) {
        return kind == Kind::voter_time && from == 2 ? 50ms : 0ms;
    };
    const Duration took = slept(mesh, ann, run);
    CHECK(took >= 3s);
    CHECK(took < 5s);
}

TEST_CASE("late responses of the voters do not shorten a sleep", "[suspended][clocks]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run run = mesh.begin(ann);
    mesh.delays = [](std::size_t, std::size_t to, Kind kind) {
        return kind == Kind::voter_time && to == 3 ? 1500ms : 0ms;
    };
    const CallId opening = mesh.call(3, WaitOpenAsk{run.award, TaskWait::sleep("first", 1h)});
    mesh.run(1600ms);
    mesh.delays = {};
    must(mesh.answer<WaitReport>(opening));
    CHECK(slept(mesh, ann, run) >= 3s);
}

TEST_CASE("a sleep that a slow clock holds back ends when an absent voter responds again",
          "[suspended][clocks]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run run = mesh.begin(ann);
    mesh.open(run, TaskWait::sleep("nap", 12s));
    const CallId waiting = mesh.call(3, WaitsAwaitAsk{run.award, {"nap"}});
    mesh.clock_leads[1] = GENERATE(as<Duration>{}, -24h, -40s);
    mesh.drops = [](std::size_t from, std::size_t, Kind kind) {
        return kind == Kind::voter_time && from == 2;
    };
    mesh.run(18s);
    CHECK(mesh.answers(waiting).empty());
    mesh.drops = {};
    CHECK(mesh.run_until([&] { return !mesh.answers(waiting).empty(); }, 12s));
}

TEST_CASE("a sole voter whose clock jumps ahead and back still ends a sleep",
          "[suspended][clocks]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    mesh.suspend(mesh.begin(ann), TaskWait::sleep("nap", 5s));
    mesh.run(2s);
    REQUIRE(mesh.dormant(0) == 1);
    mesh.clock_leads[0] = 1min;
    mesh.run(GENERATE(1ms, 100ms));
    mesh.clock_leads.clear();
    CHECK_FALSE(mesh.next_within(ann, 2800ms));
    CHECK(mesh.next_within(ann, 500ms));
}

}  // namespace
}  // namespace starling::node::step_mesh::suspended_tasks_test
