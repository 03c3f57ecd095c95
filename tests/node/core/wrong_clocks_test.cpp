// Wall clocks that are stepped forward, and clocks that were ahead and have been corrected.
#include "features/overview/calls.hpp"
#include "features/questions/calls.hpp"
#include "features/schedules/calls.hpp"
#include "node/calls/agreement.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/tokens.hpp"
#include "tests/node/calling_village.hpp"
#include "tests/node/group_mesh.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::wrong_clocks_test {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a write after a corrected clock replaces the value and grows old", "[clocks]") {
    CallingVillage mesh(3);
    mesh.clock_leads[0] = 24h;
    mesh.value(0, WriteAsk{{WriteStep::set("k", 1)}});
    mesh.clock_leads.clear();
    mesh.value(0, WriteAsk{{WriteStep::set("k", 2)}});
    mesh.run(1s);
    const Entry entry = mesh.value(1, GetAsk{"k", std::nullopt}).entries.at(0);
    CHECK(entry.value() == Value(2));
    CHECK(entry.age >= 1s);
}

TEST_CASE("a write after the clock was set back replaces the value on all nodes", "[clocks]") {
    CallingVillage mesh(3);
    mesh.value(0, WriteAsk{{WriteStep::set("k", 1)}});
    mesh.clock_leads[0] = -500s;
    mesh.value(0, WriteAsk{{WriteStep::set("k", 2)}});
    mesh.run(1s);
    for (std::size_t node = 0; node < 3; ++node)
        CHECK(mesh.value(node, GetAsk{"k", std::nullopt}).entries.at(0).value() == Value(2));
}

TEST_CASE("events around a corrected clock keep their order, and raise the alarm", "[clocks]") {
    group_mesh::Mesh mesh(1);
    mesh.apply({{"events", Value::Map{{"raw", Value::Map{{"max_lag", "2s"}}}}}});
    mesh.end_call(0, mesh.join(0).call);
    mesh.clock_leads[0] = 24h;
    mesh.publish(0, "a", 1);
    mesh.clock_leads.clear();
    CHECK_FALSE(mesh.info(0).alarm);
    mesh.run(4s);
    CHECK(mesh.info(0).alarm);
    CHECK(mesh.info(0).oldest.value_or(0s) >= 3s);
    mesh.publish(0, "a", 2);
    group_mesh::Program consumer = mesh.join(0);
    const GroupWork first = mesh.next(consumer);
    CHECK(first.events.at(0).data == Value(1));
    mesh.finish(consumer, first);
    CHECK(mesh.next(consumer).events.at(0).published_ms <= wall_ms(mesh.now().wall));
    mesh.run(3s);
    const Overview overview = mesh.ask<Overview>(0, OverviewAsk{30min}).value();
    CHECK(overview.gauges.event_lag.state == GaugeState::over);
}

TEST_CASE("an unread message from a clock that was ahead outlasts later ones", "[clocks]") {
    CallingVillage mesh(1);
    mesh.clock_leads[0] = 24h;
    mesh.value(0, MailSendAsk{{"bob", "text", "unread"}, {.agent = "ann"}});
    mesh.clock_leads.clear();
    for (int number = 0; number < 66; ++number) {  // the checkpoint is folded at 64
        const std::string id = std::to_string(number);
        mesh.value(0, MailSendAsk{{"bob", "text", id}, {.agent = "ann"}});
        mesh.value(0, MailReadAsk{{id, "bob"}});
    }
    const auto delivery = mesh.answer<MailDelivery>(mesh.call(0, MailReceiveAsk{"bob"}), 1);
    REQUIRE(delivery);
    CHECK(delivery->message.id == "unread");
}

TEST_CASE("a message after a corrected clock has the right time", "[clocks]") {
    CallingVillage mesh(1);
    mesh.clock_leads[0] = 24h;
    mesh.value(0, MailSendAsk{{"bob", "text", "first"}, {.agent = "ann"}});
    mesh.clock_leads.clear();
    mesh.value(0, MailSendAsk{{"bob", "text", "second"}, {.agent = "ann"}});
    mesh.run(1s);
    CHECK(mesh.value(0, MailFindAsk{{"second", "bob"}}).age >= 1s);
    const auto delivery = mesh.answer<MailDelivery>(mesh.call(0, MailReceiveAsk{"bob"}), 1);
    REQUIRE(delivery);
    CHECK(delivery->message.id == "first");
}

