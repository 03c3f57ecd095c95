// Which build gets a task, which records its run owes, and what an acceptance declares.
#include "node/calls/builds.hpp"

#include "auction/steps/call_pattern.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/listings.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

#include <sstream>

namespace starling::node::step_mesh::builds_test {
namespace {

using Catch::Contains;

// One worker at a time serves the skill, on the node that is no voter.
struct Shop : Mesh {
    using Mesh::Mesh;

    Worker attach(const WorkerCode& code, const Map& changed = {}, std::size_t index = 3) {
        WorkerOptions options({"work"}, 4, code.agent.empty() ? "shop" : code.agent);
        options.build = code.build;
        options.revision = code.revision;
        if (!changed.empty()) options.changed = changed;
        const Worker attached{index, call(index, TaskServeAsk{options})};
        run(100ms);
        return attached;
    }

    void deploy(const WorkerCode& code, const Map& changed = {}) {
        if (worker) dismiss(*worker);
        worker = attach(code, changed);
    }

    bool resumes(Duration within = 10s) {
        const auto given = next_within(*worker, within);
        if (!given) return false;
        task = *given;
        number = task.replay.value().next_choice;
        return true;
    }

    // "+a" begins a step, and "!a" fails it. "a/b" is nested in "a".
    RunChoices chose(const std::string& script) {
        RunChoices sent{{}, true};
        std::istringstream words(script);
        for (std::string word; words >> word;) {
            const std::string name = word.substr(1);
            TaskChoice choice{number++, word[0] == '+' ? ChoiceKind::began : ChoiceKind::failed,
                              name};
            if (name.find('/') != name.npos) choice.inside = name.substr(0, name.rfind('/'));
            sent.choices.push_back(choice);
        }
        return sent;
    }

    void step(const std::string& name, const std::string& before = {}) {
        const StepRecordAsk ask{task.award, name, 1, chose(before + " +" + name)};
        REQUIRE(must(reply(3, ask)).counts);
    }

    void wait() {
        const RunChoices began{{{number++, ChoiceKind::began, "go", TaskStepKind::event}}, true};
        const TaskSuspendAsk ask{task.award, {}, TaskWait::event("go", {"go"}, task.key), began};
        REQUIRE(must(reply(3, ask)).counts);
    }

    // The build "a" records these steps, and waits.
    void begin_with(const Names& steps, const std::string& key = "job",
                    const WorkerCode& code = {"a"}) {
        if (!worker) deploy(code);
        offer(job(key));
        REQUIRE(resumes());
        for (const std::string& name : steps) step(name);
        wait();
    }

    void wake(const std::string& key = "job") { publish({"go", {}, key}); }

    void fail_at(const std::string& script, const Names& escaped, bool retry = true) {
        must(reply(3, TaskFailAsk{task.award, "broken", retry, {}, chose(script), {escaped}}));
    }

    AcceptedTasks accept(const Differences& differences = {}, const std::string& key = {}) {
        return must(reply(1, TasksAcceptAsk{{key, key.empty() ? "work" : "", differences}}));
    }

    [[nodiscard]] Names owed() const {
        Names names;
        for (const RecordedCall& each : task.replay.value().path) {
            if (each.owed) names.push_back(each.name);
        }
        return names;
    }

    [[nodiscard]] std::string recorded_as(const std::string& name) const {
        const auto& aliases = task.replay.value().aliases;
        const auto alias = std::ranges::find(aliases, name, &CallAlias::name);
        return alias == aliases.end() ? name : alias->recorded;
    }

    AdmitReport admit(const std::vector<HeldCall>& calls, bool settled = true) {
        return must(reply(3, CallsAdmitAsk{task.award, {calls, owed(), settled}}));
    }

    void stop_before(const std::string& name) {
        const auto stop = admit({{name, "step"}}).stop;
        REQUIRE(stop);
        must(reply(3, TaskDeclineAsk{task.award, stop->reason, RunChoices{.diverged = stop}}));
    }

