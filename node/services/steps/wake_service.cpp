#include "node/services/steps/wake_service.hpp"

#include "auction/auctions.hpp"
#include "base/rng.hpp"
#include "node/calls/listings.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/tasks/task_values.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration woken_within = std::chrono::seconds{8};
constexpr Duration first_wake_pause = std::chrono::milliseconds{10};
constexpr Duration last_wake_pause = std::chrono::milliseconds{500};

// A task that has not started, or that awaits its check, has no handler to run again.
bool is_suspended_by_handler(const TaskInfo& task) {
    return task.state == TaskState::waiting && task.executions > 0 && !task.waits.empty() &&
           task.waits.front().kind != TaskStepKind::check;
}

// Its coordinator has not yet stored a head, and may still lose it.
bool is_with_voters(const TaskInfo& task) {
    using auction::WaitReason;
    return task.state == TaskState::waiting && (task.why == name_of(WaitReason::settling) ||
                                                task.why == name_of(WaitReason::no_majority));
}

}  // namespace

void WakeService::on(CallId call, const TaskWakeAsk& ask, const Turn& turn) {
    if (ask.task.value_or(ask.skill).empty()) {
        return turn.out.answer(
            call, task_failure(ErrorCode::invalid, "invalid", "the task or skill to wake is empty",
                               "starling task ls --state waiting shows them"));
    }
    pages_[call] = {};
    const auto on_listed = [this, call](const Result<TaskPage>& listed, const Turn& later) {
        if (!pages_.contains(call)) return;
        // Every task that can be suspended is with a majority of the voters.
        const bool has_quorum = quorum_.registers().reachable() >= quorum_.registers().needed();
        if (listed && has_quorum) return begin(call, *listed, later);
        pages_.erase(call);
        later.out.answer(call, listed ? task_failure(ErrorCode::no_quorum, "no_quorum",
                                                     "waking a task needs a quorum",
                                                     "check starling members, and retry later")
                                      : Failed{listed.error()});
    };
    if (ask.task) {
        calls_.ask(TaskShowAsk{*ask.task}, [on_listed](const Result<TaskInfo>& task,
                                                       const Turn& later) {
            on_listed(
                task.map([](const TaskInfo& one) { return TaskPage{.tasks = {one}, .last = {}}; }),
                later);
        });
        return;
    }
    calls_.ask(TaskSearchAsk{{.after = ask.after, .state = TaskState::waiting, .skill = ask.skill}},
               on_listed);
}

void WakeService::begin(CallId call, const TaskPage& listed, const Turn& turn) {
    Page& page = pages_.at(call);
    page.woken = {.more = listed.more, .last = listed.last};
    page.until = turn.now.boot_time + woken_within;
    for (const TaskInfo& task : listed.tasks) {
        if (task.state != TaskState::waiting) continue;
        page.left[task_named(task.id)] = {};
        looks_.set({call, task_named(task.id)}, turn.now.boot_time);
    }
    if (page.left.empty()) turn.out.answer(call, Ok{pages_.extract(call).mapped().woken});
}

bool WakeService::advance(Page& page, Sleeper& sleeper, const TaskInfo& task, const Turn& turn) {
    const bool has_run = sleeper.runs && task.executions > *sleeper.runs;  // I2
    if (!has_run && is_suspended_by_handler(task)) {
        if (!sleeper.runs) sleeper.runs = task.executions;
        if (const auto award = award_of({task.id, task.epoch}))
            duties_.rouse(award->task, award->epoch, turn.out);
        return false;
    }
    if (!has_run && is_with_voters(task)) return false;  // I1
    if (sleeper.runs) page.woken.tasks.push_back(task.id);
    return true;
}

void WakeService::on_shown(CallId call, const TaskId& task, const Result<TaskInfo>& shown,
                           const Turn& turn) {
    const auto found = pages_.find(call);
    if (found == pages_.end()) return;
    Page& page = found->second;
    Sleeper& sleeper = page.left.at(task);
    const BootTime now = turn.now.boot_time;
    if (shown ? advance(page, sleeper, *shown, turn) : shown.error().code == ErrorCode::not_found) {
        page.left.erase(task);
        page.until = now + woken_within;
        if (!page.left.empty()) return;
        std::ranges::sort(page.woken.tasks);
        turn.out.answer(call, Ok{std::move(page.woken)});
    } else if (now < page.until) {
        looks_.set({call, task}, now + doubled(first_wake_pause, sleeper.looks++, last_wake_pause));
        return;
    } else {
        turn.out.answer(
            call, task_failure(ErrorCode::no_quorum, "no_quorum",
                               "the voters have not woken task " + task.hex(),
                               "check starling members, and that workers take the tasks that are "
                               "awake; then repeat the call",
                               Changed::unknown));
    }
    pages_.erase(found);
}

void WakeService::on_tick(const Turn& turn) {
    while (const auto due = looks_.take_due(turn.now.boot_time)) {
        if (!pages_.contains(due->first)) continue;
        calls_.ask(TaskPeekAsk{due->second},
                   [this, look = *due](const Result<TaskInfo>& shown, const Turn& later) {
                       on_shown(look.first, look.second, shown, later);
                   });
    }
}

STARLING_REGISTER_SERVICE(WakeService)

}  // namespace starling::node
