#include <starling/task_state.hpp>

#include <algorithm>
#include <array>

namespace starling {
namespace {

constexpr std::array states{TaskState::waiting,  TaskState::open, TaskState::awarded,
                            TaskState::running,  TaskState::done, TaskState::dead,
                            TaskState::cancelled};

constexpr std::array<std::string_view, 10> task_cause_names{
    "none",  "attempts", "failed", "deadline", "dependency",
    "check", "rejected", "lost",   "poison",   "deadlock"};

}  // namespace

TaskCause task_cause(std::string_view why) {
    const std::size_t end = why.find(": ");
    const auto* name = std::ranges::find(task_cause_names, why.substr(0, end));
    if (end == std::string_view::npos || name == task_cause_names.end()) return TaskCause::none;
    return static_cast<TaskCause>(name - task_cause_names.begin());
}

std::string_view name_of(TaskCause cause) {
    return task_cause_names.at(static_cast<std::size_t>(cause));
}

std::string_view name_of(TaskState state) {
    switch (state) {
        case TaskState::waiting:
            return "waiting";
        case TaskState::open:
            return "open";
        case TaskState::awarded:
            return "awarded";
        case TaskState::running:
            return "running";
        case TaskState::done:
            return "done";
        case TaskState::dead:
            return "dead";
        case TaskState::cancelled:
            return "cancelled";
    }
    return "open";
}

std::string_view name_of(TaskStop stop) {
    switch (stop) {
        case TaskStop::none:
            return "none";
        case TaskStop::cancelled:
            return "cancelled";
        case TaskStop::lost:
            return "lost";
        case TaskStop::run_limit:
            return "run_limit";
        case TaskStop::leaving:
            return "leaving";
    }
    return "none";
}

std::optional<TaskState> task_state(std::string_view name) {
    const auto* found =
        std::ranges::find_if(states, [&](TaskState each) { return name_of(each) == name; });
    if (found == states.end()) return std::nullopt;
    return *found;
}

}  // namespace starling