    Divergence divergence(const std::string& key = "job") {
        CHECK_FALSE(resumes(2s));
        const TaskInfo shown = show(key);
        REQUIRE(shown.why == "diverged");
        return shown.diverged.value();
    }

    std::uint64_t stranded(const WorkerCode& code = {}) {
        const StrandedTasks found = must(reply(2, StrandedTasksAsk{"work", code}));
        return found.items.empty() ? 0 : found.items.front().tasks;
    }

    std::optional<Worker> worker;
    Run task;
    std::uint32_t number = 0;
};

TEST_CASE("another build gets a task only after an acceptance, and everyone says so", "[builds]") {
    Shop shop;
    shop.begin_with({"pay"});
    shop.deploy({"b"});
    CHECK(shop.stranded() == 1);  // although it sleeps
    shop.wake();
    CHECK_THAT(shop.divergence().next, Contains("starling task accept --skill work  #"));
    CHECK(shop.show().owner == WorkerCode{"a", "shop"});
    CHECK(must(shop.reply(1, TaskSearchAsk{{.diverged = true}})).tasks.size() == 1);
    double gauge = 0;
    for (std::size_t node = 0; node < shop.size; ++node) {
        const Metrics metrics = must(shop.reply(node, MetricsAsk{}));
        gauge += static_cast<double>(
            std::ranges::find(metrics.gauges, "tasks_diverged", &Metric::name)->value);
    }
    CHECK(gauge == 1);
    const auto findings = must(shop.reply(1, DiagnoseAsk{})).findings;
    CHECK(std::ranges::count(findings, "tasks_stranded", &Finding::name) == 1);
    CHECK(shop.accept().tasks == 1);
    REQUIRE(shop.resumes());
    CHECK(shop.task.attempt == 1);
    CHECK(shop.owed() == Names{"pay", "go"});
    CHECK(shop.stranded() == 0);
    shop.step("ship");
    CHECK(shop.show().owner == WorkerCode{"b", "shop"});
}

TEST_CASE("a revision passes tasks only between builds of one agent name", "[builds]") {
    const auto [agent, revision, continues] = GENERATE(table<std::string, std::string, bool>(
        {{"shop", "1", true}, {"shop", "2", false}, {"rival", "1", false}}));
    Shop shop;
    shop.begin_with({"pay"}, "job", {"a", "shop", "1"});
    shop.deploy({"b", agent, revision});
    shop.wake();
    CHECK(shop.resumes(3s) == continues);
}

TEST_CASE("an acceptance gives a competitor nothing unless it names the build", "[builds]") {
    Shop shop(4, {protocol, GENERATE(protocol, level_17)});
    shop.begin_with({"pay"});
    shop.deploy({"b", "rival"});
    shop.wake();
    CHECK(shop.accept().tasks == 0);
    CHECK(error_of(shop.reply(1, TasksAcceptAsk{{"job"}})) == "build_not_found");
    CHECK_THAT(shop.divergence().next, Contains(" --to b  #"));
    must(shop.reply(1, TasksAcceptAsk{{.task = "job", .to = {"b"}}}));
    CHECK(shop.resumes());
}

TEST_CASE("an acceptance covers neither a later build nor a rollback", "[builds]") {
    Shop shop;
    shop.begin_with({"pay"});
    shop.deploy({"b"});
    shop.accept();
    shop.deploy({"c"});
    CHECK(shop.stranded({"c", "shop"}) == 1);
    shop.begin_with({"pay"}, "later");
    shop.deploy({"b"});
    shop.wake("later");
    CHECK_THAT(shop.divergence("later").reason, Contains("the build c"));
}

TEST_CASE("the acceptance of one task frees it from behind others that wait", "[builds]") {
    Shop shop;
    for (const char* key : {"first", "second", "third"}) shop.begin_with({"pay"}, key);
    shop.deploy({"b"});
    for (const char* key : {"first", "second", "third"}) shop.wake(key);
    shop.divergence("third");
    shop.accept({}, "third");
    REQUIRE(shop.resumes());
    CHECK(shop.task.key == "third");
    CHECK(shop.stranded() == 2);
}

TEST_CASE("a new call before an unreached record stops the task until it is declared", "[builds]") {
    const WorkerCode next = GENERATE(WorkerCode{"a", "shop", "1"}, WorkerCode{"b", "shop", "1"});
    Shop shop;
    shop.begin_with({"pay"}, "job", {"a", "shop", "1"});
    shop.deploy(next);
    shop.wake();
    REQUIRE(shop.resumes());
    const AdmitReport held = shop.admit({{"audit", "step"}}, false);
    CHECK((held.admitted.empty() && !held.stop));
    CHECK(shop.admit({{"pay/retry-1", "sleep"}}).admitted.size() == 1);
    shop.stop_before("audit");
    const std::string commands = shop.divergence().next;
    CHECK_THAT(commands, Contains("--add audit") && Contains("--rename pay=audit"));
    CHECK(shop.show().owner->build == "a");
    shop.accept();
    REQUIRE(shop.resumes());
    shop.stop_before("audit");
    shop.divergence();
    shop.accept({.add = {"aud*"}});
    REQUIRE(shop.resumes());
    CHECK(shop.task.attempt == 1);
    CHECK(shop.admit({{"audit", "step"}}, false).admitted.size() == 1);
    CHECK(shop.admit({}).stop.has_value());
}

TEST_CASE("renames accumulate while a task sleeps, and enter its log once", "[builds]") {
    Shop shop;
    shop.begin_with({"1", "2", "mail"});
    shop.deploy({"b"});
    const Differences shift{.drop = {"mail"}, .rename = {{"1", "2"}, {"2", "3"}}};
    shop.accept(shift);
    shop.accept(shift);
    shop.deploy({"c"});
    shop.accept({.rename = {{"*", "new.*"}}});
    shop.wake();
    for (const char* build : {"d", "e"}) {
        REQUIRE(shop.resumes());
        CHECK(shop.recorded_as("new.2") == "1");
        CHECK(shop.recorded_as("new.3") == "2");
        CHECK(std::ranges::count(shop.owed(), "mail") == 0);
        shop.step(build);
        shop.deploy({build});
        shop.restart_all();
        shop.worker = shop.attach({build});
        shop.accept();
    }
}

TEST_CASE("a build that stops leaves no declaration for the owner", "[builds]") {
    Shop shop;
    shop.begin_with({"pay", "mail"});
    shop.deploy({"b"});
    shop.accept({.drop = {"pay"}});
    shop.wake();
    REQUIRE(shop.resumes());
    shop.stop_before("audit");
    shop.deploy({"a"});
    REQUIRE(shop.resumes());
    CHECK(shop.owed() == Names{"pay", "mail", "go"});
}

TEST_CASE("the owner gets the differences for one task, but not those for its skill", "[builds]") {
    const bool is_named = GENERATE(false, true);
    Shop shop;
    shop.begin_with({"pay"});
    shop.accept({.drop = {"pay"}}, is_named ? "job" : "");
    shop.wake();
    REQUIRE(shop.resumes());
    CHECK(shop.owed() == (is_named ? Names{"go"} : Names{"pay", "go"}));
}

TEST_CASE("a requeue accepts any build of the owner's agent name", "[builds]") {
    Shop shop;
    shop.begin_with({"pay"});
    shop.wake();
    REQUIRE(shop.resumes());
    shop.fail_at("", {}, false);
    REQUIRE(shop.end_of().state == TaskState::dead);
    shop.deploy({"b"});
    shop.accept({.rename = {{"pay", "charge"}}});
    shop.deploy({"c", "rival"});
    must(shop.reply(1, DeadLetterRequeueAsk{"job"}));
    shop.divergence();
    shop.deploy({"c"});
    REQUIRE(shop.resumes());
    CHECK(shop.recorded_as("charge") == "pay");
}

TEST_CASE("a step that has only failed binds no build, but its fallback does", "[builds]") {
    const bool has_fallback = GENERATE(false, true);
    Shop shop;
    shop.deploy({"a"});
    shop.offer();
    REQUIRE(shop.resumes());
    must(shop.reply(3,
                    CallsBeginAsk{shop.task.award,
                                  {},
                                  {},
                                  shop.chose(has_fallback ? "+card !card +bank" : "+card !card")}));
    shop.deploy({"b"});
    CHECK(shop.resumes(3s) == !has_fallback);
}

TEST_CASE("a run owes no reaction to a failure that is tried again", "[builds]") {
    Shop shop;
    shop.deploy({"a"});
    shop.offer();
    REQUIRE(shop.resumes());
    shop.step("quote");
    shop.step("outer/inner", "+outer");
    shop.step("alert", "!outer");
    shop.fail_at("", {"outer"});
    REQUIRE(shop.resumes());
    CHECK(shop.owed() == Names{"quote"});
    shop.deploy({"b"});
    shop.accept();
    REQUIRE(shop.resumes());
    CHECK(shop.owed() == Names{"quote", "outer/inner"});
}

TEST_CASE("a run that reads the saved value owes no earlier call and no event", "[builds]") {
    Shop shop;
    shop.deploy({"a"});
    shop.offer();
    REQUIRE(shop.resumes());
    shop.step("before");
    must(shop.reply(3, TaskSaveAsk{shop.task.award, 1, RunChoices{}}));
    shop.step("after");
    shop.wait();
    shop.wake();
    REQUIRE(shop.resumes());
    for (const RecordedCall& call : shop.task.replay->path)
        CHECK((call.owed && call.unless_saved == (call.name != "after")));
}

TEST_CASE("changed= pairs a record only when the run has settled, and accepts nothing",
          "[builds]") {
    Shop shop;
    shop.begin_with({"pay", "mail"});
    shop.deploy({"b"}, {{"pay", "reuse"}, {"charge", "reuse"}, {"mail", "repeat"}, {"log", "add"}});
    shop.wake();
    shop.divergence();
    shop.accept();
    REQUIRE(shop.resumes());
    CHECK(shop.owed() == Names{"pay", "go"});
    CHECK(shop.admit({{"log", "step"}}, false).admitted.size() == 1);
    CHECK(shop.admit({{"charge", "step"}}, false).admitted.empty());
    CHECK(shop.admit({{"other", "step"}}).stop.has_value());
    CHECK_THAT(shop.admit({{"charge", "step", "", true}}).stop.value().next,
               Contains("pay=charge"));
    CHECK(shop.admit({{"charge", "step"}}).admitted.at(0).recorded == "pay");
    shop.step("ship");
    shop.deploy({"c"});
    shop.accept();
    REQUIRE(shop.resumes());
    CHECK(shop.recorded_as("charge") == "pay");
    CHECK(shop.owed() == Names{"pay", "go", "ship"});
}

TEST_CASE("a record that is marked for reuse goes to no call that is not marked", "[builds]") {
    Shop shop;
    shop.begin_with({"pay"});
    shop.deploy({"b"}, {{"pay", "reuse"}});
    shop.accept();
    shop.wake();
    REQUIRE(shop.resumes());
    CHECK_THAT(shop.admit({{"audit", "step"}}).stop.value().next, Contains("--add audit"));
}

TEST_CASE("unnamed calls take marked records in their order", "[builds]") {
    const auto unnamed = [](char digit) { return "pay-" + std::string(16, digit) + "-1"; };
    Shop shop;
    shop.begin_with({unnamed('b'), unnamed('a')});
    shop.deploy({"b"});
    shop.accept({.reuse = {"pay"}});
    shop.wake();
    REQUIRE(shop.resumes());
    const auto admitted = shop.admit({{unnamed('c'), "step"}, {unnamed('d'), "step"}}).admitted;
    CHECK(admitted.at(0).recorded == unnamed('b'));
    CHECK(admitted.at(1).recorded == unnamed('a'));
}

TEST_CASE("a call that does not fit its record stops, or is made anew after a drop", "[builds]") {
    Shop shop;
    shop.begin_with({"quote", "pay"});
    shop.deploy({"b"}, {{"quote", "repeat"}, {"pay", "reuse"}});
    shop.accept();
    shop.wake();
    REQUIRE(shop.resumes());
    CHECK_THAT(shop.admit({{"pay", "step", "type: no int"}}).stop.value().next,
               Contains("--drop pay") && !Contains("--reuse"));
    CHECK(shop.admit({{"pay", "subtask", "another kind"}}).stop.has_value());
    for (int twice = 0; twice < 2; ++twice)
        CHECK(shop.admit({{"quote", "human", "another kind"}}).admitted.at(0).recorded ==
              "quote/changed-1");
}

TEST_CASE("a worker without a build owns nothing, and its records are not owed", "[builds]") {
    Shop shop;
    Worker old = shop.serve(3);
    const Run first = shop.begin(old);
    shop.record(first, "pay", 1);
    CHECK(must(shop.reply(3, CallsAdmitAsk{first.award, {{{"new", "step"}}, {"pay"}, true}}))
              .admitted.size() == 1);
    CHECK_FALSE(shop.show().owner);
    shop.dismiss(old);
    for (const char* build : {"a", "b"}) {
        shop.deploy({build});
        shop.accept();
        REQUIRE(shop.resumes());
        CHECK(std::ranges::count(shop.owed(), "pay") == 0);
        shop.step(build);
    }
}

TEST_CASE("a task that sleeps through many deploys keeps its declarations", "[builds]") {
    Shop shop;
    shop.begin_with({"pay"});
    shop.dismiss(*std::exchange(shop.worker, {}));
    for (int version = 0; version < 40; ++version) {
        Acceptance acceptance{.skill = "work", .to = {std::to_string(version), "shop"}};
        if (version == 1) acceptance.differences.rename = {{"pay", "charge"}};
        CHECK(must(shop.reply(1, TasksAcceptAsk{acceptance})).tasks == 1);
    }
    shop.deploy({"39"});
    shop.wake();
    REQUIRE(shop.resumes());
    CHECK(shop.recorded_as("charge") == "pay");
}

TEST_CASE("a malformed acceptance or declaration is refused", "[builds]") {
    Shop shop;
    const auto refusal = [&](const Acceptance& acceptance) {
        return error_of(shop.reply(1, TasksAcceptAsk{acceptance}));
    };
    CHECK(refusal({}) == "invalid");
    CHECK(refusal({.skill = "work", .differences = {.add = {""}}}) == "invalid");
    CHECK(refusal({.skill = "work", .differences = {.rename = {{"a*", "b"}}}}) == "invalid");
    CHECK(refusal({.skill = "work"}) == "build_not_found");
    CHECK(refusal({.skill = "work", .to = {"typo"}}) == "build_not_found");
    CHECK(refusal({.task = "none"}) == "task_not_found");
    const Differences many{.add = Names(256, std::string(250, 'x'))};
    CHECK(refusal({.skill = "work", .differences = many, .to = {"b", "shop"}}) ==
          "acceptances_full");
    for (const Worker& worker :
         {shop.attach({"a"}, {{"pay", "skip"}}), shop.attach({"", "shop", "1"})})
        CHECK(error_of(shop.answer<AssignmentNews>(worker.call)) == "worker_refused");
}

TEST_CASE("a pattern matches names and labels, and carries its stars over", "[builds]") {
    using auction::CallPattern;
    CHECK(CallPattern("a*b*").match("a1b2b") == Names{"1", "2b"});
    CHECK_FALSE(CallPattern("ab*ba").match("aba"));
    CHECK(CallPattern("*/*").filled(Names{"x", "y"}) == "x/y");
    CHECK(CallPattern(auction::pattern_for_call("a*\\=")).match("a*\\=").has_value());
    CHECK(CallPattern("pay").covers("pay-0123456789abcdef-12"));
    for (const char* name : {"pay-1", "pay-0123456789abcdef-", "pay-123456789abcdef-1", "12", ""})
        CHECK(auction::label_of_call(name).empty());
}

}  // namespace
}  // namespace starling::node::step_mesh::builds_test
