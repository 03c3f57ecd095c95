// Recording steps: what later runs get, errors, limits, stuck handlers and the rights of tokens.
#include "node/calls/events.hpp"
#include "node/calls/listings.hpp"
#include "node/services/tokens/call_rights.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::step_mesh::steps_test {
namespace {

TEST_CASE("the next run gets the steps and the last saved value", "[steps]") {
    Mesh mesh(GENERATE(1U, 4U));
    Worker ann = mesh.serve(mesh.size - 1);
    const Run first = mesh.begin(ann);
    CHECK((first.steps.empty() && first.saved.is_null()));
    mesh.record(first, "charge", "ch_1");
    mesh.save(first, 1);
    mesh.record(first, "nothing", {});
    mesh.save(first, 2);
    mesh.fail(first);

    const Run second = mesh.next(ann);
    CHECK(values_of(second.steps) == R"({"charge":"ch_1","nothing":null})");
    CHECK(second.saved == Value(2));
    CHECK(second.attempt == 2);
    mesh.record(second, "charge", "ch_1");
    mesh.finish(second);
    const TaskInfo done = mesh.show("job", 0);
    CHECK(done.step_count == 2);
    REQUIRE(done.steps.size() == 2);
    CHECK(done.steps[0].name == "charge");
    CHECK_THAT(done.steps[0].summary, Catch::Contains("ch_1"));
    CHECK_FALSE(must(mesh.reply(first.node, StepRecordAsk{first.award, "late", 1})).counts);
}

TEST_CASE("a task without steps writes no log", "[steps]") {
    Mesh mesh;
    mesh.drops = [](std::size_t, std::size_t, Kind kind) {
        if (kind == Kind::log_write || kind == Kind::log_wanted) FAIL_CHECK("a log was used");
        return false;
    };
    Worker ann = mesh.serve(3);
    mesh.fail(mesh.begin(ann));
    mesh.finish(mesh.next(ann));
    CHECK(mesh.show().step_count == 0);
}

TEST_CASE("large steps and saved values reach a run on another node", "[steps]") {
    Mesh mesh;
    const std::size_t bytes =
        GENERATE(values<std::size_t>({limits::saved_in_head, limits::value_bytes, 300'000}));
    Worker ann = mesh.serve(0);
    const Run first = mesh.begin(ann, job(), 1);
    mesh.record(first, "a", large('a', bytes));
    mesh.record(first, "b", large('b', bytes));
    mesh.save(first, large('s', bytes));
    mesh.kill(0);

    Worker bob = mesh.serve(3, "bob");
    const Run second = mesh.next(bob);
    REQUIRE(second.steps.size() == 2);
    CHECK((second.steps[0].value == large('a', bytes)));
    CHECK((second.steps[1].value == large('b', bytes)));
    CHECK((second.saved == large('s', bytes)));
    mesh.record(second, "a", large('a', bytes));
    CHECK(mesh.show().steps.at(0).bytes >= bytes);
}

TEST_CASE("steps, waits and graphs need a key", "[steps]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    const Run run = mesh.begin(ann, job(""));
    CHECK(error_of(mesh.reply(0, StepRecordAsk{run.award, "a", 1})) == "needs_key");
    CHECK(error_of(mesh.reply(0, TaskSaveAsk{run.award, 1})) == "needs_key");
    CHECK(error_of(mesh.reply(0, WaitOpenAsk{run.award, TaskWait::sleep("a", 1s)})) == "needs_key");
    mesh.offer(job("keyed"));
    const std::vector<TaskOffer> offers{
        {.skill = "work", .at_ms = 1},
        {.skill = "work", .after = {"keyed"}},
        {.skill = "work", .check = "review"},
        {.skill = "work", .key = "b", .after = {run.award.task}},
    };
    for (const TaskOffer& offer : offers) {
        CHECK(error_of(mesh.reply(0, TaskOfferAsk{offer})) == "needs_key");
    }
    mesh.finish(run);
}

TEST_CASE("a name has one kind and one value", "[steps]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    Run run = mesh.begin(ann);
    mesh.record(run, "a", 1);
    mesh.open(run, TaskWait::sleep("nap", 1h));
    if (GENERATE(false, true)) {
        mesh.fail(run);
        run = mesh.next(ann);
    }
    const auto other = mesh.reply(0, StepRecordAsk{run.award, "a", 2});
    REQUIRE(error_of(other) == "step_repeated");
    CHECK(other.error().code == ErrorCode::conflict);
    CHECK(error_of(mesh.reply(0, StepRecordAsk{run.award, "nap", 1})) == "step_repeated");
    CHECK(error_of(mesh.reply(0, WaitOpenAsk{run.award, TaskWait::sleep("a", 1s)})) ==
          "step_repeated");
    const WaitReport found = must(mesh.reply(0, WaitsAwaitAsk{run.award, {"a"}}));
    CHECK(values_of(found.steps) == R"({"a":1})");
}

TEST_CASE("malformed steps and waits are refused, and the run goes on", "[steps]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    const Run run = mesh.begin(ann);
    const std::string too_long(limits::name_bytes + 1, 'x');
    for (const std::string& name : {std::string(), too_long}) {
        CHECK(error_of(mesh.reply(0, StepRecordAsk{run.award, name, 1})) == "step_malformed");
    }
    const std::vector<TaskWait> waits{
        {.name = "no duration"},
        {.name = "no kind of wait", .kind = TaskStepKind::check},
        {.name = "types of a sleep", .duration = 1s, .types = {"paid"}},
        {.name = "no question", .kind = TaskStepKind::human},
        {.name = "no task", .kind = TaskStepKind::subtask},
        TaskWait::sleep("", 1s),
        TaskWait::sleep("too long", limits::task_wait_max + 1ms),
        TaskWait::event("no types", {}),
        TaskWait::event("too many types", Names(17, "paid")),
        TaskWait::event("wildcard", {"order.*"}),
        TaskWait::event("long subject", {"paid"}, too_long),
        TaskWait::human("own id", {"id", "ship?"}),
        TaskWait::subtask("own key", job("key")),
        TaskWait::subtask("after its parent", {.skill = "help", .after = {"job"}}),
    };
    for (const TaskWait& wait : waits) {
        INFO(wait.name);
        CHECK(error_of(mesh.reply(0, WaitOpenAsk{run.award, wait})) == "step_malformed");
    }
    CHECK(error_of(mesh.reply(0, WaitsAwaitAsk{run.award, {}})) == "step_malformed");
    CHECK(error_of(mesh.reply(0, TaskSuspendAsk{run.award, {}})) == "step_malformed");

    mesh.record(run, too_long.substr(1), 1);
    CHECK(mesh.open(run, TaskWait::sleep("longest", limits::task_wait_max)).empty());
    mesh.finish(run);
}

TEST_CASE("every run must open its waits again", "[steps]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    const Run first = mesh.begin(ann);
    mesh.open(first, TaskWait::sleep("nap", 1h));
    mesh.fail(first);
    const Run second = mesh.next(ann);
    for (const char* name : {"nap", "other"}) {
        CHECK(error_of(mesh.reply(0, WaitsAwaitAsk{second.award, {name}})) == "wait_unknown");
        CHECK(error_of(mesh.reply(0, TaskSuspendAsk{second.award, {name}})) == "wait_unknown");
    }
    mesh.finish(second);
}

TEST_CASE("a suspension on a wait that is refused fails the attempt", "[steps]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    const TaskSuspendAsk malformed{mesh.begin(ann).award, {}, TaskWait::event("paid", {})};
    CHECK(error_of(mesh.reply(0, malformed)) == "step_malformed");
    CHECK(mesh.next(ann).attempt == 2);
    CHECK(mesh.show("job", 0).attempts.at(0).outcome == "failed");
}

TEST_CASE("a task has at most 10,000 steps, and the next run gets them all", "[steps][bulk]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    const Run first = mesh.begin(ann);
    for (std::size_t i = 1; i < limits::task_steps; ++i) {
        mesh.call(0, StepRecordAsk{first.award, std::to_string(i), i});
    }
    mesh.record(first, "last", 0);
    CHECK(error_of(mesh.reply(0, StepRecordAsk{first.award, "more", 0})) == "steps_full");
    mesh.fail(first);

    const Run second = mesh.next(ann);
    CHECK(second.steps.size() == limits::task_steps);
    CHECK(error_of(mesh.reply(0, WaitOpenAsk{second.award, TaskWait::sleep("more", 1s)})) ==
          "steps_full");
    const TaskInfo shown = mesh.show("job", 0);
    CHECK(shown.step_count == limits::task_steps);
    REQUIRE(shown.steps.size() == limits::steps_shown);
    CHECK(shown.steps.back().name == "last");
}

TEST_CASE("a step has at most 16 MiB, and a task 64 MiB", "[steps]") {
    Mesh mesh(1);
    Worker ann = mesh.serve(0);
    const Run run = mesh.begin(ann);
    const Value too_long = large('x', limits::large_value_bytes + 1);
    CHECK(error_of(mesh.reply(0, StepRecordAsk{run.award, "a", too_long})) == "value_too_long");
    const Value longest = large('x', limits::large_value_bytes);
    mesh.record(run, "a", longest);
    mesh.record(run, "b", longest);
    mesh.save(run, longest);
    CHECK(error_of(mesh.reply(0, StepRecordAsk{run.award, "c", longest})) == "steps_full");
    mesh.save(run, 1);
    mesh.record(run, "c", longest);
    CHECK(error_of(mesh.reply(0, TaskSaveAsk{run.award, longest})) == "steps_full");
}

TEST_CASE("a step resets the count of failed attempts", "[steps]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    TaskOffer offer = job();
    offer.attempts = 2;
    mesh.offer(offer);
    for (const char* name : {"a", "b", "c", "d"}) {
        const Run run = mesh.next(ann);
        mesh.record(run, name, 1);
        mesh.fail(run);
    }
    const Run last = mesh.next(ann);
    mesh.record(last, "d", 1);  // neither a repeated step nor a saved value is progress
    mesh.save(last, 1);
    mesh.fail(last);
    const TaskInfo dead = mesh.end_of();
    CHECK(dead.state == TaskState::dead);
    CHECK(dead.executions == 5);
}

TEST_CASE("a requeue keeps the steps, and an offer that restarts the task drops them", "[steps]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const auto run_to_death = [&](const Run& run, const std::string& name) {
        mesh.record(run, name, 1);
        mesh.save(run, name);
        mesh.fail_for_good(run);
        REQUIRE(mesh.end_of().state == TaskState::dead);
    };
    run_to_death(mesh.begin(ann), "a");
    must(mesh.reply(2, DeadLetterRequeueAsk{"job"}));
    const Run requeued = mesh.next(ann);
    CHECK(values_of(requeued.steps) == R"({"a":1})");
    CHECK(requeued.saved == Value("a"));
    run_to_death(requeued, "b");

    TaskOffer again = job();
    again.if_dead = IfDead::restart;
    const Run fresh = mesh.begin(ann, again, GENERATE(0U, 2U, 3U));
    CHECK((fresh.steps.empty() && fresh.saved.is_null()));
    run_to_death(fresh, "c");
    must(mesh.reply(1, DeadLetterRequeueAsk{"job"}));
    const Run last = mesh.next(ann);
    CHECK(values_of(last.steps) == R"({"c":1})");

    run_to_death(last, "d");
    must(mesh.reply(1, DeadLetterDropAsk{"job"}));
    mesh.run(500ms);
    for (std::size_t voter = 0; voter < 3; ++voter) CHECK(mesh.rows(voter, Table::task_steps) == 0);
}

struct Impatient : Mesh {
    Impatient() { apply({{"skills", Map{{"work", Map{{"stuck_after", "2s"}}}}}}); }

    std::size_t stuck_count() {
        return must(reply(2, TaskSearchAsk{{.stuck = true}})).tasks.size();
    }

    std::vector<CloudEvent> stuck_events() {
        return must(reply(2, EventsAsk{{.type = "starling/stuck/work", .since_ms = 0}})).events;
    }
};

TEST_CASE("a handler without progress is stuck, which is published once", "[steps][stuck]") {
    Impatient mesh;
    Worker ann = mesh.serve(3);
    const Run run = mesh.begin(ann);
    mesh.run(1900ms);
    CHECK_FALSE(mesh.show().stuck);
    CHECK(mesh.stuck_count() == 0);
    mesh.run(2s);
    CHECK(mesh.show().stuck);
    CHECK(mesh.stuck_count() == 1);

    mesh.record(run, "a", 1);
    mesh.run(2s);
    CHECK_FALSE(mesh.show().stuck);
    mesh.run(4s);
    CHECK(mesh.show().stuck);
    const auto events = mesh.stuck_events();
    REQUIRE(events.size() == 1);
    CHECK(events[0].subject == run.award.task);
    CHECK(events[0].data["worker"] == Value("ann"));
    mesh.finish(run);
    CHECK_FALSE(mesh.show().stuck);
}

TEST_CASE("a handler that reports progress or waits idly is not stuck", "[steps][stuck]") {
    Impatient mesh;
    Worker ann = mesh.serve(3);
    const Run run = mesh.begin(ann);
    for (int i = 0; i < 4; ++i) {
        mesh.run(1500ms);
        mesh.call(3, TaskProgressAsk{run.award, "busy"});
    }
    const bool is_idle = GENERATE(true, false);
    mesh.open(run, TaskWait::sleep("nap", 1h));
    mesh.call(3, WaitsAwaitAsk{run.award, {"nap"}, {.idle = is_idle}});
    CHECK(mesh.stuck_events().empty());
    mesh.run(6s);
    CHECK(mesh.show().stuck == !is_idle);
}

template <class Ask>
Result<CheckedCall> checked(const Names& allow, const Ask& ask) {
    Decoder decoder;
    return check_call({.id = "1", .agent = "ann", .allow = allow}, decoder, request_bytes(ask));
}

TEST_CASE("a token needs the scope work and the award for steps", "[steps][tokens]") {
    const Award award{"task", "epoch"};
    const auto check = [&](const auto& ask) {
        CHECK(error_of(checked({"read", "write", "events"}, ask)) == "scope_missing");
        const CheckedCall call = must(checked({"work"}, ask));
        REQUIRE(call.handles.size() == 1);
        CHECK(call.handles[0].kind == Handle::Kind::award);
        CHECK((call.handles[0].id == award.task && call.handles[0].detail == award.epoch));
    };
    check(StepRecordAsk{award, "a", 1});
    check(TaskSaveAsk{award, 1});
    check(WaitOpenAsk{award, TaskWait::sleep("a", 1s)});
    check(WaitsAwaitAsk{award, {"a"}});
    check(TaskSuspendAsk{award, {"a"}});
    CHECK(error_of(checked({"work"}, GraphRequeueAsk{"job"})) == "scope_missing");
    CHECK(checked({"admin"}, GraphRequeueAsk{"job"}));
}

TEST_CASE("a wait gives a token no further rights", "[steps][tokens]") {
    const auto verdict = [](const Names& allow, const TaskWait& wait) {
        std::string name = error_of(checked(allow, WaitOpenAsk{{}, wait}));
        CHECK(error_of(checked(allow, TaskSuspendAsk{{}, {}, wait})) == name);
        return name;
    };
    const auto event = [](const std::string& type) { return TaskWait::event("a", {"paid", type}); };
    CHECK(verdict({"work"}, event("sent")) == "scope_missing");
    CHECK(verdict({"work", "events"}, event("sent")) == "no error");
    CHECK(verdict({"work", "read"}, event("starling/stuck/work")) == "no error");
    CHECK(verdict({"work", "read"}, event("starling/mail/bob")) == "scope_missing");
    CHECK(verdict({"work"}, TaskWait::human("a", {.agent = "bob"})) == "agent_mismatch");
    CHECK(verdict({"work"}, TaskWait::subtask("a", {.agent = "bob"})) == "agent_mismatch");
    CHECK(verdict({"work"}, TaskWait::subtask("a", {.agent = "ann"})) == "no error");
    CHECK(verdict({"work", "write:shop/"}, TaskWait::lock("a", "shop/7")) == "no error");
    CHECK(verdict({"work", "write:shop/"}, TaskWait::lock("a", "pay/7")) == "scope_missing");
    CHECK(verdict({"work"}, TaskWait::vote("a", {.question = "", .agent = "bob"})) ==
          "agent_mismatch");
    CHECK(verdict({"work"}, {.reservation = TaskReservation{.agent = "bob"}}) == "agent_mismatch");
}

}  // namespace
}  // namespace starling::node::step_mesh::steps_test
