#include "node/services/steps/closing_steps.hpp"

#include "auction/auctions.hpp"
#include "node/services/tasks/log_values.hpp"
#include "node/services/tasks/task_values.hpp"

#include <utility>

namespace starling::node {

ClosingSteps::ClosingSteps(const Cores& cores)
    : logs_(cores.auctions.workers().closing_logs()), blobs_(cores.blobs) {}

void ClosingSteps::keep(RunSteps run, const Turn& turn) {
    if (!logs_.state_of(run.award)) return;
    write_choices(run, turn);
    const TaskId task = run.award.task;
    runs_.insert_or_assign(task, std::move(run));
}

void ClosingSteps::write_choices(RunSteps& run, const Turn& turn) {
    auto entry = run.take_unwritten(wall_ms(turn.now.wall));
    auction::Spending spent = run.spent.take();
    if (entry || !spent.empty()) logs_.add(run.award, std::move(entry), std::move(spent));
}

RunSteps* ClosingSteps::run_of(const auction::Award& award) {
    const auto state = logs_.state_of(award);
    if (!state) return nullptr;
    forget_sealed();
    return &runs_.try_emplace(award.task, award, *state).first->second;
}

RunSteps* ClosingSteps::take_choices(const Award& named, const std::optional<RunChoices>& sent,
                                     const Turn& turn) {
    const auto award = award_of(named);
    RunSteps* closing = award ? run_of(*award) : nullptr;
    if (closing == nullptr) return nullptr;
    RunSteps& run = *closing;
    if (!sent) return &run;
    for (const TaskChoice& choice : sent->choices) {
        if (choice.number < run.history.next_choice()) continue;
        const bool is_plain = choice.how == ChoiceKind::began || choice.how == ChoiceKind::got;
        if (!is_plain || run.choose(choice)) break;  // I1
        if (run.is_batch_full()) write_choices(run, turn);
    }
    write_choices(run, turn);
    return &run;
}

void ClosingSteps::take(const StepRecordAsk& ask, const Turn& turn) {
    RunSteps* run = take_choices(ask.award, ask.choices, turn);
    if (run == nullptr) return;
    const auto step = run->claim(ask.step, TaskStepKind::step);
    if (!step || (*step)->result) return;
    auto value = stored_value(blobs_, ask.value, limits::value_bytes, turn);
    if (!value) return;
    auction::LogEntry entry{.name = ask.step,
                            .value = std::move(*value),
                            .recorded_ms = wall_ms(turn.now.wall),
                            .only_life = run->epoch.life(),  // I2
                            .took = ask.took};
    if (run->admit(entry)) return;
    (*step)->result = entry;
    logs_.add(run->award, std::move(entry));
}

void ClosingSteps::take(const UsageReportAsk& ask, const Turn& turn) {
    RunSteps* run = take_choices(ask.award, std::nullopt, turn);
    if (run == nullptr) return;
    run->spent.report(ask.usage);
    write_choices(*run, turn);
}

void ClosingSteps::forget_sealed() {
    std::erase_if(runs_, [&](const auto& each) { return !logs_.state_of(each.second.award); });
}

}  // namespace starling::node
