// Steps when nodes die, frames are lost, voters change and a quorum is gone.
#include "node/calls/recovery.hpp"
#include "tests/node/mutant_check.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::step_mesh::step_faults_test {
namespace {

TEST_CASE("steps survive the death of any one node", "[steps][faults]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    Run run = mesh.begin(ann);
    mesh.record(run, "a", 1);
    mesh.save(run, "half");
    SECTION("the worker's node") {
        mesh.kill(3);
        ann = mesh.serve(2, "bob");
        run = mesh.next(ann);
    }
    SECTION("the coordinator, whose successor lets the run continue") {
        mesh.kill(0);
        for (int i = 0; i < 8; ++i) {
            mesh.save(run, "half");
            mesh.run(500ms);
        }
        CHECK(mesh.traced(Event::task_adopted) > 0);
    }
    SECTION("another voter") {
        mesh.kill(2);
    }
    mesh.record(run, "b", 2);
    mesh.fail(run);
    const Run last = mesh.next(ann);
    CHECK(values_of(last.steps) == R"({"a":1,"b":2})");
    CHECK(last.saved == Value("half"));
    mesh.finish(last);
}

TEST_CASE("steps survive a restart of all nodes", "[steps][faults]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run first = mesh.begin(ann);
    mesh.record(first, "a", 1);
    mesh.restart_all();
    CHECK_FALSE(must(mesh.reply(3, StepRecordAsk{first.award, "b", 2})).counts);
    CHECK_FALSE(must(mesh.reply(3, WaitsAwaitAsk{first.award, {"a"}})).counts);
    Worker bob = mesh.serve(3, "bob");
    CHECK(values_of(mesh.next(bob).steps) == R"({"a":1})");
}

TEST_CASE("a step is answered only when a majority has it with its value", "[steps][faults]") {
    Mesh mesh;
    Worker ann = mesh.serve(0);
    const Run run = mesh.begin(ann);
    const Kind lost = GENERATE(Kind::log_write, Kind::blob_piece);
    mesh.drops = [&](std::size_t, std::size_t to, Kind kind) { return to != 0 && kind == lost; };
    const CallId step = mesh.call(0, StepRecordAsk{run.award, "a", large('a')});
    mesh.run(2s);
    CHECK(mesh.answers(step).empty());
    mesh.drops = {};
    CHECK(must(mesh.answer<TaskReport>(step)).counts);
}

TEST_CASE("a voter that has missed steps catches up before it votes", "[steps][faults]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const bool missed_offer = GENERATE(false, true);
    if (missed_offer) mesh.kill(2);
    const Run first = mesh.begin(ann);
    mesh.record(first, "a", 1);
    if (!missed_offer) mesh.kill(2);
    mesh.record(first, "b", large('b'));
    mesh.record(first, "c", 3);
    mesh.start(2);
    mesh.await_ready(2);

    // Voter 2 is needed for this step, and then is the only one left that has it.
    mesh.drops = [](std::size_t, std::size_t to, Kind kind) {
        return to == 1 && kind == Kind::log_write;
    };
    mesh.record(first, "d", 4);
    CHECK(mesh.rows(2, Table::task_steps) == 4);
    CHECK(mesh.rows(2, Table::blob_pieces) == 3);
    mesh.kill(0);
    mesh.kill(3);
    mesh.drops = {};
    Worker bob = mesh.serve(1, "bob");
    const Run second = mesh.next(bob);
    REQUIRE(second.steps.size() == 4);
    CHECK((second.steps[1].value == large('b')));
}

// The worker's node is voter 0. It restarts with a step that no other voter has, and is then part
// of the majority that grants the next epoch to node 3.
struct Unconfirmed : Mesh {
    Unconfirmed() {
        Worker ann = serve(0);
        const Run first = begin(ann, job(), 3);
        drops = [](std::size_t from, std::size_t to, Kind kind) {
            return (kind == Kind::log_write && from == 0 && to != 0) ||
                   (kind == Kind::grant && to == 2);
        };
        call(0, StepRecordAsk{first.award, "a", 1});
        run(20ms);
        REQUIRE(rows(0, Table::task_steps) == 1);
        kill(0);
        start(0);
    }
};

TEST_CASE("an unconfirmed step that one run has got is there for all later runs",
          "[steps][faults]") {
    check_unless_mutant(482, [] {
        Unconfirmed mesh;
        Worker bob = mesh.serve(3, "bob");
        const Run second = mesh.next(bob);
        REQUIRE(second.steps.size() == 1);
        mesh.kill(0);
        mesh.drops = {};
        mesh.fail(second);
        return mesh.next(bob).steps.size() == 1;
    });
}

TEST_CASE("a task goes on without an unconfirmed step whose only voter is gone",
          "[steps][faults]") {
    check_unless_mutant(489, [] {
        Unconfirmed mesh;
        mesh.lost = {Kind::log_given};
        Worker bob = mesh.serve(3, "bob");
        REQUIRE_FALSE(mesh.next_within(bob, 3s));
        mesh.kill(0);
        mesh.lost.clear();
        mesh.drops = {};
        const auto second = mesh.next_within(bob, 20s);
        return second && second->steps.empty();
    });
}

TEST_CASE("the result of a run that has lost a step does not count", "[steps][faults]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run first = mesh.begin(ann);
    std::set<Kind> cut{Kind::log_write, Kind::renew, Kind::cfp, Kind::accept_proposal,
                       Kind::cancel};
    mesh.drops = [&](std::size_t from, std::size_t to, Kind kind) {
        return (from == 3 || to == 3) && cut.contains(kind);
    };
    const CallId step = mesh.call(3, StepRecordAsk{first.award, "pick", "ann's"});
    Worker bob = mesh.serve(1, "bob");
    const Run second = mesh.next(bob);
    mesh.record(second, "pick", "bob's");
    mesh.record(second, "pack", 1);
    REQUIRE(mesh.answers(step).empty());

    // Then the task has no worker, which is when a late result is usually accepted.
    CallId result;
    const auto is_answered = [&] { return !mesh.answers(step).empty(); };
    SECTION("the coordinator has told it to stop") {
        cut.erase(Kind::renew);
        REQUIRE(mesh.run_until(is_answered));
        mesh.dismiss(bob);
        mesh.run(100ms);
        result = mesh.call(3, TaskFinishAsk{first.award, "ann's"});
    }
    SECTION("the voters refuse the step after its result") {
        mesh.dismiss(bob);
        mesh.run(100ms);
        result = mesh.call(3, TaskFinishAsk{first.award, "ann's"});
        cut.erase(Kind::log_write);
    }
    SECTION("the task is awarded to its node again") {
        result = mesh.call(3, TaskFinishAsk{first.award, "ann's"});
        cut = {Kind::log_write, Kind::renew};
        mesh.dismiss(bob);
    }
    CHECK_FALSE(must(mesh.answer<TaskReport>(step)).counts);
    CHECK_FALSE(must(mesh.answer<TaskReport>(result)).counts);
    cut.clear();
    const Run third = mesh.next(ann);
    CHECK(values_of(third.steps) == R"({"pack":1,"pick":"bob's"})");
    mesh.finish(third, "bob's");
    CHECK(mesh.end_of().result == Value("bob's"));
}

TEST_CASE("a result does not overtake a step, even across a restart", "[steps][faults]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run first = mesh.begin(ann);
    mesh.lost = {Kind::log_write};
    mesh.call(3, StepRecordAsk{first.award, "a", 1});
    const CallId result = mesh.call(3, TaskFinishAsk{first.award, 2});
    mesh.run(500ms);
    CHECK(mesh.show().state == TaskState::running);
    mesh.lost.clear();
    if (GENERATE(false, true)) {
        mesh.kill(3);
        mesh.start(3);
        Worker bob = mesh.serve(1, "bob");
        CHECK(mesh.next(bob).steps.empty());
    } else {
        CHECK(must(mesh.answer<TaskReport>(result)).counts);
        CHECK(mesh.show().step_count == 1);
    }
}

TEST_CASE("a cancellation answers the open calls of a run", "[steps][faults]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const Run run = mesh.begin(ann);
    mesh.open(run, TaskWait::sleep("nap", 1h));
    mesh.lost = {Kind::log_write};
    const CallId step = mesh.call(3, StepRecordAsk{run.award, "a", 1});
    const CallId opening = mesh.call(3, WaitOpenAsk{run.award, TaskWait::sleep("other", 1h)});
    const CallId waiting = mesh.call(3, WaitsAwaitAsk{run.award, {"nap"}});
    must(mesh.reply(1, TaskCancelAsk{"job", "no longer wanted"}));
    CHECK_FALSE(must(mesh.answer<TaskReport>(step)).counts);
    CHECK_FALSE(must(mesh.answer<WaitReport>(opening)).counts);
    CHECK_FALSE(must(mesh.answer<WaitReport>(waiting)).counts);
}

TEST_CASE("a forced recovery keeps the steps that only another survivor has", "[steps][faults]") {
    Mesh mesh(5);
    Worker ann = mesh.serve(0);
    const Run first = mesh.begin(ann);
    mesh.record(first, "a", 1);
    mesh.drops = [](std::size_t, std::size_t to, Kind kind) {
        return to == 4 && kind == Kind::log_write;
    };
    mesh.record(first, "b", 2);
    mesh.save(first, "half");
    const bool is_suspended = GENERATE(false, true);
    if (is_suspended) mesh.suspend(first, TaskWait::event("go", {"go"}));
    mesh.run(1500ms);
    REQUIRE(mesh.rows(4, Table::task_steps) == 1);
    for (std::size_t voter = 0; voter < 3; ++voter) mesh.kill(voter);
    mesh.drops = {};
    REQUIRE(must(mesh.reply(4, RecoverAsk{true})).recovered);
    CHECK(mesh.rows(4, Table::task_steps) == 2);

    Worker bob = mesh.serve(4, "bob");
    if (is_suspended) {
        CHECK_FALSE(mesh.next_within(bob, 3s));
        mesh.publish({"go", 3}, 4);
    }
    const Run second = mesh.next(bob);
    CHECK(values_of(second.steps) ==
          (is_suspended ? R"({"a":1,"b":2,"go":3})" : R"({"a":1,"b":2})"));
    CHECK(second.saved == Value("half"));
    mesh.finish(second);
}

TEST_CASE("a run goes on when the first coordinator returns and takes its task back", "[steps]") {
    Mesh mesh;
    const std::size_t first = GENERATE(0U, 1U, 2U);
    Worker dying = mesh.serve(first);
    mesh.begin(dying, job(), first);
    mesh.run(1s);
    Worker heir = mesh.serve(3);
    mesh.kill(first);
    const Run task = mesh.next(heir);
    mesh.run(5s);
    mesh.start(first);
    mesh.await_ready(first);
    Worker returned = mesh.serve(first);
    CHECK_FALSE(mesh.next_within(returned, 40s));
    CHECK_FALSE(mesh.next_within(heir, 1s));
    CHECK(heir.stops.empty());
    const auto attempts = mesh.show("job", 3).attempts;
    CHECK(attempts.size() <= 3);
    mesh.finish(task, 1);
}

}  // namespace
}  // namespace starling::node::step_mesh::step_faults_test
