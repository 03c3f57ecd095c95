#include "node/services/members/task_findings.hpp"

#include "base/characters.hpp"

#include <utility>

namespace starling::node {

std::vector<Finding> task_findings(const Examination& exam) {
    std::vector<Finding> found;
    const auto warn = [&](const char* name, std::string message, std::string advice) {
        found.push_back({{}, name, Severity::warning, {}, std::move(message), std::move(advice)});
    };
    const auto tasks = [](std::uint64_t count, const char* one, const char* several) {
        return std::to_string(count) + (count == 1 ? one : several);
    };
    for (const StrandedGroup& each : exam.stranded) {
        warn("tasks_stranded",
             "no attached build may continue " + tasks(each.tasks, " task", " tasks") +
                 " of the skill '" + printable(each.skill) + "'",
             "if the new code fits, run " + printable(each.command));
    }
    if (exam.diverged_tasks > 0) {
        warn("tasks_diverged",
             tasks(exam.diverged_tasks, " task waits", " tasks wait") + " as diverged",
             "see starling task ls --diverged; task show prints the starling task accept to run");
    }
    if (exam.stuck_tasks == 0) return found;
    warn(
        "tasks_stuck",
        tasks(exam.stuck_tasks, " task has", " tasks have") +
            " made no progress, or waited for a lock or a reservation, for longer than stuck_after",
        "list them with starling task ls --stuck, and the holders of locks with starling task "
        "locks; if tasks wait for each other, cancel one of them");
    return found;
}

}  // namespace starling::node
