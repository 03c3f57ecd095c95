#include "cli/task_steps/texts.hpp"

#include "base/limits.hpp"
#include "cli/terminal.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <sstream>
#include <vector>

namespace starling::cli {
namespace {

std::string brief_task(const std::string& id) {
    return id.substr(0, brief_task_digits);
}

// "waits for an event about o-17 until 2027-03-28T01:00:00.000Z"
std::string awaited_text(const Value& wait) {
    const std::string kind = text_at(wait, "kind");
    const std::string subject = printable(text_at(wait, "subject"));
    const std::string task = brief_task(text_at(wait, "task"));
    const std::string until = text_at(wait, "until_at");
    if (kind == "sleep") return "sleeps until " + until;
    std::string what = "task " + task;
    if (kind == "event") what = subject.empty() ? "an event" : "an event about " + subject;
    if (kind == "human") what = "the answer to " + subject;
    if (kind == "lock" || kind == "vote") what = "the " + kind + ' ' + subject;
    if (kind == "order")
        return "waits for its turn in " + subject + (task.empty() ? "" : ", behind task " + task);
    if (kind == "reservation") what = "a share of the limit " + subject;
    if (kind == "subtask" || kind == "check") what = kind + ' ' + task;
    if (kind == "dependency") what = "predecessor " + task;
    return "waits for " + what + (until.empty() ? "" : " until " + until);
}

std::string predecessors_text(const Value& task) {
    std::string ids;
    for (const Value& each : list_at(task, "after")) {
        if (const auto* id = each.as<std::string>()) ids += ' ' + brief_task(*id);
    }
    const std::string when = text_at(at(task, "offer"), "when");
    const char* condition = when == "failed"  ? ", if one fails"
                            : when == "ended" ? ", however they end"
                                              : "";
    return ids.empty() ? "" : fmt::format("  after{}{}\n", ids, condition);
}

std::string step_outcome_text(const Value& step) {
    const std::string error = printable(text_at(step, "error"));
    const std::int64_t failures = number_at(step, "failures");
    const std::string failed = failures > 1 ? fmt::format("failed {} times", failures) : "failed";
    if (!error.empty()) return failed + ": " + shortened(error, 60);
    std::string value = shortened(printable(text_at(step, "summary")), 40);
    const std::int64_t bytes = number_at(step, "bytes");
    if (value.empty()) value = bytes > 1024 ? fmt::format("({} bytes)", bytes) : "-";
    return failures > 0 ? fmt::format("{} ({} before)", value, failed) : value;
}

std::string recorded_steps_table(const Value& task) {
    const auto& steps = list_at(task, "steps");
    if (steps.empty()) return "";
    std::vector<std::vector<std::string>> rows{{"STEP", "KIND", "RECORDED", "TOOK", "VALUE"}};
    std::int64_t earlier = number_at(task, "step_count");
    for (const Value& step : steps) {
        const std::chrono::milliseconds took(number_at(step, "took_ms"));
        // The name is not shortened, because --step and --from-step need it.
        rows.push_back({printable(text_at(step, "name")), text_at(step, "kind"),
                        text_at(step, "recorded_at"), took.count() > 0 ? duration_text(took) : "-",
                        step_outcome_text(step)});
        if (text_at(step, "error").empty() || number_at(step, "bytes") > 0) --earlier;
    }
    const bool is_cut = steps.size() >= limits::steps_shown && earlier > 0;
    return '\n' + table_text(rows) +
           (is_cut ? fmt::format("{} earlier steps are not shown\n", earlier) : "");
}

std::string last_failure_text(const Value& task) {
    const std::string step = printable(text_at(task, "failed_step"));
    std::string lines;
    for (const std::string& line : split(text_at(task, "traceback"), '\n')) {
        if (!line.empty()) lines += "  " + printable(line) + '\n';
    }
    if (step.empty() && lines.empty()) return "";
    return fmt::format("\nlast failure{}{}\n{}", step.empty() ? "" : " in the step " + step,
                       lines.empty() ? "" : ":", lines);
}

std::string subtasks_table(const Value& task) {
    constexpr std::size_t shown_max = 32;
    Value::List subtasks = list_at(task, "subtasks");
    if (subtasks.empty()) return "";
    std::stable_partition(subtasks.begin(), subtasks.end(),
                          [](const Value& each) { return text_at(each, "state") != "done"; });
    const bool has_more = subtasks.size() > shown_max;
    if (has_more) subtasks.resize(shown_max);
    std::vector<std::vector<std::string>> rows{{"SUBTASK", "SKILL", "STATE", "WHY"}};
    for (const Value& each : subtasks) {
        const std::string why = shortened(printable(text_at(each, "why")), 40);
        rows.push_back({brief_task(text_at(each, "id")), printable(text_at(each, "skill")),
                        text_at(each, "state"), why.empty() ? "-" : why});
    }
    const std::string all = "starling task ls --follows " + brief_task(text_at(task, "id"));
    return '\n' + table_text(rows) + (has_more ? "there are more: " + all + '\n' : "");
}

}  // namespace

std::string task_waits_text(const Value& task) {
    std::string text;
    if (!text_at(task, "parent").empty()) text += "  parent " + text_at(task, "parent") + '\n';
    text += predecessors_text(task);
    const Value& offer = at(task, "offer");
    if (const std::int64_t start = number_at(offer, "at_ms"); start > 0) {
        text += "  not before " + time_text(static_cast<std::uint64_t>(start)) + '\n';
    }
    const std::string check = printable(text_at(offer, "check"));
    if (!check.empty()) text += "  checked by " + check + '\n';
    if (const Value& owner = at(task, "owner"); !owner.is_null()) {
        text += "  build " + printable(text_at(owner, "build"));
        for (const char* part : {"agent", "revision"}) {
            const std::string value = printable(text_at(owner, part));
            if (!value.empty()) text += fmt::format(", {} {}", part, value);
        }
        text += flag_at(task, "repeatable") ? "; another agent may start it afresh\n" : "\n";
    }
    if (const Value& stop = at(task, "diverged"); !stop.is_null()) {
        const char* lead = "  stopped: ";
        std::istringstream reason(text_at(stop, "reason"));
        for (std::string line; std::getline(reason, line); lead = "      ")
            text += lead + printable(line) + '\n';
        std::istringstream commands(text_at(stop, "next"));
        for (std::string line; std::getline(commands, line);)
            text += "  next: " + printable(line) + '\n';
    }
    if (flag_at(task, "stuck")) text += "  stuck: no step, progress or lock within stuck_after\n";
    for (const Value& wait : list_at(task, "waits")) {
        const std::string kind = text_at(wait, "kind");
        const bool is_named = kind != "check" && kind != "offer";
        const std::string name = is_named ? printable(text_at(wait, "name")) : "";
        text += fmt::format("  {}{}\n", awaited_text(wait), name.empty() ? "" : " (" + name + ")");
    }
    return text;
}

std::string task_steps_text(const Value& task) {
    return recorded_steps_table(task) + subtasks_table(task) + last_failure_text(task);
}

std::string story_tasks_text(const Value& story) {
    std::string text;
    for (const Value& task : list_at(story, "tasks")) {
        text += fmt::format("\nThe steps of task {} ({}, {}):{}", brief_task(text_at(task, "id")),
                            printable(text_at(task, "skill")), text_at(task, "state"),
                            recorded_steps_table(task));
    }
    return text;
}

}  // namespace starling::cli
