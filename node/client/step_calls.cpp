// The requests for the steps and waits of tasks, and the names of their enumerations.
#include "node/calls/steps.hpp"
#include "node/client/questions.hpp"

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

namespace calls {

Request<TaskReport> record_step(const Award& award, const std::string& name, const Value& value) {
    return detail::request_of(node::StepRecordAsk{award, name, value});
}

Request<TaskReport> save_task(const Award& award, const Value& value) {
    return detail::request_of(node::TaskSaveAsk{award, value});
}

Request<WaitReport> open_wait(const Award& award, const TaskWait& wait) {
    return detail::request_of(node::WaitOpenAsk{award, wait});
}

Request<WaitReport> await_waits(const Award& award, const std::vector<std::string>& names,
                                const AwaitOptions& options) {
    return detail::request_of(node::WaitsAwaitAsk{award, names, options});
}

Request<TaskReport> suspend_task(const Award& award, const std::vector<std::string>& names) {
    return detail::request_of(node::TaskSuspendAsk{award, names});
}

Request<TaskReport> suspend_until(const Award& award, const TaskWait& wait) {
    return detail::request_of(node::TaskSuspendAsk{award, {}, wait});
}

Request<RequeuedTasks> requeue_with_dependents(const std::string& id) {
    return detail::request_of(node::GraphRequeueAsk{id});
}

}  // namespace calls
}  // namespace starling
