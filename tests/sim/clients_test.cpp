// Each invariant of the clients is broken once on purpose, by answers that no node should give.
#include "base/value_codec.hpp"
#include "sim/checks/survey.hpp"
#include "sim/clients/member_watch.hpp"
#include "sim/clients/register_load.hpp"
#include "sim/clients/state_load.hpp"
#include "sim/clients/task_load.hpp"
#include "sim/network/liar.hpp"
#include "tests/sim/desk.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <utility>
#include <vector>

namespace starling::sim::clients_test {
namespace {

// ---- survey

NodeId id_of(std::uint8_t number) {
    NodeId id;
    id.bytes[0] = number;
    return id;
}

MemberPage page_of(MemberState second) {
    MemberPage page;
    for (std::uint8_t number = 1; number <= 2; ++number) {
        Member record;
        record.id = id_of(number).hex();
        record.boot = 7;
        record.state = number == 2 ? second : MemberState::alive;
        page.members.push_back(record);
    }
    return page;
}

Names survey_of(MemberState told_by_first, std::optional<MemberState> told_by_second) {
    Findings findings;
    Survey survey(1s, findings);
    Desk desk;
    run(survey, desk, 1s);
    answer(survey, desk.asked.at(0), page_of(told_by_first));
    if (told_by_second) answer(survey, desk.asked.at(1), page_of(*told_by_second));
    survey.learn({{id_of(1), true, Boot{7}}, {id_of(2), true, Boot{7}}});
    survey.conclude(2s);
    return broken(findings);
}

TEST_CASE("tables that agree with each other and the truth break nothing", "[sim][survey]") {
    CHECK(survey_of(MemberState::alive, MemberState::alive).empty());
}

TEST_CASE("tables that agree on a running node's death are found", "[sim][survey]") {
    CHECK(survey_of(MemberState::dead, MemberState::dead) == Names{"truth_is_known"});
}

TEST_CASE("tables that differ are found", "[sim][survey]") {
    CHECK(survey_of(MemberState::alive, MemberState::suspect) ==
          Names{"members_agree", "truth_is_known"});
}

TEST_CASE("a node without an answer is found", "[sim][survey]") {
    CHECK(survey_of(MemberState::alive, std::nullopt) == Names{"nodes_answer"});
}

// Told by events that the second member is in this state; the list calls it alive.
Names heard_of(MemberState state, const MemberPage& list = page_of(MemberState::alive)) {
    Findings findings;
    MemberWatch watch(setup_of(1000, 2s), findings);
    Desk desk;
    run(watch, desk, 0s);
    const Asked events = desk.all_of<node::MemberEventsAsk>().at(0);
    for (Member& each : page_of(state).members) {
        answer(watch, events, MemberEvent{starling::Phase::current, each, {}, {}}, false);
    }
    answer(watch, events, MemberEvent{starling::Phase::caught_up, {}, {}, {}}, false);
    run(watch, desk, 2s);
    answer(watch, desk.all_of<node::MembersAsk>().at(0), list);
    return broken(findings);
}

TEST_CASE("events and the list of members say the same, or it is found", "[sim][member_watch]") {
    CHECK(heard_of(MemberState::alive).empty());
    CHECK(heard_of(MemberState::dead) == Names{"member_events_suffice"});
}

TEST_CASE("the first page of a long list of members is compared too", "[sim][member_watch]") {
    MemberPage page = page_of(MemberState::alive);
    page.more = true;
    page.last = page.members.back().id;
    CHECK(heard_of(MemberState::dead, page) == Names{"member_events_suffice"});
    page.members.pop_back();
    page.last = page.members.back().id;
    CHECK(heard_of(MemberState::dead, page).empty());
    page.more = false;
    CHECK(heard_of(MemberState::alive, page) == Names{"member_events_suffice"});
}

TEST_CASE("the hosts of a large mesh take turns to list its members", "[sim][member_watch]") {
    Findings findings;
    MemberWatch watch(setup_of(1000, 10s), findings);
    Desk desk;
    desk.host_count = 1000;
    watch.act(0s, desk);
    for (std::size_t round = 1; round <= 10; ++round) {
        watch.act(round * 1s, desk);
        CHECK(desk.all_of<node::MembersAsk>().size() == round * 100);
    }
}

// ---- state

// One put of a key of its own, acknowledged; both nodes then list these entries.
Names state_of(const std::vector<Entry>& first, const std::vector<Entry>& second) {
    Findings findings;
    StateLoad load(setup_of(1000, 1s), findings);
    Desk desk;
    run(load, desk, 1s);
    answer(load, desk.all_of<node::WriteAsk>().at(0), Written{});
    run(load, desk, 10s);
    const auto lists = desk.all_of<node::ListAsk>();
    answer(load, lists.at(0), EntryPage{first, false, {}});
    answer(load, lists.at(1), EntryPage{second, false, {}});
    load.conclude(11s);
    return broken(findings);
}

Entry entry_of(const std::string& key, const std::string& value) {
    Entry entry;
    entry.key = key;
    entry.values = {Value(value)};
    return entry;
}

TEST_CASE("an acknowledged put on every node breaks nothing", "[sim][state_load]") {
    const auto kept = entry_of("puts/own/0", "value 0");
    CHECK(state_of({kept}, {kept}).empty());
}

TEST_CASE("an acknowledged put that is gone is found", "[sim][state_load]") {
    CHECK(state_of({}, {}) == Names{"acked_puts_are_kept"});
}

TEST_CASE("replicas that differ are found", "[sim][state_load]") {
    const auto kept = entry_of("puts/own/0", "value 0");
    CHECK(state_of({kept}, {}) == Names{"acked_puts_are_kept", "replicas_agree"});
}

// A node lost its disk in the tenth second: what it committed in the ninth may be gone.
Names state_after_a_loss(const detail::VersionToken& version, std::uint32_t copies = 1) {
    Findings findings;
    Plan plan;
    plan.nodes = 2;
    Fault loss;
    loss.kind = FaultKind::lose_disk;
    plan.faults = {loss};
    LostWrites lost(plan, {id_of(1), id_of(2)});
    lost.on_traced(0, {Event::batch_committed, 4, {id_of(1).prefix(), 1, 1, 7}}, 9s);
    lost.on_fault(loss, Phase::begins, 10s);
    LoadSetup setup = setup_of(1000, 1s);
    setup.lost = &lost;
    StateLoad load(setup, findings);
    Desk desk;
    run(load, desk, 1s);
    answer(load, desk.all_of<node::WriteAsk>().at(0), Written{detail::text_of(version), copies});
    run(load, desk, 10s);
    for (const Asked& list : desk.all_of<node::ListAsk>()) answer(load, list, EntryPage{});
    load.conclude(11s);
    return broken(findings);
}

TEST_CASE("a put that was on a lost disk alone may be gone, any other one not",
          "[sim][state_load]") {
    CHECK(state_after_a_loss({id_of(1), Boot{7}, 1}).empty());
    for (const detail::VersionToken& other :
         {detail::VersionToken{id_of(2), Boot{7}, 1}, detail::VersionToken{id_of(1), Boot{8}, 1},
          detail::VersionToken{id_of(1), Boot{7}, 2}}) {
        CHECK(state_after_a_loss(other) == Names{"acked_puts_are_kept"});
    }
}

TEST_CASE("a put that was on two disks is missed though one is lost", "[sim][state_load]") {
    CHECK(state_after_a_loss({id_of(1), Boot{7}, 1}, 2) == Names{"copies_are_kept"});
}

TEST_CASE("who does not find what he just put is told", "[sim][state_load]") {
    const auto after_reading = [](const EntryPage& found) {
        Findings findings;
        StateLoad load(setup_of(1000, 1s), findings);
        Desk desk;
        run(load, desk, 1s);
        answer(load, desk.all_of<node::WriteAsk>().at(0), Written{});
        answer(load, desk.all_of<node::GetAsk>().at(0), found);
        return broken(findings);
    };
    CHECK(after_reading({{entry_of("puts/own/0", "value 0")}, false, {}}).empty());
    CHECK(after_reading({}) == Names{"own_writes_are_read"});
    CHECK(after_reading({{entry_of("puts/own/0", "value 1")}, false, {}}) ==
          Names{"own_writes_are_read"});
}

TEST_CASE("a put that is never answered is found", "[sim][state_load]") {
    Findings findings;
    StateLoad load(setup_of(1000, 1s), findings);
    Desk desk;
    run(load, desk, 1s);
    load.conclude(11s);
    CHECK(broken(findings) == Names{"calls_are_answered"});
}

TEST_CASE("a value that nobody wrote is found", "[sim][state_load]") {
    const auto kept = entry_of("puts/own/0", "value 0");
    const auto made_up = entry_of("puts/hot/1", "value 7");
    CHECK(state_of({kept, made_up}, {kept, made_up}) == Names{"values_were_written"});
}

// ---- registers

TEST_CASE("two changes that made the same version are found", "[sim][register_load]") {
    Findings findings;
    RegisterLoad load(setup_of(1000, 60s), findings);
    Desk desk;
    std::size_t answered = 0;
    for (Duration now = 0s; now < 60s; now += 1s) {
        run(load, desk, now);
        for (; answered < desk.asked.size(); ++answered) {
            RegisterState first_version;
            first_version.outcome = RegisterOutcome::applied;
            first_version.value = Value("");
            first_version.version = 1;
            answer(load, desk.asked[answered], first_version);
        }
    }
    load.conclude(61s);
    CHECK(broken(findings) == Names{"registers_are_one", "registers_chain"});
}

TEST_CASE("registers that never answer are found", "[sim][register_load]") {
    Findings findings;
    RegisterLoad load(setup_of(1000, 10s), findings);
    Desk desk;
    run(load, desk, 10s);
    load.conclude(11s);
    CHECK(broken(findings) == Names{"calls_are_answered", "registers_progress"});
}

// ---- tasks

TaskInfo record_of(TaskState state, std::optional<std::string> result) {
    TaskInfo record;
    TaskId id;
    id.bytes[0] = 1;
    record.id = id.hex();
    record.key = "task-0";
    record.state = state;
    if (result) record.result = Value(*result);
    return record;
}

// One task, acknowledged and executed once, whose worker is told that its result counts; in the end
// both nodes are asked and say this.
Names task_of(const TaskInfo& first, const TaskInfo& second, bool moved = false) {
    Findings findings;
    TaskCheck moves(findings);
    if (moved)
        moves.on_traced(0, {Event::task_rehomed, 1, {TaskId::from_hex(first.id)->prefix()}}, 1s);
    TaskLoad load(setup_of(1000, 1s), findings);
    load.compare_with(moves);
    Desk desk;
    run(load, desk, 1s);
    answer(load, desk.all_of<node::TaskOfferAsk>().at(0), record_of(TaskState::open, std::nullopt),
           false);
    node::AssignmentNews told;
    told.assignment.payload = "task-0";
    answer(load, desk.all_of<node::TaskServeAsk>().at(0), told, false);
    run(load, desk, 10s);
    answer(load, desk.all_of<node::TaskFinishAsk>().at(0), TaskReport{true});
    const auto questions = desk.all_of<node::TaskShowAsk>();
    answer(load, questions.at(0), first);
    answer(load, questions.at(1), second);
    load.conclude(11s);
    return broken(findings);
}

TEST_CASE("a task that is done once breaks nothing", "[sim][task_load]") {
    const auto done = record_of(TaskState::done, "task-0#1");
    CHECK(task_of(done, done).empty());
}

// Every cancellation of some tasks is answered by this, and every offer that waits for the end.
Names cancelled_tasks(const TaskInfo& end) {
    Findings findings;
    TaskLoad load(setup_of(8000, 4s), findings);
    Desk desk;
    run(load, desk, 4s);
    const auto offers = desk.all_of<node::TaskOfferAsk>();
    const auto open = record_of(TaskState::open, std::nullopt);
    for (const Asked& offer : offers) answer(load, offer, open, false);
    run(load, desk, 5s);
    const auto cancelled = record_of(TaskState::cancelled, std::nullopt);
    for (const Asked& each : desk.all_of<node::TaskCancelAsk>()) answer(load, each, cancelled);
    for (const Asked& offer : offers) answer(load, offer, end);
    run(load, desk, 10s);
    for (const Asked& each : desk.all_of<node::TaskShowAsk>()) answer(load, each, end);
    load.conclude(11s);
    return broken(findings);
}

TEST_CASE("a task that was cancelled and has a result all the same is found", "[sim][task_load]") {
    const Names kept = cancelled_tasks(record_of(TaskState::cancelled, std::nullopt));
    CHECK(kept == Names{"acked_tasks_end"});  // of those that nobody cancelled
    const Names broken = cancelled_tasks(record_of(TaskState::done, "x"));
    CHECK(std::ranges::find(broken, "cancelled_is_final") != broken.end());
}

TEST_CASE("an acknowledged task that is still open in the end is found", "[sim][task_load]") {
    const auto done = record_of(TaskState::done, "task-0#1");
    CHECK(task_of(done, record_of(TaskState::open, {})) == Names{"acked_tasks_end"});
}

TEST_CASE("a task may be gone with the one disk that held it, and with no other",
          "[sim][task_load]") {
    TaskId task;
    task.bytes[0] = 1;
    const auto may_be_gone = [&](std::uint64_t copies, std::uint32_t loser) {
        Findings findings;
        TaskCheck check(findings);
        check.on_traced(3, {Event::task_recorded, 2, {task.prefix(), copies}}, 1s);
        Fault loss;
        loss.kind = FaultKind::lose_disk;
        loss.host = loser;
        check.on_fault(loss, Phase::begins, 2s);
        return check.may_be_gone(task);
    };
    CHECK(may_be_gone(1, 3));
    CHECK_FALSE(may_be_gone(1, 4));
    CHECK_FALSE(may_be_gone(2, 3));
}

TEST_CASE("two results of one task are found, and one that nobody made", "[sim][task_load]") {
    const auto done = record_of(TaskState::done, "task-0#1");
    const auto other = record_of(TaskState::done, "task-0#2");
    CHECK(task_of(done, other) == Names{"one_result_counts", "results_were_made"});
    // Custodians that it had before may have decided otherwise.
    CHECK(task_of(done, other, true) == Names{"results_were_made"});
}

TEST_CASE("what a winner's own node made up is not its worker's fault", "[sim][task_load]") {
    const auto told = record_of(TaskState::done, "lie");
    REQUIRE(value_bytes(*told.result) == Liar::made_up_result());
    CHECK(task_of(told, told).empty());
    const auto done = record_of(TaskState::done, "task-0#1");
    CHECK(task_of(told, done) == Names{"one_result_counts"});
}

TEST_CASE("a dead letter is found when nothing went wrong with its workers", "[sim][task_load]") {
    const auto dead = record_of(TaskState::dead, {});
    CHECK(task_of(dead, dead) == Names{"acked_tasks_end"});
}

TEST_CASE("a task that is done for one node and a dead letter for another is found",
          "[sim][task_load]") {
    CHECK(task_of(record_of(TaskState::done, "task-0#1"), record_of(TaskState::dead, {})) ==
          Names{"acked_tasks_end", "tasks_end_one_way"});
}

// One task that is assigned so many times to workers of this kind, until the mesh heals at 50 s.
struct Trouble {
    Trouble(const Workers& workers, std::uint32_t attempts)
        : load(setup_of(1000, 1s), findings, workers, 50s) {
        run(load, desk, 1s);
        answer(load, desk.all_of<node::TaskOfferAsk>().at(0),
               record_of(TaskState::open, std::nullopt), false);
        node::AssignmentNews told;
        told.assignment.payload = "task-0";
        for (std::uint32_t attempt = 0; attempt < attempts; ++attempt) {
            told.assignment.attempt = attempt;
            answer(load, desk.all_of<node::TaskServeAsk>().at(0), told, false);
        }
        run(load, desk, 10s);
    }

