// max_running, rate and pauses, with scripted workers and faults.
#include "node/calls/pauses.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/calls/steps.hpp"
#include "node/policy/policy.hpp"
#include "node/services/gates/gatekeeper.hpp"
#include "tests/node/bidding_mesh.hpp"
#include "tests/node/mutant_check.hpp"

#include <algorithm>

namespace starling::node::skill_limits_test {
namespace {

using namespace std::chrono_literals;
using bidding::skill;

Value policy_with(const Value::Map& rules) {
    return Value::Map{{"skills", Value::Map{{skill, rules}}}};
}

Value for_customer(const Value& name) {
    return Value::Map{{"customer", name}};
}

// Its handlers run until the test ends them.
struct LimitedMesh : bidding::Mesh {
    explicit LimitedMesh(const Value::Map& rules) { apply(rules); }

    void apply(const Value::Map& rules) {
        const auto step = policy_replacement(policy_with(rules));
        REQUIRE(ask<Written>(0, WriteAsk{{step}, {}}));
        work(50ms);
    }

    bidding::Worker& staff(std::size_t index, std::uint32_t slots = 8) {
        bidding::Worker& worker = serve(index, "w" + std::to_string(index), {.slots = slots});
        worker.handler = [this, index](const Assignment& task) {
            started.push_back({index, task, now().boot_time});
        };
        return worker;
    }

    void submit(const std::string& key, TaskOffer offer = {}, std::size_t index = 0) {
        offer.skill = skill;
        offer.key = key;
        offer.attempts = 1;
        REQUIRE(await<TaskInfo>(call(index, TaskOfferAsk{offer})));
    }

    void end(std::size_t number) {
        const Start start = started.at(number);
        REQUIRE(await<TaskReport>(call(start.node, TaskFinishAsk{start.task.award, true})));
    }

    bool has_started(std::size_t count, Duration limit = 2s) {
        return work_until([&] { return started.size() >= count; }, limit);
    }

    std::size_t gatekeeper() {
        const std::string key = std::string(gatekeeper_prefix) + skill_record_name(skill);
        const auto page = ask<EntryPage>(0, LatestAsk{key, 4s}).value();
        const auto record = unpacked_record<GatekeeperRecord>(page.entries.at(0).value()).value();
        return record.node == id(0) ? 0 : record.node == id(1) ? 1 : 2;
    }

    // Runs one task, so that there is a gatekeeper, and returns it.
    std::size_t elect() {
        const CallId first = staff(0).call;
        submit("election");
        REQUIRE(has_started(1));
        end(0);
        end_call(0, first);
        work(100ms);
        return gatekeeper();
    }

    std::size_t stops(const bidding::Worker& worker) {
        return static_cast<std::size_t>(
            std::ranges::count_if(answers(worker.call), [](const Bytes& bytes) {
                Decoder decoder;
                const auto told = answer_from<AssignmentNews>(decoder, bytes);
                return told && told->stop == TaskStop::lost;
            }));
    }

    struct Start {
        std::size_t node = 0;
        Assignment task;
        BootTime at{};
    };

