// The choices of a run: what later runs get, what a failure strikes, and requeues from a step.
#include "node/services/tasks/call_history.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

#include <sstream>

namespace starling::node::step_mesh::choices_test {
namespace {

// A script writes a choice as one of these signs, in the order of ChoiceKind, and the call's name.
constexpr std::string_view signs = "+=!~^?";

// Plays a handler on a node that is no voter.
struct Player : Mesh {
    explicit Player(const TaskOffer& offered = job()) : ann(serve(3)), task(begin(ann, offered)) {}

    // "a/b" is nested in "a", a name with a star has its own attempts, and "nap" is a sleep.
    RunChoices chose(const std::string& script) {
        RunChoices sent;
        std::istringstream words(script);
        for (std::string word; words >> word;) {
            const std::string name = word.substr(1);
            TaskChoice choice{number++, static_cast<ChoiceKind>(signs.find(word[0])), name};
            if (name == "nap") choice.kind = TaskStepKind::sleep;
            if (name.find('/') != name.npos) choice.inside = name.substr(0, name.rfind('/'));
            if (word[0] == '!') choice.value = Map{{"type", "Down"}, {"message", name}};
            choice.retries = name.ends_with('*');
            sent.choices.push_back(choice);
        }
        return sent;
    }

    BeginReport send(const std::string& script, const std::vector<TaskWait>& waits = {}) {
        RunChoices sent = chose(script);
        for (const TaskWait& wait : waits) {
            sent.choices.push_back({number++, ChoiceKind::began, wait.name, wait.kind});
        }
        BeginReport report = must(reply(3, CallsBeginAsk{task.award, {}, waits, sent}));
        REQUIRE((report.counts && report.refused.empty()));
        return report;
    }

    void step(const std::string& name, const Value& value = 1) {
        REQUIRE(
            must(reply(3, StepRecordAsk{task.award, name, value, chose('+' + name), 7ms})).counts);
    }

    void fail_at(const FailureTrace& where, bool retry = true) {
        must(reply(3, TaskFailAsk{task.award, "broken", retry, {}, RunChoices{}, where}));
        if (!retry) REQUIRE(end_of().state == TaskState::dead);
    }

    // These return the choices that the next run gets.
    std::string resume() {
        task = next(ann);
        number = task.replay.value().next_choice;
        std::string script;
        for (const TaskChoice& choice : task.replay->choices) {
            if (!script.empty()) script += ' ';
            script += signs.at(static_cast<std::size_t>(choice.how)) + choice.name;
        }
        return script;
    }

    std::string hand_over() {
        REQUIRE(must(reply(3, TaskSuspendAsk{task.award, {}, {}, RunChoices{}})).counts);
        return resume();
    }

    std::string requeue(const std::string& from_step = {}) {
        must(reply(1, DeadLetterRequeueAsk{"job", from_step}));
        return resume();
    }

    [[nodiscard]] StepKey key(const std::string& name) const {
        return step_key(task.award.task, task.replay.value(), name);
    }

    std::vector<HumanQuestion> questions() { return must(reply(3, QuestionListAsk{})).questions; }

    void cut_off_log() {
        drops = [](std::size_t, std::size_t, Kind kind) { return kind == Kind::log_write; };
    }