    Names end(const TaskInfo& record) {
        for (const Asked& question : desk.all_of<node::TaskShowAsk>()) {
            answer(load, question, record);
        }
        load.conclude(11s);
        return broken(findings);
    }

    Findings findings;
    Desk desk;
    TaskLoad load;
};

constexpr std::uint32_t always = 1'000'000;

TEST_CASE("a task whose workers failed as often as it may be tried is a dead letter",
          "[sim][task_load]") {
    Trouble enough({.fail = always}, 5);
    CHECK(enough.desk.all_of<node::TaskFailAsk>().size() == 5);
    CHECK(enough.end(record_of(TaskState::dead, {})).empty());
    Trouble too_few({.fail = always}, 4);
    CHECK(too_few.end(record_of(TaskState::dead, {})) == Names{"acked_tasks_end"});
}

TEST_CASE("a silent worker makes no result, one that answers twice makes two", "[sim][task_load]") {
    const Trouble silent({.silent = always}, 1);
    CHECK(silent.desk.all_of<node::TaskFinishAsk>().empty());
    CHECK(silent.desk.all_of<node::TaskFailAsk>().size() == 1);
    const Trouble twice({.twice = always}, 1);
    const auto finished = twice.desk.all_of<node::TaskFinishAsk>();
    REQUIRE(finished.size() == 2);
    CHECK(finished[0].request != finished[1].request);
}

// Eight attempts, half of which report progress and hear this; the first result counts.
Names told_on_progress(bool goes_on) {
    Trouble trouble({}, 8);
    for (const Asked& each : trouble.desk.all_of<node::TaskProgressAsk>()) {
        answer(trouble.load, each, TaskReport{goes_on});
    }
    answer(trouble.load, trouble.desk.all_of<node::TaskFinishAsk>().at(0), TaskReport{true});
    return trouble.end(record_of(TaskState::done, "task-0#1"));
}

TEST_CASE("a result that counts after its worker was told to stop is found", "[sim][task_load]") {
    CHECK(told_on_progress(true).empty());
    CHECK(told_on_progress(false) == Names{"stopped_never_count"});
}

TEST_CASE("a poison task kills its node, and one that kills too many is found",
          "[sim][task_load]") {
    Trouble three({.poison = always}, 3);
    CHECK(three.desk.killed.size() == 3);
    Trouble four({.poison = always}, 4);
    CHECK(four.end(record_of(TaskState::done, "task-0#1")) ==
          Names{"poison_is_contained", "results_were_made"});
}

}  // namespace
}  // namespace starling::sim::clients_test
