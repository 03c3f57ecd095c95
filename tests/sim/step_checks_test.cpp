#include "node/calls/state.hpp"
#include "node/kit/public_values.hpp"
#include "sim/checks/award_check.hpp"
#include "sim/checks/epoch_watch.hpp"
#include "sim/checks/step_account.hpp"
#include "sim/clients/step_load.hpp"
#include "sim/plan/deadlines.hpp"
#include "tests/sim/custody_talk.hpp"

#include <catch2/catch.hpp>

namespace starling::sim::step_checks_test {
namespace {

using five_nodes::ann;
using five_nodes::bob;
using five_nodes::epoch;
using five_nodes::eve;
using five_nodes::granted;
using five_nodes::id_of;
using five_nodes::ids;
using five_nodes::mesh;
using five_nodes::Talk;
using five_nodes::task;

StepAccount::Witness in_round(std::uint32_t round) {
    return {{task, 0}, epoch(round, ann), bob, 1s};
}

TEST_CASE("a later assignment without a confirmed step is found, in either order", "[sim][steps]") {
    Findings findings;
    StepAccount account(findings);
    const TaskStep step{"a", TaskStepKind::step, 1};
    const bool is_assigned_first = GENERATE(false, true);
    const std::uint32_t round = GENERATE(1U, 3U);
    if (is_assigned_first) account.on_assigned(in_round(round), {}, 0);
    account.on_step(in_round(2), step);
    if (!is_assigned_first) account.on_assigned(in_round(round), {}, 0);
    CHECK(broken(findings) == (round == 1 ? Names{} : Names{"steps_keep_their_values"}));
}

TEST_CASE("a step with a second value is found", "[sim][steps]") {
    Findings findings;
    StepAccount account(findings);
    account.on_step(in_round(1), {"a", TaskStepKind::step, 1});
    account.on_assigned(in_round(2), {{"a", TaskStepKind::step, 1}}, 0);
    CHECK(findings.clean());
    account.on_assigned(in_round(3), {{"a", TaskStepKind::step, 2}}, 0);
    CHECK(broken(findings) == Names{"steps_keep_their_values"});
}

TEST_CASE("a saved value that does not follow a confirmed one is found", "[sim][steps]") {
    Findings findings;
    StepAccount account(findings);
    const std::size_t first = account.add_save(0);
    const std::size_t confirmed = account.add_save(first);
    const std::size_t stale = account.add_save(first);
    account.on_saved(in_round(2), confirmed);
    account.on_assigned(in_round(3), {}, account.add_save(confirmed));
    CHECK(findings.clean());
    account.on_assigned(in_round(4), {}, GENERATE_COPY(std::size_t{0}, first, stale));
    CHECK(broken(findings) == Names{"saves_never_go_back"});
}

TEST_CASE("a write that counts after a majority granted a higher epoch is found", "[sim][steps]") {
    const Electorates electorates(mesh().genesis.voters);
    EpochWatch watch(electorates, true);
    Findings findings;
    StepAccount account(findings);
    const Bytes vote = encoded(granted(epoch(2, eve), epoch(2, eve)));
    for (const std::uint32_t voter : {ann, bob, bob, eve}) {
        CHECK(findings.clean());
        watch.on_said({.host = voter, .peer = id_of(eve), .kind = Kind::granted, .body = vote});
        account.on_written(in_round(1), watch.granted(task));
    }
    CHECK(broken(findings) == Names{"stale_writes_are_fenced"});
}

TEST_CASE("an event that two waits of a task take is found", "[sim][steps]") {
    Findings findings;
    StepAccount account(findings);
    for (const char* name : {"timeout 1", "timeout 2"}) {
        account.on_step(in_round(1), {name, TaskStepKind::event});
    }
    account.on_step(in_round(1), {"a", TaskStepKind::event, 7});
    account.on_step(in_round(2), {"a", TaskStepKind::event, 7});
    CHECK(findings.clean());
    account.on_step(in_round(2), {"b", TaskStepKind::event, 7});
    CHECK(broken(findings) == Names{"events_are_taken_once"});
}

TEST_CASE("a result that is unchecked, a second one, or not made of confirmed steps is found",
          "[sim][steps]") {
    Findings findings;
    StepAccount account(findings);
    account.on_step(in_round(1), {"a", TaskStepKind::step, 1});
    const StepDigests confirmed{{"a", step_digest(1)}};
    std::size_t wrong = 0;
    SECTION("unchecked") {
        wrong = account.add_result({task, 0}, confirmed, true);
    }
    SECTION("unconfirmed") {
        wrong = account.add_result({task, 0}, {{"a", step_digest(2)}}, false);
    }
    SECTION("second") {
        const std::size_t first = account.add_result({task, 0}, confirmed, true);
        account.on_accepted(first);
        account.on_result(task, first, bob, 1s);
        wrong = account.add_result({task, 0}, confirmed, false);
    }
    CHECK(findings.clean());
    account.on_result(task, wrong, bob, 1s);
    CHECK(broken(findings) == Names{"results_follow_steps"});
}

// Bob grants the epoch to Ann, and votes for a head that Eve writes under it.
void store_head(Talk<CustodyCheck>& talk, std::uint32_t round, std::vector<auction::Wait> waits) {
    const auction::LogHead head{
        .epoch = epoch(round, ann), .version = 1, .waits = std::move(waits)};
    talk.batch = 1;
    talk.says(bob, ann, granted(epoch(2, ann), epoch(2, ann)));
    talk.hears(bob, eve, auction::LogWrite{task, std::make_shared<const auction::LogHead>(head)});
    talk.says(bob, eve, auction::LogWritten{task, head.epoch, head.version});
}

TEST_CASE("a custodian need not look after a task while it is suspended", "[sim][steps]") {
    Talk<CustodyCheck> talk(ids());
    SECTION("it was woken") {
        store_head(talk, 2, {{"a", TaskStepKind::sleep, 1}});
        talk.looks(30s);
        CHECK(talk.broken().empty());
        talk.says(bob, eve, granted(epoch(3, eve), epoch(3, eve)), 30s);
    }
    SECTION("it only recorded a step") {
        store_head(talk, 2, {});
    }
    talk.looks(60s);
    CHECK(talk.broken() == Names{"custodians_look_after"});
}

TEST_CASE("a custodian that answers a grant after it has heard of the end is left alone",
          "[sim][steps]") {
    Talk<CustodyCheck> talk(ids());
    auction::StoreResult end;
    end.task = task;
    end.held.epoch = end.held.outcome.origin = epoch(2, eve);
    end.accepted = true;
    talk.hears(bob, ann, end);
    talk.batch = 5;
    talk.says(bob, ann, granted(epoch(2, ann), epoch(2, ann)));
    auction::StoredResult stored;
    stored.task = task;
    stored.epoch = end.held.epoch;
    talk.says(bob, ann, stored);
    talk.looks(30s);
    CHECK(talk.broken().empty());
}

TEST_CASE("a vote for a head below the highest epoch is found", "[sim][steps]") {
    Talk<CustodyCheck> talk(ids());
    store_head(talk, 1, {});
    CHECK(talk.broken() == Names{"grants_rise"});
}

TEST_CASE("a suspension ends the lease of a run", "[sim][steps]") {
    Talk<AwardCheck> talk(ids());
    talk.hears(ann, bob, auction::Agree{task, epoch(1, ann), {}});
    talk.traces(ann, Event::task_agreed, {task.prefix(), 1, id_of(bob).prefix()}, 1s);
    talk.traces(ann, Event::task_suspended, {task.prefix(), 1}, 1s);
    talk.looks(20s);
    CHECK(talk.broken().empty());
}

TEST_CASE("the error of a majority's clocks ignores a minority", "[sim][steps]") {
    Plan plan;
    plan.nodes = 5;
    for (const std::uint32_t host : {ann, bob, eve}) {
        CHECK(wall_clock_error(plan, 3) == 0s);
        Fault& freeze = plan.faults.emplace_back();
        freeze.kind = FaultKind::freeze;
        freeze.host = host;
        freeze.lasts = 1s * (host + 2);
    }
    CHECK(wall_clock_error(plan, 3) == 2s);
    CHECK(wall_clock_error(plan, 1) == 4s);
}

// The load, on two nodes that acknowledge every offer and event, and nothing else.
struct Bench {
    Bench() {
        run(load, desk, 4s);
        for (const Asked& each : desk.all_of<node::WriteAsk>()) {
            answer(load, each, Written{.version = "version"});
        }
    }