    Worker ann;
    Run task;
    std::uint32_t number = 0;
};

TEST_CASE("a later run gets each choice once, and no choice as a step", "[choices]") {
    Player mesh;
    mesh.send("+card !card +bank");
    mesh.number = 0;
    mesh.send("+card !card +bank +other");
    mesh.step("bank");
    CHECK(mesh.hand_over() == "+card !card +bank +other");
    CHECK(values_of(mesh.task.steps) == R"({"bank":1})");
    CHECK(mesh.task.attempt == 1);
    CHECK(mesh.key("card").failures == 1);
    CHECK(mesh.show().step_count == 1);
    mesh.record(mesh.task, "card", 2);  // as an older client does
    CHECK(mesh.hand_over() == "+bank +other");
}

TEST_CASE("a step needs a write before it begins only after an urgent choice", "[choices]") {
    Player mesh;
    mesh.step("a");
    mesh.run(1s);
    const auto stored = [&] {
        std::vector<Bytes> all;
        mesh.shelf(0).scan(Table::tasks,
                           [&](ByteView, ByteView row) { all.push_back(copy_of(row)); });
        return all;
    };
    const auto before = stored();
    CHECK(
        must(mesh.reply(3, CallsBeginAsk{mesh.task.award, {"b"}, {}, mesh.chose("=a +b")})).counts);
    CHECK((!before.empty() && stored() == before));
    mesh.step("b");
    mesh.run(50ms);
    CHECK(mesh.rows(0, Table::task_steps) == 2);
    mesh.cut_off_log();
    mesh.send("=b +c");
    RunChoices urgent = mesh.chose(GENERATE("!c +d", "~c +d", "=c +d", "+d"));
    urgent.choices[0].concurrent = urgent.choices[0].how == ChoiceKind::got;
    if (urgent.choices.size() == 1) urgent.choices[0].value = Map{{"unprompted", true}};
    const CallId call = mesh.call(3, CallsBeginAsk{mesh.task.award, {"d"}, {}, urgent});
    const CallId awaiting = mesh.call(3, WaitsAwaitAsk{mesh.task.award, {"a"}, {}, urgent});
    mesh.run(500ms);
    CHECK((mesh.answers(call).empty() && mesh.answers(awaiting).empty()));
    mesh.drops = {};
    REQUIRE(mesh.run_until([&] { return !mesh.answers(call).empty(); }));
    CHECK(must(mesh.answer<BeginReport>(call, 0)).keys.at(0).key == mesh.key("d").key);
}

TEST_CASE("a worker that was cut off and replaced begins no step", "[choices]") {
    Player mesh;
    if (GENERATE(false, true)) mesh.step("check");
    Worker bob = mesh.serve(1, "bob");
    mesh.drops = [](std::size_t from, std::size_t to, Kind) { return (from == 3) != (to == 3); };
    mesh.finish(mesh.next(bob));
    const CallId call = mesh.call(3, CallsBeginAsk{mesh.task.award, {"pay"}});
    mesh.run(100ms);
    mesh.drops = {};
    REQUIRE(mesh.run_until([&] { return !mesh.answers(call).empty(); }, 60s));
    CHECK_FALSE(must(mesh.answer<BeginReport>(call, 0)).counts);
}

TEST_CASE("a draining worker is told to hand its task over", "[choices]") {
    Player mesh;
    CHECK_FALSE(mesh.send("+a").suspend);
    must(mesh.reply(3, WorkersDrainAsk{"ann"}));
    CHECK(mesh.send("+b").suspend);
}

TEST_CASE("a failed attempt and a requeue strike the failures that they retry", "[choices]") {
    struct Case {
        std::string script;
        Names escaped;
        std::string retried;
        std::string requeued;
    };

    const Case given = GENERATE(values<Case>({
        {"+a !a +b +c !c", {"c"}, "+a !a +b", "+a !a +b"},
        {"+a !a +undo", {"a"}, "+undo", "+undo"},
        {"+a !a +b +c !c", {}, "+a !a +b", "+a !a +b"},
        {"+a !a +nap +b ~b +c !c", {"c"}, "+nap", "+nap"},
        {"+a +b !b +a +c !c", {"c"}, "+a", "+a"},
        {"+a* !a* +b", {}, "+a* !a* +b", "+a* !a* +b"},
        {"+a* !a* +nap +a* !a*", {"a*"}, "+a* !a* +nap +a* !a*", "+nap"},
        {"+a +a/x !a/x +a/y !a +b +c !c", {"c"}, "+a +a/y !a +b", "+a +a/y !a +b"},
    }));
    INFO(given.script);
    Player mesh;
    mesh.send(given.script);
    mesh.fail_at({given.escaped});
    CHECK(mesh.resume() == given.retried);
    mesh.fail_at({given.escaped}, false);
    CHECK(mesh.requeue() == given.requeued);
}

TEST_CASE("a failure stays after a requeue if its fallback was in flight", "[choices]") {
    Player mesh;
    mesh.send("+card !card +bank");
    mesh.fail_for_good(mesh.task);
    mesh.end_of();
    CHECK(mesh.requeue() == "+card !card +bank");
}

TEST_CASE("a rejected result strikes the failures that nothing was built on", "[choices]") {
    TaskOffer checked = job();
    checked.check = "review";
    Player mesh(checked);
    Worker bob = mesh.serve(1, "bob", "review");
    must(mesh.reply(3, TaskFinishAsk{mesh.task.award, 1, mesh.chose("+a !a +b +c !c")}));
    mesh.finish(mesh.next(bob), Map{{"accept", false}});
    CHECK(mesh.resume() == "+a !a +b");
}

TEST_CASE("the run limit of a task strikes nothing", "[choices]") {
    TaskOffer limited = job();
    limited.run_limit = 5s;
    Player mesh(limited);
    mesh.send("+a !a");
    mesh.run(6s);
    must(mesh.reply(3, TaskFailAsk{mesh.task.award, "stopped", true, {}, RunChoices{}, {}}));
    CHECK(mesh.resume() == "+a !a");
}

TEST_CASE("an assignment marks the failures before the last save", "[choices]") {
    Player mesh;
    must(mesh.reply(3, TaskSaveAsk{mesh.task.award, 1, mesh.chose("+poll !poll")}));
    mesh.send("+poll !poll");
    REQUIRE(mesh.hand_over() == "+poll !poll +poll !poll");
    CHECK(mesh.task.replay->choices[1].before_save);
    CHECK_FALSE(mesh.task.replay->choices[3].before_save);
}

TEST_CASE("only the new steps of a run that replays reset its attempts", "[choices]") {
    TaskOffer twice = job();
    twice.attempts = 2;
    Player mesh(twice);
    mesh.step("first");
    mesh.fail_at({});
    mesh.resume();
    const bool replays = GENERATE(false, true);
    const bool records = GENERATE(false, true);
    must(mesh.reply(3, CallsBeginAsk{mesh.task.award, {}, {}, {{}, replays}}));
    mesh.send("+a !a");
    if (records) mesh.step("second");
    mesh.fail_at({});
    CHECK(mesh.next_within(mesh.ann, 1s).has_value() == (replays && records));
}

TEST_CASE("ended waits come earliest first, and a given-up one frees its event", "[choices]") {
    Player mesh;
    for (const char* type : {"gone", "paid"}) {
        mesh.publish({type, type});
        mesh.run(100ms);
    }
    const auto ended =
        mesh.send("", {TaskWait::event("p", {"paid"}), TaskWait::event("g", {"gone"})}).steps;
    REQUIRE(ended.size() == 2);
    CHECK(ended[0].name == "g");
    mesh.send("=g ~p");
    if (GENERATE(false, true)) mesh.hand_over();
    CHECK(values_of(mesh.send("", {TaskWait::event("q", {"paid"})}).steps) == R"({"q":"paid"})");
    mesh.hand_over();
    CHECK(values_of(mesh.task.steps) == R"({"g":"gone","q":"paid"})");
}

TEST_CASE("a subtask that ended between two runs precedes a later sleep", "[choices]") {
    Player mesh;
    Worker bob = mesh.serve(1, "bob", "pack");
    const std::vector waits{TaskWait::sleep("nap", 2s), TaskWait::subtask("s", {.skill = "pack"})};
    mesh.send("", waits);
    mesh.hand_over();
    mesh.finish(mesh.next(bob));
    mesh.run(3s);
    const auto ended = mesh.send("", waits).steps;
    REQUIRE(ended.size() == 2);
    CHECK(ended[0].name == "s");
}

TEST_CASE("a given-up question and subtask end, and can begin again", "[choices]") {
    Player mesh;
    Worker bob = mesh.serve(1, "bob", "pack");
    const std::vector waits{TaskWait::human("q", {.text = "ok?"}),
                            TaskWait::subtask("s", {.skill = "pack"})};
    mesh.send("", waits);
    const Run subtask = mesh.next(bob);
    SECTION("in the run that gave them up") {
        mesh.send("~q ~s");
    }
    SECTION("at the next award, if its node dies before it learns that the choices are stored") {
        mesh.drops = [](std::size_t, std::size_t to, Kind kind) {
            return to == 3 && kind == Kind::log_written;
        };
        mesh.call(3, CallsBeginAsk{mesh.task.award, {}, {}, mesh.chose("~q ~s")});
        mesh.run(200ms);
        CHECK(mesh.questions().size() == 1);
        mesh.kill(3);
        mesh.drops = {};
        mesh.start(3);
        mesh.await_ready(3);
        mesh.ann = mesh.serve(3);
        CHECK(mesh.resume() == "+q +s ~q ~s");
    }
    mesh.run(1s);
    CHECK(mesh.questions().empty());
    CHECK(mesh.show(subtask.award.task).state == TaskState::cancelled);
    mesh.fail(subtask);
    CHECK(mesh.send("^q ^s", waits).steps.empty());
    CHECK(mesh.next(bob).award.task == subtask.award.task);
    CHECK(mesh.hand_over() == "+q +s");
    mesh.run(1s);
    CHECK(mesh.questions().size() == 1);
}

TEST_CASE("a wait can discard an unfit event only after a requeue", "[choices]") {
    Player mesh;
    for (const int data : {1, 2}) mesh.publish({"paid", data}, 3);
    const std::vector wait{TaskWait::event("e", {"paid"})};
    mesh.send("", wait);
    CHECK(values_of(mesh.send("?e", wait).steps) == R"({"e":1})");
    mesh.send("!e");
    mesh.fail_at({{"e"}}, false);
    mesh.requeue();
    CHECK(mesh.task.replay->unfit == Names{"e"});
    CHECK(values_of(mesh.task.steps) == R"({"e":1})");
    CHECK(values_of(mesh.send("?e", wait).steps) == R"({"e":2})");
    mesh.hand_over();
    CHECK(mesh.send("=e", {TaskWait::event("more", {"paid"})}).steps.empty());
}

TEST_CASE("a late result stays void when its step fails after a requeue", "[choices]") {
    const TaskChoice began{.number = 0, .how = ChoiceKind::began, .name = "a"};
    const TaskChoice failed{.number = 1, .how = ChoiceKind::failed, .name = "a"};
    const auction::LogEntries log{auction::LoggedChoices{.choices = {began}}.entry(0),
                                  {.name = "a", .value = value_bytes(Value(1)), .only_life = 0},
                                  auction::LoggedChoices{.life = 1, .choices = {failed}}.entry(0)};
    const CallHistory before({log.data(), 2}, 0);
    CHECK(before.result_of(*before.find("a")) != nullptr);
    const CallHistory after(log, 1);
    CHECK(after.result_of(*after.find("a")) == nullptr);
}

TEST_CASE("a requeue from a step forgets the later calls, and changes their keys", "[choices]") {
    Player mesh;
    const std::string id = mesh.task.award.task;
    for (const char* name : {"a", "b/x", "b/y", "b", "c"}) mesh.step(name);
    mesh.fail_at({}, false);
    CHECK(error_of(mesh.reply(1, DeadLetterRequeueAsk{"job", "d"})) == "step_not_found");
    CHECK(mesh.requeue("b/y") == "+a +b/x");
    const std::string key = mesh.key("a").key;
    const std::string of_mesh = key.substr(key.find('@'));
    CHECK(key == id + "/a" + of_mesh);
    CHECK(mesh.show().step_count == 2);
    mesh.step("c", 2);
    mesh.fail_at({}, false);
    mesh.requeue();
    CHECK(values_of(mesh.task.steps) == R"({"a":1,"b/x":1,"c":2})");
    CHECK(mesh.key("c").key == id + "/c/restart-1" + of_mesh);
    mesh.fail_at({}, false);
    TaskOffer again = job();
    again.if_dead = IfDead::restart;
    mesh.offer(again);
    CHECK(mesh.resume().empty());
    CHECK(mesh.key("a").key == id + "/a/restart-3" + of_mesh);
}

TEST_CASE("a task cannot be requeued from a step before its last save", "[choices]") {
    Player mesh;
    mesh.step("a");
    mesh.save(mesh.task, 1);
    mesh.step("b");
    mesh.fail_at({}, false);
    CHECK(error_of(mesh.reply(1, DeadLetterRequeueAsk{"job", "a"})) == "invalid");
    CHECK(mesh.requeue("b") == "+a");
}

TEST_CASE("a dead letter shows where it failed, and the whole value of a step", "[choices]") {
    Player mesh;
    mesh.step("draft", large('d'));
    mesh.send("+send !send");
    mesh.fail_at({{"send"}, "send", std::string(20'000, ' ') + "line 7"}, false);
    const TaskInfo dead = mesh.show();
    CHECK(dead.failed_step == "send");
    CHECK((dead.traceback.size() == 16'384 && dead.traceback.ends_with("line 7")));
    REQUIRE(dead.steps.size() == 2);
    CHECK(dead.steps[0].took == 7ms);
    CHECK(dead.steps[1].error == "Down: send");
    CHECK((must(mesh.reply(1, TaskStepAsk{"job", "draft"})).value == large('d')));
    CHECK(error_of(mesh.reply(1, TaskStepAsk{"job", "send"})) == "step_not_found");
}

TEST_CASE("a malformed choice is refused, but does not prevent a failure", "[choices]") {
    Player mesh;
    const Award award = mesh.task.award;
    RunChoices sent = mesh.chose("+a !a");
    sent.choices[1].value = large('e', 20'000);
    CHECK(error_of(mesh.reply(3, CallsBeginAsk{award, {}, {}, sent})) == "step_malformed");
    const CallsBeginAsk mixed{award, {"", "b"}, {TaskWait::event("e", {})}};
    const BeginReport report = must(mesh.reply(3, mixed));
    CHECK((report.keys.size() == 1 && report.refused.size() == 2));
    CHECK(must(mesh.reply(3, TaskFailAsk{award, "", true, {}, sent})).counts);
}

}  // namespace
}  // namespace starling::node::step_mesh::choices_test
