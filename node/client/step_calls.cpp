// The requests for the steps and waits of tasks, and the names of their enumerations.
#include "node/calls/builds.hpp"
#include "node/calls/costs.hpp"
#include "node/calls/steps.hpp"
#include "node/client/questions.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling {

std::string_view name_of(TaskStepKind kind) {
    constexpr auto names = std::to_array<std::string_view>(
        {"step", "sleep", "event", "human", "subtask", "dependency", "check", "offer"});
    return names.at(static_cast<std::size_t>(kind));
}

std::string_view name_of(TaskWhen when) {
    constexpr auto names = std::to_array<std::string_view>({"done", "failed", "ended"});
    return names.at(static_cast<std::size_t>(when));
}

std::optional<TaskWhen> task_when(std::string_view name) {
    for (const TaskWhen when : {TaskWhen::done, TaskWhen::failed, TaskWhen::ended}) {
        if (name_of(when) == name) return when;
    }
    return std::nullopt;
}

std::string_view name_of(ChoiceKind how) {
    constexpr auto names =
        std::to_array<std::string_view>({"began", "got", "failed", "gave_up", "struck", "rejected",
                                         "released", "settled", "reserved"});
    return names.at(static_cast<std::size_t>(how));
}

std::string_view name_of(CostGap gap) {
    constexpr auto names = std::to_array<std::string_view>(
        {"forgotten", "unreachable", "unrecorded", "old_runs", "too_large"});
    return names.at(static_cast<std::size_t>(gap));
}

StepKey step_key(const std::string& task, const TaskReplay& replay, const std::string& name) {
    const auto listed = std::ranges::find(replay.keys, name, &StepKey::name);
    if (listed != replay.keys.end()) return *listed;
    return {name, task + '/' + name + replay.key_suffix};
}

TaskWait TaskWait::sleep(std::string name, std::chrono::nanoseconds duration) {
    return {.name = std::move(name), .kind = TaskStepKind::sleep, .duration = duration};
}

TaskWait TaskWait::event(std::string name, std::vector<std::string> types, std::string subject,
                         std::optional<std::chrono::nanoseconds> timeout) {
    return {std::move(name), TaskStepKind::event, timeout, std::move(types), std::move(subject)};
}

TaskWait TaskWait::human(std::string name, QuestionRequest question) {
    return {.name = std::move(name), .kind = TaskStepKind::human, .question = std::move(question)};
}

TaskWait TaskWait::subtask(std::string name, TaskOffer task) {
    return {.name = std::move(name), .kind = TaskStepKind::subtask, .task = std::move(task)};
}

TaskWait TaskWait::lock(std::string name, std::string key) {
    return {.name = std::move(name), .kind = TaskStepKind::owned, .key = std::move(key)};
}

TaskWait TaskWait::reserve(std::string name, std::string limit, LimitAmount amount,
                           std::optional<std::chrono::nanoseconds> timeout) {
    return {.name = std::move(name),
            .kind = TaskStepKind::owned,
            .duration = timeout,
            .reservation = TaskReservation{std::move(limit), amount}};
}

TaskWait TaskWait::vote(std::string name, Motion motion) {
    return {.name = std::move(name), .kind = TaskStepKind::owned, .motion = std::move(motion)};
}

std::optional<Decision> decision_of(const TaskStep& step) {
    const auto* bytes = step.value.as<Value::Bytes>();
    if (step.kind != TaskStepKind::owned || bytes == nullptr) return std::nullopt;
    Decoder decoder;
    Reader in = decoder.parse(*bytes);
    Decision decision;
    read_struct(in, decision);
    return in.ok() ? std::optional(std::move(decision)) : std::nullopt;
}