    // Runs until a task is offered that the predicate likes.
    template <class Likes>
    TaskOffer offer_that(Likes likes) {
        for (std::size_t seen = 0;; run(load, desk, *load.next_time())) {
            const std::vector<Asked> offers = desk.all_of<node::TaskOfferAsk>();
            for (; seen < offers.size(); ++seen) {
                const auto ask =
                    node::request_from<node::TaskOfferAsk>(decoder, offers[seen].request);
                answer(load, offers[seen], TaskInfo{});
                if (likes(ask->task)) return ask->task;
            }
        }
    }

    void assign(const std::string& key, const Value& payload) {
        const TaskId id = auction::keyed_id(key);
        const detail::EpochToken first{1, id_of(ann), Boot{100}, 1};
        node::AssignmentNews news;
        news.assignment.award = {id.hex(), detail::text_of(first)};
        news.assignment.payload = payload;
        news.assignment.key = key;
        answer(load, desk.all_of<node::TaskServeAsk>().front(), news, false);
    }

    // Every task is shown as waiting, except this one.
    void conclude(const std::string& key, TaskState state) {
        run(load, desk, 200s);
        for (const Asked& each : desk.all_of<node::TaskShowAsk>()) {
            const auto ask = node::request_from<node::TaskShowAsk>(decoder, each.request);
            TaskInfo info;
            info.state = ask->task == auction::keyed_id(key).hex() ? state : TaskState::waiting;
            answer(load, each, info);
        }
        load.conclude(200s);
    }

