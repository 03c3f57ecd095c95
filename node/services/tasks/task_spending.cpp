// The cost of one task without its subtasks, from what its replicas have stored.
#include "node/services/tasks/task_service.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace starling::node {
namespace {

Duration span_between(std::uint64_t from_ms, std::uint64_t to_ms) {
    constexpr std::uint64_t longest_ms = auction::spending_sum_max / 1'000'000;
    return std::chrono::milliseconds(std::min(to_ms - std::min(from_ms, to_ms), longest_ms));
}

// A run that goes on under a later epoch has several attempts. `end_ms` is the end of the task.
void add_run_times(TaskCost& cost, const auction::Shown& shown, std::uint64_t end_ms) {
    struct Run {
        std::string agent{};
        std::uint64_t started_ms = 0;
        std::uint64_t ended_ms = 0;
    };

    const auction::Attempts& attempts = shown.view->attempts;
    const std::uint32_t first_life = shown.record ? shown.record->first_life : 0;
    std::map<std::pair<std::uint32_t, std::uint32_t>, Run> runs;
    for (const auction::Attempt& attempt : attempts) {
        if (!attempt.executed || attempt.epoch.life() < first_life) continue;
        Run& run = runs[{attempt.epoch.life(), attempt.run}];
        if (run.agent.empty()) run.agent = attempt.worker.agent;
        if (run.started_ms == 0) run.started_ms = attempt.started_ms;
        const bool is_open = attempt.ended_ms == 0 && &attempt == &attempts.back();
        run.ended_ms = std::max(run.ended_ms, is_open ? end_ms : attempt.ended_ms);
    }
    for (const auto& [number, run] : runs) {
        const std::uint64_t started_ms = run.started_ms == 0 ? run.ended_ms : run.started_ms;
        cost.agents.push_back({run.agent, 1, span_between(started_ms, run.ended_ms)});
    }
    const bool may_lack_runs = attempts.size() >= limits::attempts_kept &&
                               attempts.front().epoch.life() >= first_life &&
                               !runs.contains({first_life, 1});
    if (may_lack_runs) cost.missing.push_back({cost.id, CostGap::old_runs});
}

void add_totals(TaskCost& cost, const auction::Spending& totals) {
    for (const auction::ModelSpending& line : totals.models) {
        cost.models.push_back({line.agent, line.model, line.requests, line.input_tokens,
                               line.output_tokens, line.cached_tokens,
                               span_between(0, line.took_ms)});
        cost.input_tokens = auction::bounded_sum(cost.input_tokens, line.input_tokens);
        cost.output_tokens = auction::bounded_sum(cost.output_tokens, line.output_tokens);
        if (line.input_tokens == 0 && line.output_tokens == 0)
            cost.missing.push_back({cost.id, CostGap::unrecorded});
    }
    for (const auction::LimitSpending& line : totals.limits)
        cost.limits.push_back({line.agent, line.limit, {line.settled}, {line.unsettled}});
    if (totals.is_cut) cost.missing.push_back({cost.id, CostGap::too_large});
}

}  // namespace

void TaskService::on(CallId call, const SpendingAsk& ask, const Turn& turn) {
    show(call, ask.task, Wanted::spending, turn);
}

void TaskService::tell_spending(const auction::Shown& shown, const Turn& turn) const {
    if (!shown.view) {
        return turn.out.answer(shown.call,
                               task_not_shown(shown.task.hex(), may_exist(shown), gossip_));
    }
    const auction::TaskView& view = *shown.view;
    std::uint64_t end_ms = auction::is_final(view.state) ? view.finished_ms : 0;
    if (end_ms == 0) end_ms = wall_ms(turn.now.wall);
    TaskSpending told{{view.id.hex(), view.state, span_between(view.offered_ms, end_ms), 1},
                      view.offered_ms};
    TaskCost& cost = told.own;
    const auto note = [&](CostGap gap) { cost.missing.push_back({cost.id, gap}); };
    // Every confirmed write is at a majority, so the other replicas could add nothing.
    if (!shown.by_majority) note(CostGap::unreachable);
    if (!view.key.empty() && shown.record && shown.record->key_scope().mesh == 0)
        note(CostGap::unrecorded);
    const bool has_totals = shown.head != nullptr && shown.record &&
                            shown.head->epoch.life() >= shown.record->first_life;
    if (has_totals) add_totals(cost, shown.head->spending);
    if (has_totals && shown.by_majority && shown.head->spending.subtasks > shown.subtasks.size())
        note(shown.subtasks.size() < limits::task_steps ? CostGap::forgotten : CostGap::too_large);
    add_run_times(cost, shown, end_ms);
    cost.tree = {{cost.id, "", view.skill, view.state, view.worker, cost.took, cost.input_tokens,
                  cost.output_tokens}};
    for (const TaskId& subtask : shown.subtasks)
        told.subtasks.insert(told.subtasks.end(), subtask.bytes.begin(), subtask.bytes.end());
    turn.out.answer(shown.call, Ok{std::move(told)});
}

}  // namespace starling::node