namespace calls {

Request<TaskLockPage> task_locks(const std::string& prefix, const std::string& after) {
    return detail::request_of(node::TaskLocksAsk{prefix, after});
}

Request<BeginReport> begin_calls(const Award& award, const NewCalls& begun,
                                 const RunChoices& choices) {
    return detail::request_of(node::CallsBeginAsk{award, begun.steps, begun.waits, choices});
}

Request<TaskReport> finish_run(const Award& award, const Value& result,
                               const std::optional<RunChoices>& choices) {
    return detail::request_of(node::TaskFinishAsk{award, result, choices});
}

Request<TaskReport> fail_run(const Award& award, const RunFailure& failure,
                             const std::optional<RunChoices>& choices) {
    // The node refuses a `retry_for` without `retry_after`, which is how it also refuses a pause.
    if (failure.pause && failure.retry_for == Duration{0}) {
        return detail::request_of(node::TaskFailAndPauseAsk{
            award, failure.reason, failure.retry_after.value_or(Duration{0}), choices,
            failure.trace});
    }
    return detail::request_of(node::TaskFailAsk{award, failure.reason, failure.retry,
                                                failure.pause ? std::nullopt : failure.retry_after,
                                                choices, failure.trace, failure.retry_for});
}

Request<TaskReport> decline_run(const Award& award, const std::string& reason,
                                const std::optional<RunChoices>& choices, const std::string& tag) {
    return detail::request_of(node::TaskDeclineAsk{award, reason, choices, false, tag});
}

Request<TaskReport> decline_for_good(const Award& award, const std::string& reason,
                                     const std::optional<RunChoices>& choices,
                                     const std::string& tag) {
    return detail::request_of(node::TaskDeclineAsk{award, reason, choices, true, tag});
}

Request<TaskStep> task_step(const std::string& id, const std::string& name) {
    return detail::request_of(node::TaskStepAsk{id, name});
}

Request<TaskInfo> requeue_from_step(const std::string& id, const std::string& name) {
    return detail::request_of(node::DeadLetterRequeueAsk{id, name});
}

Request<Assignment> task_replay(const std::string& id) {
    return detail::request_of(node::TaskReplayAsk{id});
}

Request<AcceptedTasks> accept_tasks(const Acceptance& acceptance) {
    return detail::request_of(node::TasksAcceptAsk{acceptance});
}

Request<StrandedTasks> stranded_tasks(const std::string& skill, const WorkerCode& worker) {
    return detail::request_of(node::StrandedTasksAsk{skill, worker});
}

Request<AdmitReport> admit_calls(const Award& award, const HeldCalls& held) {
    return detail::request_of(node::CallsAdmitAsk{award, held});
}

Request<WokenTasks> wake_task(const std::string& id) {
    return detail::request_of(node::TaskWakeAsk{id});
}

Request<WokenTasks> wake_skill(const std::string& skill, const std::string& after) {
    return detail::request_of(node::TaskWakeAsk{.skill = skill, .after = after});
}

Request<TaskReport> report_usage(const Award& award, const ModelUsage& usage) {
    return detail::request_of(node::UsageReportAsk{award, usage});
}

Request<TaskCost> task_cost(const std::string& id) {
    return detail::request_of(node::TaskCostAsk{id});
}

Request<TaskReport> record_step(const Award& award, const std::string& name, const Value& value,
                                const std::optional<RunChoices>& choices,
                                std::chrono::nanoseconds took) {
    return detail::request_of(node::StepRecordAsk{award, name, value, choices, took});
}

Request<TaskReport> record_repeatable_step(const Award& award, const std::string& name,
                                           const Value& value,
                                           const std::optional<RunChoices>& choices,
                                           std::chrono::nanoseconds took) {
    return detail::request_of(node::StepRecordAsk{award, name, value, choices, took, true});
}

Request<TaskReport> save_task(const Award& award, const Value& value,
                              const std::optional<RunChoices>& choices) {
    return detail::request_of(node::TaskSaveAsk{award, value, choices});
}

Request<Unit> check_limit(const Award& award, const std::string& limit) {
    return detail::request_of(node::TaskChargeAsk{award, {limit}, true}, detail::unit);
}

Request<Unit> charge_limit(const Award& award, const TaskCharge& charge) {
    return detail::request_of(node::TaskChargeAsk{award, charge}, detail::unit);
}

Request<Unit> settle_stopped(const Award& award, const StoppedSettlement& settlement) {
    return detail::request_of(node::StoppedSettleAsk{award, settlement}, detail::unit);
}

Request<WaitReport> open_wait(const Award& award, const TaskWait& wait,
                              const std::optional<RunChoices>& choices) {
    return detail::request_of(node::WaitOpenAsk{award, wait, choices});
}

Request<WaitReport> await_waits(const Award& award, const std::vector<std::string>& names,
                                const AwaitOptions& options,
                                const std::optional<RunChoices>& choices) {
    return detail::request_of(node::WaitsAwaitAsk{award, names, options, choices});
}

Request<TaskReport> suspend_task(const Award& award, const std::vector<std::string>& names,
                                 const std::optional<RunChoices>& choices) {
    return detail::request_of(node::TaskSuspendAsk{award, names, {}, choices});
}

Request<TaskReport> suspend_until(const Award& award, const TaskWait& wait,
                                  const std::optional<RunChoices>& choices) {
    return detail::request_of(node::TaskSuspendAsk{award, {}, wait, choices});
}

Request<RequeuedTasks> requeue_with_dependents(const std::string& id,
                                               const std::string& from_step) {
    return detail::request_of(node::GraphRequeueAsk{id, from_step});
}

}  // namespace calls
}  // namespace starling