    std::vector<Start> started;
};

TEST_CASE("a malformed limit of a skill is refused by its field", "[node][gates]") {
    const auto fault = [](const Value::Map& rules) {
        const auto policy = Policy::parse(policy_with(rules));
        return policy ? "" : policy.error().message.substr(0, policy.error().message.find(':'));
    };
    for (const Value& bad : Value::List{0, -1, 1'000'001, "5", 2.5, true, nullptr}) {
        CHECK(fault({{"max_running", bad}}) == "skills.work.max_running");
    }
    for (const Value& bad : Value::List{100, "", "100", "100/", "0/1s", "-1/1s", "1/0s", "1.5/s",
                                        "/1s", "1/1w", "1/400d", "1000001/1s", "1/1s/1s"}) {
        CHECK(fault({{"rate", bad}}) == "skills.work.rate");
    }
    for (const Value& bad : Value::List{"customer", "", ".a == 1", ".a and .b", ".a.", 1}) {
        CHECK(fault({{"max_running", 1}, {"per", bad}}) == "skills.work.per");
    }
    CHECK(fault({{"per", ".customer"}}).empty());
    const auto policy = Policy::parse(policy_with({{"rate", "100/m"}, {"per", ".a.b"}})).value();
    const SkillLimits& rules = *policy.limits_of(skill);
    CHECK(rules.period == 1min);
    const auto lane = [&](const Value& b) {
        return rules.lane_of(value_bytes(Value::Map{{"a", Value::Map{{"b", b}}}}));
    };
    CHECK(lane("x") != lane("y"));
    CHECK(rules.lane_of(value_bytes("no map")) == lane(nullptr));
    CHECK(rules.lane_of(Bytes{0xc1, 0xff}) == lane(nullptr));
}

TEST_CASE("held tasks start by priority, and delay no other value of per", "[node][gates]") {
    LimitedMesh mesh(Value::Map{{"max_running", 1}, {"per", ".customer"}});
    mesh.staff(1);
    mesh.staff(2);
    mesh.submit("a1", {.payload = for_customer("a")});
    REQUIRE(mesh.has_started(1));
    mesh.submit("a2", {.payload = for_customer("a")}, 1);
    mesh.submit("a3", {.payload = for_customer("a")}, 2);
    mesh.submit("urgent", {.payload = for_customer("a"), .priority = 9});
    mesh.submit("b1", {.payload = for_customer("b")});
    REQUIRE(mesh.has_started(2));
    CHECK_FALSE(mesh.has_started(3, 300ms));
    CHECK(mesh.started[1].task.key == "b1");
    CHECK(mesh.show("a2").why == "max_running");
    REQUIRE(mesh.await<TaskInfo>(mesh.call(0, TaskCancelAsk{"a2", ""})));
    mesh.end(0);
    REQUIRE(mesh.has_started(3, 100ms));
    CHECK(mesh.started[2].task.key == "urgent");
    mesh.end(2);
    REQUIRE(mesh.has_started(4, 100ms));
    CHECK(mesh.started[3].task.key == "a3");
    CHECK(mesh.started[3].task.attempt == 1);
}

TEST_CASE("a task that no worker wants holds no permit", "[node][gates]") {
    LimitedMesh mesh(Value::Map{{"max_running", 1}});
    mesh.submit("early");
    mesh.submit("picky", {.require = ".gpu"});
    mesh.work(100ms);
    CHECK(mesh.show("early").why == "no_agent");
    CHECK(mesh.show("picky").why == "no_agent");
    mesh.staff(1);
    REQUIRE(mesh.has_started(1));
    mesh.submit("also picky", {.require = ".gpu"});
    mesh.submit("late");
    mesh.end(0);
    REQUIRE(mesh.has_started(2));
    CHECK(mesh.show("also picky").why == "no_match");
    bidding::Worker& strong = mesh.serve(2, "strong", {.slots = 2, .labels = {{"gpu", true}}});
    mesh.work(300ms);
    CHECK(strong.tasks.empty());
    CHECK(mesh.show("picky").why == "max_running");
    mesh.end(1);
    CHECK(mesh.work_until([&] { return strong.tasks.size() == 2; }, 2s));
}

TEST_CASE("a changed or removed limit applies to the tasks that wait", "[node][gates]") {
    LimitedMesh mesh(Value::Map{{"max_running", 1}});
    bidding::Worker& worker = mesh.staff(1);
    for (const char* key : {"a", "b", "c", "d"}) mesh.submit(key);
    CHECK_FALSE(mesh.has_started(2, 200ms));
    mesh.apply({{"max_running", 2}});
    CHECK(mesh.has_started(2));
    CHECK_FALSE(mesh.has_started(3, 200ms));
    mesh.apply({});
    CHECK(mesh.has_started(4));
    mesh.work(permit_lifetime + 1s);
    CHECK(mesh.stops(worker) == 0);
}

TEST_CASE("a cancelled handler counts until it has ended", "[node][gates]") {
    LimitedMesh mesh(Value::Map{{"max_running", 1}});
    mesh.staff(1);
    mesh.submit("first");
    mesh.submit("second");
    REQUIRE(mesh.has_started(1));
    REQUIRE(mesh.await<TaskInfo>(mesh.call(0, TaskCancelAsk{"first", ""})));
    CHECK_FALSE(mesh.has_started(2, 300ms));
    mesh.end(0);
    CHECK(mesh.has_started(2, 100ms));
}

bool parent_lends_its_permit_and_waits_for_it() {
    LimitedMesh mesh(Value::Map{{"max_running", 1}});
    mesh.staff(1);
    mesh.submit("parent");
    REQUIRE(mesh.has_started(1));
    bidding::Worker helper{2, "helper", mesh.call(2, TaskServeAsk{{{"other"}, 1}})};
    const TaskOffer child{.skill = "other", .within = mesh.started[0].task.award.task};
    const CallId wait = mesh.call(1, TaskOfferAsk{child, true});
    mesh.submit("next");
    REQUIRE(mesh.has_started(2));
    mesh.finish(helper, mesh.await<AssignmentNews>(helper.call).value().assignment);
    mesh.submit("last");
    mesh.work(300ms);
    if (mesh.answers(wait).size() > 1) return false;
    mesh.end(1);
    CHECK(mesh.end_of(wait).state == TaskState::done);
    return !mesh.has_started(3, 300ms);
}

TEST_CASE("a handler that waits for a subtask does not count", "[node][gates]") {
    check_unless_mutant(451, parent_lends_its_permit_and_waits_for_it);
}

TEST_CASE("a yielded permit goes to a returning handler, and to no new task", "[node][gates]") {
    LimitedMesh mesh(Value::Map{{"max_running", 1}, {"stuck_after", "2s"}});
    mesh.staff(1);
    mesh.submit("holder");
    REQUIRE(mesh.has_started(1));
    const Award holder = mesh.started[0].task.award;
    REQUIRE(mesh.await<WaitReport>(mesh.call(1, WaitOpenAsk{holder, TaskWait::sleep("nap", 2s)})));
    const CallId nap = mesh.call(1, WaitsAwaitAsk{holder, {"nap"}});
    mesh.submit("blocked");
    REQUIRE(mesh.has_started(2));
    const Award blocked = mesh.started[1].task.award;
    mesh.submit("new");
    mesh.work(15s);
    CHECK(mesh.answers(nap).empty());
    CHECK(mesh.show("holder").stuck);

    mesh.call(1, PermitYieldAsk{blocked, true});
    REQUIRE(mesh.await<WaitReport>(nap));
    const CallId back = mesh.call(1, PermitYieldAsk{blocked, false});
    mesh.work(1s);
    CHECK(mesh.answers(back).empty());
    mesh.end(0);
    REQUIRE(mesh.await<TaskReport>(back));

    mesh.call(1, PermitYieldAsk{blocked, true});
    CHECK_FALSE(mesh.has_started(3));
    mesh.end(1);
    CHECK(mesh.has_started(3));
}

bool handler_is_stopped_without_a_confirmed_gatekeeper() {
    LimitedMesh mesh(Value::Map{{"max_running", 1}});
    bidding::Worker& worker = mesh.staff(1);
    mesh.submit("task");
    REQUIRE(mesh.has_started(1));
    mesh.lost = {Kind::read, Kind::prepare, Kind::accept};
    mesh.work(permit_lifetime - permit_renewal);
    CHECK(mesh.stops(worker) == 0);
    mesh.work(gatekeeper_lease + permit_renewal);
    if (mesh.stops(worker) != 1) return false;
    mesh.lost = {};
    CHECK_FALSE(mesh.has_started(2, 3s));
    mesh.end(0);
    return mesh.has_started(2, 3s);  // although the task has only one attempt
}

TEST_CASE("a handler whose permit is not renewed is stopped, at no cost", "[node][gates]") {
    check_unless_mutant(450, handler_is_stopped_without_a_confirmed_gatekeeper);
#ifdef STARLING_MUTANTS
    check_unless_mutant(454, handler_is_stopped_without_a_confirmed_gatekeeper);
#endif
}

bool successor_renews_at_once_and_grants_later() {
    LimitedMesh mesh(Value::Map{{"max_running", 2}});
    const std::size_t keeper = mesh.elect();
    const std::size_t other = (keeper + 1) % 3;
    bidding::Worker& worker = mesh.staff(other);
    mesh.submit("long", {}, other);
    REQUIRE(mesh.has_started(2));
    mesh.kill(keeper);
    mesh.submit("second", {}, other);
    mesh.submit("third", {}, other);
    if (mesh.has_started(3, permit_memory)) return false;
    CHECK(mesh.has_started(3, 10s));
    CHECK(mesh.stops(worker) == 0);
    return !mesh.has_started(4, 300ms);
}

TEST_CASE("a new gatekeeper counts the running handlers, and waits", "[node][gates]") {
    check_unless_mutant(452, successor_renews_at_once_and_grants_later);
}

bool successor_knows_the_used_rate() {
    LimitedMesh mesh(Value::Map{{"rate", "3/1h"}, {"per", ".customer"}});
    const std::size_t keeper = mesh.elect();
    const std::size_t other = (keeper + 1) % 3;
    mesh.staff(other);
    for (const char* key : {"a1", "a2"}) mesh.submit(key, {.payload = for_customer("a")}, other);
    REQUIRE(mesh.has_started(3));
    mesh.kill(keeper);
    for (const char* key : {"a3", "a4"}) mesh.submit(key, {.payload = for_customer("a")}, other);
    for (const char* key : {"b1", "b2", "b3"})
        mesh.submit(key, {.payload = for_customer("b")}, other);
    REQUIRE(mesh.has_started(7, 25s));
    if (mesh.has_started(8, 300ms)) return false;
    CHECK(mesh.show("a4", other).why == "rate");
    return true;
}

TEST_CASE("a new gatekeeper grants only the rest of a long rate", "[node][gates]") {
    check_unless_mutant(453, successor_knows_the_used_rate);
}

TEST_CASE("a short rate is used in full, and no window has more starts", "[node][gates]") {
    LimitedMesh mesh(Value::Map{{"rate", "4/500ms"}});
    mesh.staff(1);
    mesh.staff(2);
    for (std::size_t n = 0; n < 12; ++n) mesh.submit("t" + std::to_string(n), {}, n % 3);
    REQUIRE(mesh.has_started(12, 1200ms));
    for (std::size_t n = 4; n < 12; ++n)
        CHECK(mesh.started[n].at - mesh.started[n - 4].at >= 500ms);
}

TEST_CASE("bookings of more lanes than a record holds still bind a successor", "[node][gates]") {
    const auto policy = Policy::parse(policy_with({{"rate", "1/1h"}})).value();
    const Moment now{BootTime{1h}, WallTime{1000h}};
    const auto verdicts = [](SkillGate& gate, BootTime at) {
        PermitsWanted wanted{skill, Boot{1}, 1};
        for (std::uint64_t n = 0; n < 1200; ++n) {
            wanted.requests.push_back({.id = n, .wish = PermitWish::start, .lane = n});
        }
        gate.on_wanted({}, wanted, at);
        Effects out;
        gate.serve(1, at, out);
        return gate.booking_numbers().latest;  // each start that has room is booked
    };
    SkillGate first(*policy.limits_of(skill));
    CHECK(verdicts(first, now.boot_time) == 1200);
    const RateBookings stored = first.bookings(now);
    CHECK(encoded(stored).size() < limits::value_bytes);
    for (const Duration later : {Duration{1min}, Duration{2h}}) {
        SkillGate second(*policy.limits_of(skill));
        second.succeed(stored, now);
        CHECK(verdicts(second, now.boot_time + later) == (later > 1h ? 1200U : 0U));
    }
}

TEST_CASE("a pause holds tasks until it ends, also over a restart", "[node][gates]") {
    LimitedMesh mesh(Value::Map{});
    REQUIRE(mesh.ask<SkillPause>(2, SkillPauseAsk{skill, {.duration = 8s, .reason = "429"}}));
    const BootTime paused = mesh.now().boot_time;
    mesh.staff(1);
    mesh.submit("task");
    mesh.work(50ms);
    CHECK(mesh.show("task").why == "paused");
    mesh.kill(0);
    mesh.start(0);
    REQUIRE(mesh.has_started(1, 12s));
    CHECK(mesh.started[0].at - paused >= 7900ms);
    CHECK(mesh.started[0].task.attempt == 1);
    CHECK(mesh.ask<SkillPauses>(1, SkillPausesAsk{}).value().items.empty());
    CHECK_FALSE(mesh.ask<ResumedSkill>(1, SkillResumeAsk{skill}).value().was_paused);
}

TEST_CASE("a worker's pause holds its own task, and shortens no other pause", "[node][gates]") {
    LimitedMesh mesh(Value::Map{});
    mesh.staff(1);
    mesh.submit("task");
    REQUIRE(mesh.has_started(1));
    REQUIRE(mesh.ask<SkillPause>(2, SkillPauseAsk{skill, {.reason = "maintenance"}}));
    const TaskFailAndPauseAsk limited{mesh.started[0].task.award, "429", 100ms};
    CHECK(mesh.ask<TaskReport>(1, limited).value().counts);
    CHECK_FALSE(mesh.has_started(2, 500ms));
    CHECK(mesh.show("task").why == "paused");
    CHECK(mesh.ask<SkillPauses>(0, SkillPausesAsk{}).value().items.at(0).reason == "maintenance");
    CHECK(mesh.ask<ResumedSkill>(2, SkillResumeAsk{skill}).value().was_paused);
    CHECK(mesh.has_started(2, 200ms));
}

TEST_CASE("a malformed pause is refused, and so is one too many", "[node][gates]") {
    LimitedMesh mesh(Value::Map{});
    const auto refusal = [&](const SkillPauseAsk& pause) {
        const auto answer = mesh.ask<SkillPause>(0, pause);
        return answer ? "" : answer.error().name;
    };
    const std::string too_long(257, 'x');
    CHECK(refusal({""}) == "skill_empty");
    CHECK(refusal({too_long}) == "skill_too_long");
    CHECK(refusal({skill, {.reason = too_long}}) == "text_too_long");
    CHECK(refusal({skill, {.duration = 0s}}) == "duration_out_of_range");
    CHECK(refusal({skill, {.duration = 31 * 24h}}) == "duration_out_of_range");
    for (int n = 0; n < 256; ++n) REQUIRE(refusal({"/a//" + std::to_string(n)}).empty());
    CHECK(refusal({skill}) == "overloaded");
    CHECK(refusal({"/a//0"}).empty());
}

}  // namespace
}  // namespace starling::node::skill_limits_test
