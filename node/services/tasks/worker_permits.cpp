// The handlers of limited or paused skills: a slot is taken at once, and the handler starts when
// its permit is granted (node/services/gates/permits.hpp).
#include "node/calls/pauses.hpp"
#include "node/services/tasks/task_values.hpp"
#include "node/services/tasks/worker_service.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

// By then the coordinator knows of the pause too, and holds the task itself.
constexpr Duration held_task_returns_after = std::chrono::seconds{1};

}  // namespace

void WorkerService::admit(const Arrival& arrival, bool behind, const Turn& turn) {
    const auction::Assignment& assignment = arrival.assignment;
    const auction::Record& task = assignment.record;
    const std::string& skill = task.spec.skill;
    if (!is_gated(skill)) return tell_assignment(arrival, behind, turn);
    if (!slots_.server_of(assignment.worker)) return;
    const auction::Award award{task.id, assignment.epoch};
    slots_.occupy(assignment.worker, award, skill, std::nullopt, {});
    if (permits_.is_paused(skill)) return turn_back(award, "the skill is paused", turn);
    const SkillLimits& rules = *rules_.policy().limits_of(skill);
    const PermitId permit = permits_.start({skill, task.id, rules.lane_of(task.spec.payload)},
                                           rules.max_running > 0, turn.now.boot_time);
    permitted_[permit] = {assignment.worker, award, arrival, behind};
}

bool WorkerService::is_gated(const std::string& skill) const {
    return permits_.is_paused(skill) || rules_.policy().limits_of(skill) != nullptr;
}

void WorkerService::turn_back(const auction::Award& award, std::string reason, const Turn& turn) {
    workers_.fail(award, {std::move(reason), true, held_task_returns_after}, slots_.release(award),
                  turn.now, turn.out);
}

bool WorkerService::withdraws_unstarted(const auction::Stopped& stopped, const Turn& turn) {
    const auction::Award award{stopped.task, stopped.epoch};
    const auto is_unstarted = [&](const auto& each) {
        return each.second.award == award && each.second.unstarted;
    };
    const auto is_early = [&](const Arrival& each) {
        return each.assignment.worker == stopped.worker &&
               is_gated(each.assignment.record.spec.skill);
    };
    if (assignments_.take(is_early).empty() && std::ranges::none_of(permitted_, is_unstarted)) {
        return false;
    }
    turn_back(award, "it was stopped before it started", turn);
    return true;
}

void WorkerService::follow_permits(const Turn& turn) {
    release_permits();
    for (const Permits::RunNews& news : permits_.take_run_news(turn.now.boot_time)) {
        Permitted& run = permitted_.at(news.id);
        const std::optional<Arrival> arrival = std::exchange(run.unstarted, std::nullopt);
        if (!arrival) {
            workers_.revoke(run.award, turn.now, turn.out);
        } else if (!news.may_start) {
            turn_back(run.award, "it got no permit in time", turn);
        } else if (permits_.is_paused(arrival->assignment.record.spec.skill)) {
            turn_back(run.award, "the skill is paused", turn);
        } else {
            tell_assignment(*arrival, run.behind, turn);
        }
    }
    tell_stopped(turn);
    release_permits();
    std::erase_if(rejoining_, [&](const auto& each) {
        const bool counts = slots_.server_of(each.second).has_value();
        if (counts && permits_.is_rejoining(each.second.task)) return false;
        turn.out.answer(each.first, Ok{TaskReport{counts}});
        return true;
    });
}

void WorkerService::on(CallId call, const PermitYieldAsk& ask, const Turn& turn) {
    const auto award = award_of(ask.award);
    if (!award) return turn.out.answer(call, Failed{award.error()});
    if (!slots_.server_of(*award)) return turn.out.answer(call, Ok{TaskReport{false}});
    if (ask.slot) {
        if (ask.yields) slots_.yield(*award, turn);
        return turn.out.answer(call, Ok{TaskReport{ask.yields || slots_.reclaim(*award)}});
    }
    permits_.set_yielding(award->task, ask.yields);
    if (ask.yields || !permits_.is_rejoining(award->task)) {
        return turn.out.answer(call, Ok{TaskReport{true}});
    }
    rejoining_[call] = *award;
}

// A permit ends when its slot is free, whichever way the handler has ended.
void WorkerService::release_permits() {
    std::erase_if(permitted_, [&](const auto& each) {
        if (slots_.runs(each.second.slot, each.second.award)) return false;
        permits_.release(each.first);
        return true;
    });
}

// The attempt ends after the pause is stored, so that its slot starts no other task meanwhile.
void WorkerService::on(CallId call, const TaskFailAndPauseAsk& ask, const Turn& turn) {
    const auto award = award_of(ask.award);
    if (!award) return turn.out.answer(call, Failed{award.error()});
    const Duration length =
        std::clamp(ask.duration, Duration{0}, Duration{limits::task_duration_max});
    const std::string reason = auction::cut_text(ask.reason);
    const std::string* skill = slots_.skill_of(*award);
    if (skill == nullptr || length == Duration{0}) {
        return end_attempt(call, ask.award, {reason, true, length}, turn);
    }
    count_run(*award, true, turn.now.boot_time);
    const auto then = [this, call, text = ask.award, held = *award, reason, length](
                          const Result<SkillPause>& paused, const Turn& at) {
        if (paused) {
            const Duration rest = std::min(length, held_task_returns_after);
            return end_attempt(call, text, {reason, true, rest}, at);
        }
        record_failure(held, reason, at);
        workers_.fail(held, {reason, true, length}, slots_.release(held), at.now, at.out);
        Error error = paused.error();
        error.message =
            "the task is retried later, but its skill may not be paused: " + error.message;
        error.changed = Changed::yes;
        at.out.answer(call, Failed{std::move(error)});
    };
    const std::string agent = auction::cut_text(slots_.attempt_of(*award)->agent);
    calls_.ask(SkillPauseAsk{*skill, {length, reason, agent}, true}, then);
}

}  // namespace starling::node
