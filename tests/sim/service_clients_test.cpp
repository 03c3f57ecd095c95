// Each invariant of the clients of large values, schedules, limited skills and trips is broken on
// purpose.
#include "features/schedules/load.hpp"
#include "node/calls/state.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/schedule_times.hpp"
#include "sim/clients/gate_load.hpp"
#include "sim/clients/large_load.hpp"
#include "sim/clients/trip_load.hpp"
#include "sim/world/voter_policy.hpp"
#include "tests/sim/desk.hpp"

#include <catch2/catch.hpp>

#include <functional>
#include <string>

namespace starling::sim::service_clients_test {
namespace {

// A load with a rate of one a second, whose requests the test's handlers answer at once.
template <class Load>
struct Played {
    explicit Played(Duration until) : load(setup_of(1000, until, 60s), plan(), findings) {}

    Played(Duration until, const Plan& given)
        : load(setup_of(1000, until, 60s), given, {NodeId{}, NodeId{}}, findings) {}

    static Plan plan() {
        Plan made;
        made.nodes = 2;
        return made;
    }

    template <class Ask>
    void on(std::function<typename Ask::Answer(const Ask&)> respond) {
        handlers.emplace_back([this, respond](const Asked& asked) {
            if (!node::is_call<Ask>(asked.request)) return;
            const auto response = respond(*node::request_from<Ask>(decoder, asked.request));
            load.on_answer(asked.host, asked.call, encoded(node::Ok{response}), true, now);
        });
    }

    void run_to(Duration end) {
        while (load.next_time() && *load.next_time() <= end) {
            now = *load.next_time();
            load.act(now, desk);
            while (handled < desk.asked.size()) {
                const Asked asked = desk.asked[handled++];
                for (const auto& handler : handlers) handler(asked);
            }
        }
        now = end;
    }

    // Returns the epoch of the award.
    std::string assign(const std::string& skill, const Value& payload, const std::string& key,
                       std::uint32_t round = 1, TaskStop stop = TaskStop::none) {
        detail::EpochToken epoch{};
        epoch.round = round;
        node::AssignmentNews news;
        news.assignment = {{key, detail::text_of(epoch)}, skill, payload, key, ""};
        news.stop = stop;
        const Asked worker = desk.all_of<node::TaskServeAsk>().front();
        load.on_answer(worker.host, worker.call, encoded(node::Ok{news}), false, now);
        return news.assignment.award.epoch;
    }

    Names end() {
        run_to(60s);
        load.conclude(now);
        return broken(findings);
    }