TEST_CASE("an output after a corrected clock has the right time and stays in order", "[clocks]") {
    group_mesh::Mesh mesh(1);
    group_mesh::Program consumer = mesh.join(0);
    for (const int number : {1, 2}) {
        mesh.publish(0, "a", number);
        if (number == 1) mesh.clock_leads[0] = 1h;
        mesh.work_on({&consumer}, 100ms);
        mesh.clock_leads.clear();
    }
    GroupOptions options;
    options.group = options.out = "next";
    options.type = "cooked";
    options.since_ms = 0;
    group_mesh::Program reader = mesh.join(0, options);
    const GroupWork first = mesh.next(reader);
    CHECK(first.events.at(0).data == Value(1));
    mesh.finish(reader, first);
    CHECK(mesh.next(reader).events.at(0).published_ms <= wall_ms(mesh.now().wall));
}

TEST_CASE("the overview of a node that started with a wrong clock ends now", "[clocks]") {
    CallingVillage mesh(1);
    mesh.clock_leads[0] = GENERATE(as<Duration>{}, -24h, 24h);
    const Overview overview = mesh.value(0, OverviewAsk{30min});
    CHECK(overview.at_ms - overview.from_ms <= 31 * 60'000U);
}

void set_voter_clocks(Village& mesh, Duration lead) {
    mesh.clock_leads = {{0, lead}, {1, lead}, {2, lead}};
}

// The schedule keeps a comparison of the clocks from before the step in use.
TEST_CASE("a sleep that a forward step has passed ends", "[clocks]") {
    const Duration step = GENERATE(as<Duration>{}, 55s, 8h);
    step_mesh::Mesh mesh(1);
    step_mesh::Worker worker = mesh.serve(0);
    mesh.suspend(mesh.begin(worker), TaskWait::sleep("nap", step - 5s));
    REQUIRE(mesh.reply(0, ScheduleSetAsk{{.name = "a", .skill = "other", .every = 1s}}));
    mesh.run(2s);
    mesh.clock_leads[0] = step;
    CHECK(mesh.next_within(worker, 15s));
}

TEST_CASE("a running handler wakes when only the voters' clocks step forward", "[clocks]") {
    step_mesh::Mesh mesh;
    step_mesh::Worker worker = mesh.serve(3);
    const step_mesh::Run run = mesh.begin(worker);
    mesh.open(run, TaskWait::sleep("nap", 6h));
    const CallId waiting = mesh.call(3, WaitsAwaitAsk{run.award, {"nap"}});
    mesh.run(100ms);
    set_voter_clocks(mesh, 8h);
    CHECK(mesh.run_until([&] { return !mesh.answers(waiting).empty(); }, 35s));
}

TEST_CASE("a task is dead-lettered when a quorum of clocks steps past its deadline", "[clocks]") {
    step_mesh::Mesh mesh;
    step_mesh::Worker worker = mesh.serve(3);
    const auto job = [](const std::string& key, const std::string& skill, Duration deadline) {
        TaskOffer offer = step_mesh::job(key, skill);
        offer.deadline = deadline;
        return offer;
    };
    mesh.suspend(mesh.begin(worker, job("asleep", "work", 1h)), TaskWait::sleep("nap", 48h));
    mesh.suspend(mesh.begin(worker, job("waking", "work", 1h)), TaskWait::sleep("nap", 6h));
    mesh.offer(job("queued", "other", 1h), 3);
    mesh.offer(job("longer", "other", 10h), 3);
    mesh.run(5s);
    set_voter_clocks(mesh, 8h);
    CHECK_FALSE(mesh.next_within(worker, 20s));
    for (const char* key : {"asleep", "waking", "queued"}) {
        INFO(key);
        CHECK(mesh.show(key).state == TaskState::dead);
    }
    CHECK(std::chrono::round<std::chrono::hours>(mesh.show("longer").deadline_left) == 2h);
}

TEST_CASE("a proposed decision closes when a quorum's clocks step past its end", "[clocks]") {
    const std::size_t stepped = GENERATE(1U, 3U);
    CallingVillage mesh(3);
    mesh.value(0, DecideProposeAsk{{"short", "", {"a", "b"}, "a", {"ann"}, 1h}, 4s});
    mesh.value(0, DecideProposeAsk{{"long", "", {"a", "b"}, "a", {"ann"}, 10h}, 4s});
    mesh.run(2s);
    for (std::size_t node = 0; node < stepped; ++node) mesh.clock_leads[node] = 8h;
    mesh.run(20s);
    CHECK(mesh.value(1, DecideShowAsk{"short", false, 4s}).closed == (stepped == 3));
    CHECK_FALSE(mesh.value(1, DecideShowAsk{"long", false, 4s}).closed);
}

TEST_CASE("the step of one clock does not shorten a deadline", "[clocks]") {
    step_mesh::Mesh mesh(3);
    mesh.clock_leads[0] = GENERATE(as<Duration>{}, -8h, 0h);
    TaskOffer offer = step_mesh::job();
    offer.deadline = 1h;
    mesh.offer(offer);
    mesh.run(1s);
    mesh.clock_leads[0] += 8h;
    mesh.run(16s);
    CHECK(mesh.show().deadline_left > 59min);
}

TEST_CASE("a question expires when a quorum of clocks steps past its deadline", "[clocks]") {
    CallingVillage mesh(3);
    mesh.value(0, QuestionOpenAsk{{"a", "refund?", {"yes", "no"}, "no"}});
    mesh.run(100ms);
    mesh.clock_leads[0] = 48h;
    mesh.run(12s);
    CHECK(mesh.value(1, QuestionFindAsk{"a"}).state == QuestionState::open);
    set_voter_clocks(mesh, 48h);
    mesh.run(12s);
    CHECK(mesh.value(1, QuestionFindAsk{"a"}).state == QuestionState::expired);
}

std::string repairs(CallingVillage& mesh, std::size_t node = 0) {
    std::string all;
    for (const Finding& finding : mesh.value(node, DiagnoseAsk{}).findings) {
        if (finding.name.ends_with("_ahead")) all += finding.advice;
    }
    return all;
}

TEST_CASE("doctor names a schedule in the future, and resuming repairs it", "[clocks]") {
    CallingVillage mesh(3);
    const ScheduleSpec spec{
        .name = "a", .skill = "work", .every = 1s, .overlap = ScheduleOverlap::allow};
    mesh.value(0, ScheduleSetAsk{spec});
    set_voter_clocks(mesh, 24h);
    mesh.run(3s);
    mesh.clock_leads.clear();
    CHECK(repairs(mesh) == "run starling schedule resume a");
    const std::uint64_t runs = mesh.value(0, SchedulePauseAsk{"a", false}).runs;
    mesh.run(3s);
    CHECK(mesh.value(0, ScheduleFindAsk{"a"}).runs >= runs + 2);
    CHECK(repairs(mesh).empty());
}

TEST_CASE("doctor names a limit in the future, and setting it repairs it", "[clocks]") {
    CallingVillage mesh(3);
    const LimitAmount all = LimitAmount::whole(100);
    set_voter_clocks(mesh, 24h);
    mesh.value(0, LimitSetAsk{"credit", all, {.unit = "EUR", .period = 4s}});
    CHECK_FALSE(mesh.value(0, ReserveAsk{"credit", all}).refusal);
    mesh.clock_leads.clear();
    CHECK(repairs(mesh) == "run starling limit set credit 100");
    CHECK(mesh.value(0, LimitSetAsk{"credit", all}).free.millionths == 0);
    mesh.run(4s);
    CHECK_FALSE(mesh.value(1, ReserveAsk{"credit", all}).refusal);
    CHECK(repairs(mesh).empty());
}

TEST_CASE("one slow clock moves no schedule or limit back, even in a bare quorum", "[clocks]") {
    CallingVillage mesh(3);
    const LimitSetAsk limit{"credit", LimitAmount::whole(100), {.period = 1h}};
    const ScheduleSetAsk schedule{{.name = "a", .skill = "work", .every = 1h}};
    const auto resets_ms = mesh.value(0, limit).resets_ms;
    const auto next_ms = mesh.value(0, schedule).next_ms;
    mesh.clock_leads[1] = -24h;
    CHECK(repairs(mesh, 1).empty());
    mesh.kill(2);
    CHECK(mesh.value(1, limit).resets_ms == resets_ms);
    CHECK(mesh.value(1, SchedulePauseAsk{"a", false}).next_ms == next_ms);
}

TEST_CASE("a token stays listed until it has long expired by all clocks", "[clocks]") {
    CallingVillage mesh(3);
    const TokenCreateAsk create{{"ann", {"read"}}};
    const std::string id = mesh.value(0, create).info.id;
    mesh.run(100ms);
    const auto survives_cleanup = [&] {
        mesh.value(0, create);
        mesh.run(1s);
        return std::ranges::count(mesh.value(2, TokenListAsk{}).tokens, id, &TokenInfo::id) == 1;
    };
    const std::size_t ahead = GENERATE(1U, 2U, 3U);
    for (std::size_t node = 0; node < ahead; ++node) mesh.clock_leads[node] = 90 * 24h;
    CHECK(survives_cleanup());
    mesh.skip(61min);
    mesh.run(2s);
    CHECK(survives_cleanup() == (ahead < 3));
}

}  // namespace
}  // namespace starling::node::wrong_clocks_test
