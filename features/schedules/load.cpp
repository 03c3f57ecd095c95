#include "features/schedules/load.hpp"

#include "node/kit/schedule_times.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>
#include <iterator>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* due_times_run_once = "due_times_run_once";
constexpr const char* due_times_are_counted = "due_times_are_counted";
constexpr const char* counted_runs_start = "counted_runs_start";
constexpr const char* schedules_keep_time = "schedules_keep_time";
constexpr const char* overlaps_are_skipped = "overlaps_are_skipped";

constexpr std::uint64_t schedule_stream = 0x73636800ULL << 32U;
constexpr Duration schedule_early_max = 1100ms;  // with the skew that all clocks have
constexpr Duration schedule_late_max = 10s;

// The time of the run at which a correct wall clock shows this.
Duration run_time_of(std::uint64_t time_ms) {
    return std::chrono::milliseconds{time_ms} - plan_epoch;
}

}  // namespace

ScheduleLoad::ScheduleLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, schedule_stream),
                 Rng(setup.seed, schedule_stream - 1), {"scheduled"}),
      resumed_within_(resumed_within(plan)) {
    if (setup.rate == 0) return;
    expect({due_times_run_once, due_times_are_counted, counted_runs_start, schedules_keep_time,
            overlaps_are_skipped});
    clock_error_ = wall_clock_error(plan, fewest_voters(plan) / 2 + 1) + schedule_early_max;
    for (std::size_t number = 0; number < schedules_.size(); ++number) {
        schedules_.at(number).spec = {
            .name = number == 0 ? "skip" : "allow",
            .skill = "scheduled",
            .payload = number,
            .every = std::chrono::seconds{1 + rng_.below(4)},
            .overlap = number == 0 ? ScheduleOverlap::skip : ScheduleOverlap::allow,
            .attempts = 16};
    }
}

void ScheduleLoad::add_task(std::uint64_t number) {
    Schedule& schedule = schedules_.at(number % schedules_.size());
    const std::uint32_t host = any_host();
    const auto then = [this, host, &schedule, before = schedule.latest,
                       asked = now_](const Result<ScheduleInfo>& info) {
        ++(info ? counts_.answered : counts_.failed);
        if (!info) return;
        check_counts(host, schedule, *info, before);
        if (asked < setup_.healed_at + setup_.handled_within) return;
        const Duration late = asked - run_time_of(info->next_ms);
        check(schedules_keep_time, late <= setup_.handled_within + clock_error_, host,
              schedule.spec.name + " is " + std::to_string(count_ms(late)) + " ms late");
    };
    if (schedule.latest && rng_.chance(1, 2))
        return ask(host, node::ScheduleFindAsk{schedule.spec.name}, then);
    ask(host, node::ScheduleSetAsk{schedule.spec}, then);
}

void ScheduleLoad::check_counts(std::uint32_t host, Schedule& schedule, const ScheduleInfo& info,
                                const std::optional<ScheduleInfo>& before) {
    schedule.latest = info;
    if (std::max(now_, setup_.healed_at) + resumed_within_ <= setup_.survey_at)
        schedule.settled = info;
    const auto every_ms = static_cast<std::uint64_t>(count_ms(schedule.spec.every));
    schedule.origins.insert(info.next_ms / every_ms - info.runs - info.skipped - info.missed);
    // The task of one due time may be on its way, and is not counted yet.
    check(due_times_are_counted, *schedule.origins.rbegin() - *schedule.origins.begin() <= 1, host,
          schedule.spec.name + " has counts that do not match its next time");
    if (!before || now_ + clock_error_ > run_time_of(before->next_ms) + schedule_late_max) return;
    check(due_times_are_counted, info.missed == before->missed, host,
          schedule.spec.name + " missed a time without an outage: " + info.error);
}

void ScheduleLoad::on_news(std::uint32_t host, const node::AssignmentNews& news) {
    if (news.stop != TaskStop::none) return;
    const Assignment& task = news.assignment;
    Schedule& schedule = schedules_.at(number_in(task.payload));
    const std::uint64_t due_ms = node::due_time_in_key(task.key);
    schedule.started.try_emplace(due_ms);
    check(due_times_run_once, epoch_in(task.award).life() == 0, host, task.key + " restarts");
    check(schedules_keep_time, run_time_of(due_ms) <= now_ + clock_error_, host,
          task.key + " starts early");
    const Duration longest = rng_.chance(1, 4) ? 2 * schedule.spec.every : 20ms;
    after(rng_.between(0s, longest), [this, host, &schedule, task] {
        if (!rng_.chance(1, 3)) return finish(host, schedule, task);
        ask(host, node::TaskFailAsk{task.award, "it cannot be done", false}, [](const auto&) {});
    });
}

void ScheduleLoad::finish(std::uint32_t host, Schedule& schedule, const Assignment& task) {
    const std::uint64_t due_ms = node::due_time_in_key(task.key);
    const bool is_latest = schedule.started.rbegin()->first == due_ms;
    ask(host, node::TaskFinishAsk{task.award, task.award.epoch},
        [this, host, &schedule, task, due_ms, is_latest](const Result<TaskReport>& report) {
            if (!report || !report->counts) return;
            std::set<std::string>& accepted = schedule.started[due_ms];
            accepted.insert(task.award.epoch);
            check(due_times_run_once, accepted.size() == 1, host, task.key + " has two results");
            if (schedule.spec.overlap == ScheduleOverlap::skip)
                check(overlaps_are_skipped, is_latest, host, task.key + " ran beside a later task");
        });
}

void ScheduleLoad::conclude(Duration now) {
    now_ = now;
    for (const Schedule& schedule : schedules_) {
        const ScheduleInfo& info = schedule.settled;
        if (info.runs == 0) continue;
        const auto started = static_cast<std::uint64_t>(
            std::distance(schedule.started.begin(), schedule.started.upper_bound(info.last_ms)));
        check(counted_runs_start, started >= info.runs, 0,
              schedule.spec.name + " started " + std::to_string(started) + " of " +
                  std::to_string(info.runs) + " tasks");
    }
}

}  // namespace starling::sim