    static Plan two_nodes() {
        Plan plan;
        plan.nodes = 2;
        return plan;
    }

    Findings findings;
    Electorates electorates{mesh().genesis.voters};
    EpochWatch watch{electorates, true};
    StepLoad load{setup_of(1000, 100s, 200s), two_nodes(), watch, findings};
    Desk desk;
    Decoder decoder;
};

TEST_CASE("a task that starts before its predecessor has ended is found", "[sim][steps]") {
    Bench bench;
    const TaskOffer offer = bench.offer_that(
        [](const TaskOffer& each) { return !each.after.empty() && each.at_ms == 0; });
    bench.assign(offer.key, offer.payload);
    CHECK(broken(bench.findings) == Names{"tasks_follow_predecessors"});
}

TEST_CASE("a task that starts before its time is found", "[sim][steps]") {
    Bench bench;
    const TaskOffer offer = bench.offer_that([](const TaskOffer& each) {
        return each.after.empty() && std::chrono::milliseconds{each.at_ms} > plan_epoch + 3s;
    });
    bench.assign(offer.key, offer.payload);
    CHECK(broken(bench.findings) == Names{"waits_take_their_time"});
}

TEST_CASE("two subtasks of one wait are found", "[sim][steps]") {
    Bench bench;
    const std::string life = "starling/subtask/" + task.hex();
    bench.assign(life + "/0/a", 0);
    bench.assign(life + "/1/b", 0);
    CHECK(bench.findings.clean());
    bench.assign(life + "/1/c", 0);
    CHECK(broken(bench.findings) == Names{"subtasks_are_offered_once"});
}

TEST_CASE("a task that stands still, and a subtask that outlives its parent, are found",
          "[sim][steps]") {
    Bench bench;
    const TaskOffer parent =
        bench.offer_that([](const TaskOffer& each) { return each.key == "durable-3"; });
    bench.assign("starling/subtask/" + auction::keyed_id(parent.key).hex() + "/0/a", 0);
    const bool has_ended = GENERATE(false, true);
    bench.conclude(parent.key, has_ended ? TaskState::done : TaskState::waiting);
    CHECK(bench.findings.results().at("durable_tasks_end").violations > 0);
    CHECK((bench.findings.results().at("subtasks_end_with_parents").violations > 0) == has_ended);
}

}  // namespace
}  // namespace starling::sim::step_checks_test
