#include "sim/checks/step_account.hpp"

#include "base/hash.hpp"
#include "base/value_codec.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

constexpr const char* saves_never_go_back = "saves_never_go_back";
constexpr const char* stale_writes_are_fenced = "stale_writes_are_fenced";
constexpr const char* events_are_taken_once = "events_are_taken_once";
constexpr const char* results_follow_steps = "results_follow_steps";

std::string step_round_text(const auction::Epoch& epoch) {
    return "round " + std::to_string(epoch.round);
}

}  // namespace

std::uint64_t step_digest(const Value& value) {
    return short_hash(value_bytes(value), 0);
}

void StepAccount::expect() {
    for (const char* each : {values_invariant, saves_never_go_back, stale_writes_are_fenced,
                             events_are_taken_once, results_follow_steps}) {
        findings_.expect(each);
    }
}

std::size_t StepAccount::add_save(std::size_t before) {
    saved_before_.push_back(before < saved_before_.size() ? before : 0);
    return saved_before_.size() - 1;
}

std::size_t StepAccount::add_result(const Log& log, StepDigests steps, bool needs_check) {
    made_.push_back({log, std::move(steps), !needs_check});
    return made_.size();
}

void StepAccount::on_accepted(std::size_t result) {
    if (result > 0 && result <= made_.size()) made_[result - 1].is_accepted = true;
}

void StepAccount::on_assigned(const Witness& by, const std::vector<TaskStep>& steps,
                              std::size_t saved) {
    if (saved >= saved_before_.size()) {
        return violated(saves_never_go_back, by, "no worker saved the value that it has");
    }
    Start start{by.epoch, {}, saved};
    for (const TaskStep& step : steps) start.steps.insert(step.name);
    Told& told = logs_[by.log];
    for (const auto& [name, step] : told.steps) check_has(by, start, name, step.epoch);
    for (const auto& [number, epoch] : told.saves) check_follows(by, start, number, epoch);
    told.starts.push_back(std::move(start));
    for (const TaskStep& step : steps) on_step(by, step);
    if (saved != 0) on_saved(by, saved);
}

void StepAccount::on_step(const Witness& by, const TaskStep& step) {
    // A subtask that failed is offered again in the task's next life.
    if (step.kind == TaskStepKind::subtask && step.details["state"] != Value("done")) return;
    Told& told = logs_[by.log];
    const std::uint64_t digest = step_digest(step.value);
    Confirmed& known = told.steps.try_emplace(step.name, Confirmed{digest, by.epoch}).first->second;
    findings_.looked(values_invariant);
    if (known.digest != digest) {
        violated(values_invariant, by,
                 "step " + step.name + " has another value in " + step_round_text(by.epoch) +
                     " than in " + step_round_text(known.epoch));
    }
    known.epoch = std::min(known.epoch, by.epoch);
    for (const Start& start : told.starts) check_has(by, start, step.name, by.epoch);
    if (step.kind != TaskStepKind::event || step.value.is_null()) return;
    findings_.looked(events_are_taken_once);
    const std::string& first = told.events.try_emplace(digest, step.name).first->second;
    if (first == step.name) return;
    violated(events_are_taken_once, by, first + " and " + step.name + " took the same event");
}

void StepAccount::on_saved(const Witness& by, std::size_t saved) {
    Told& told = logs_[by.log];
    auction::Epoch& lowest = told.saves.try_emplace(saved, by.epoch).first->second;
    lowest = std::min(lowest, by.epoch);
    for (const Start& start : told.starts) check_follows(by, start, saved, by.epoch);
}

void StepAccount::on_written(const Witness& by, const auction::Epoch& granted) {
    findings_.looked(stale_writes_are_fenced);
    if (granted <= by.epoch) return;
    violated(stale_writes_are_fenced, by,
             "a write of " + step_round_text(by.epoch) + " counted after a majority had granted " +
                 step_round_text(granted));
}

void StepAccount::on_result(const TaskId& task, std::size_t result, std::uint32_t host,
                            Duration now) {
    findings_.looked(results_follow_steps);
    const std::string flaw = flaw_of(task, result);
    if (!flaw.empty()) violated(results_follow_steps, {{task, 0}, {}, host, now}, flaw);
}

std::string StepAccount::flaw_of(const TaskId& task, std::size_t result) {
    if (result == 0 || result > made_.size() || made_[result - 1].log.first != task) {
        return "none of its runs made its result";
    }
    if (results_.try_emplace(task, result).first->second != result) return "it has two results";
    const Made& made = made_[result - 1];
    if (!made.is_accepted) return "its check did not accept its result";
    const auto& confirmed = logs_[made.log].steps;
    for (const auto& [name, digest] : made.steps) {
        const auto step = confirmed.find(name);
        if (step != confirmed.end() && step->second.digest == digest) continue;
        return "its result was made from an unconfirmed value of step " + name;
    }
    return {};
}

void StepAccount::check_has(const Witness& by, const Start& start, const std::string& name,
                            const auction::Epoch& confirmed) {
    if (start.epoch <= confirmed) return;
    findings_.looked(values_invariant);
    if (start.steps.contains(name)) return;
    violated(
        values_invariant, by,
        step_round_text(start.epoch) + " lacks step " + name + " of " + step_round_text(confirmed));
}

void StepAccount::check_follows(const Witness& by, const Start& start, std::size_t saved,
                                const auction::Epoch& confirmed) {
    if (start.epoch <= confirmed) return;
    findings_.looked(saves_never_go_back);
    std::size_t ancestor = start.saved;
    while (ancestor > saved) ancestor = saved_before_[ancestor];
    if (ancestor == saved) return;
    violated(saves_never_go_back, by,
             step_round_text(start.epoch) + " has save " + std::to_string(start.saved) +
                 ", which does not follow save " + std::to_string(saved) + " of " +
                 step_round_text(confirmed));
}

void StepAccount::violated(const char* invariant, const Witness& by, const std::string& what) {
    const std::string task = std::to_string(by.log.first.prefix());
    findings_.violated(invariant, {by.now, by.host, "task " + task + ": " + what});
}

}  // namespace starling::sim