    Findings findings;
    Load load;
    Desk desk;
    Decoder decoder;
    Duration now{};
    std::size_t handled = 0;
    std::vector<std::function<void(const Asked&)>> handlers;
};

EntryPage page_with(const Value& value) {
    EntryPage page;
    page.entries.emplace_back().values = {value};
    return page;
}

TEST_CASE("a changed or missing large value is found", "[sim][large]") {
    Played<LargeLoad> mesh(1s);
    Value stored;
    mesh.on<node::WriteAsk>([&](const auto& write) {
        stored = write.steps.at(0).value;
        return Written{"1", 1};
    });
    mesh.on<node::GetAsk>([&](const auto&) { return page_with(stored); });
    mesh.run_to(10s);
    SECTION("unchanged") {
        CHECK(mesh.end().empty());
    }
    SECTION("changed") {
        stored = "another";
        CHECK(mesh.end() == Names{"large_values_are_whole"});
    }
    SECTION("another payload") {
        mesh.assign("large", "another", "large/0");
        CHECK(mesh.end() == Names{"large_values_are_whole"});
    }
    SECTION("missing") {
        stored = {};
        CHECK(mesh.end() == Names{"large_values_are_kept"});
    }
}

std::uint64_t wall_ms_at(Duration time) {
    return static_cast<std::uint64_t>(count_ms(plan_epoch + time));
}

// The schedules advance until `stop`, and count their due times in that field, if there is one.
Names schedules_with(std::uint64_t ScheduleInfo::*count, Duration stop = 60s) {
    Played<ScheduleLoad> mesh(50s);
    mesh.on<node::ScheduleSetAsk>([&](const auto& set) {
        const auto passed = std::min(mesh.now, stop) / set.spec.every;
        ScheduleInfo info{.next_ms = wall_ms_at((passed + 1) * set.spec.every)};
        if (count != nullptr) info.*count = static_cast<std::uint64_t>(passed);
        return info;
    });
    return mesh.end();
}

TEST_CASE("a schedule that loses due times or stands still is found", "[sim][schedules]") {
    CHECK(schedules_with(&ScheduleInfo::skipped).empty());
    CHECK(schedules_with(nullptr) == Names{"due_times_are_counted"});
    CHECK(schedules_with(&ScheduleInfo::missed) == Names{"due_times_are_counted"});
    CHECK(schedules_with(&ScheduleInfo::runs) == Names{"counted_runs_start"});
    CHECK(schedules_with(&ScheduleInfo::skipped, 10s) == Names{"schedules_keep_time"});
}

// Starts eight runs at 10 s, because some of them fail. Schedule 0 skips overlaps.
Names runs_with(int schedule, Duration apart, std::uint32_t first_round = 1) {
    Played<ScheduleLoad> mesh(0s);
    mesh.on<node::TaskFinishAsk>([](const auto&) { return TaskReport{true}; });
    mesh.run_to(10s);
    for (std::uint32_t run = 0; run < 8; ++run) {
        const std::string key = node::scheduled_key("any", wall_ms_at(run * apart), false);
        mesh.assign("scheduled", schedule, key, first_round + run);
    }
    return mesh.end();
}

TEST_CASE("repeated, early and overlapping tasks of a schedule are found", "[sim][schedules]") {
    CHECK(runs_with(1, 1s).empty());
    CHECK(runs_with(1, 0s) == Names{"due_times_run_once"});
    CHECK(runs_with(1, 1s, 65'537) == Names{"due_times_run_once"});  // a second life
    CHECK(runs_with(1, 2s) == Names{"schedules_keep_time"});
    CHECK(runs_with(0, 1s) == Names{"overlaps_are_skipped"});
}

Names three_starts(const char* skill, Duration apart) {
    Played<GateLoad> mesh(0s);
    mesh.on<node::GetAsk>([](const auto&) { return page_with(limited_skills_policy()); });
    for (int start = 0; start < 3; ++start) {
        mesh.run_to(1s + start * apart);
        mesh.assign(skill, Value::Map{{"customer", 0}}, std::to_string(start));
    }
    return mesh.end();
}

TEST_CASE("a skill that exceeds its limits, or starts no task, is found", "[sim][gates]") {
    CHECK(three_starts(capped_skill, 4s).empty());
    CHECK(three_starts(capped_skill, 0s) == Names{"max_running_holds"});
    CHECK(three_starts(short_rate_skill, 2500ms).empty());
    CHECK(three_starts(short_rate_skill, 2400ms) == Names{"skill_rates_hold"});
    CHECK(three_starts(long_rate_skill, 14s) == Names{"skill_rates_hold"});

    Played<GateLoad> mesh(1s);
    mesh.on<node::TaskOfferAsk>([](const auto&) { return TaskInfo{}; });
    CHECK(mesh.end() == Names{"held_tasks_start"});
}

TEST_CASE("a trip that is blamed, moved, repeated or left undone is found", "[sim][trips]") {
    Plan plan = Played<TripLoad>::plan();
    plan.buggify = false;
    plan.healed_at = 1s;
    plan.load.keep_worker = 1h;
    Played<TripLoad> mesh(5s, plan);
    TaskInfo shown;
    shown.id = "trip";
    shown.state = TaskState::done;
    shown.attempts.emplace_back().outcome = "done";
    mesh.on<node::WriteAsk>([](const auto&) { return Written{"1", 1}; });
    mesh.on<node::TaskOfferAsk>([&](const auto&) { return shown; });
    mesh.on<node::TaskShowAsk>([&](const auto&) { return shown; });
    mesh.run_to(10s);
    mesh.assign("trip", {}, "trip");
    Names expected;
    SECTION("done") {}
    SECTION("blamed") {
        shown.attempts[0].outcome = "crashed";
        expected = {"silence_is_no_crash"};
    }
    SECTION("moved") {
        shown.attempts[0].outcome = "lease_lost";
        expected = {"kept_runs_stay"};
    }
    SECTION("repeated") {
        mesh.assign("trip", {}, "trip", 2);
        expected = {"kept_runs_stay", "one_run_goes_on"};
    }
    SECTION("the first run is stopped") {
        mesh.assign("trip", {}, "trip", 2);
        shown.state = TaskState::running;
        shown.attempts[0].epoch = mesh.assign("trip", {}, "trip", 1, TaskStop::lost);
        mesh.run_to(11s);
        shown.state = TaskState::done;
        expected = {"kept_runs_stay", "oldest_runs_go_on"};
    }
    SECTION("undone") {
        shown.state = TaskState::dead;
        expected = {"trips_end"};
    }
    CHECK(mesh.end() == expected);
}

}  // namespace
}  // namespace starling::sim::service_clients_test
