#include "node/services/builds/acceptance_rules.hpp"

#include "auction/steps/call_pattern.hpp"
#include "base/characters.hpp"
#include "base/field_error.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace starling::node {
namespace {

using auction::AcceptanceEntry;
using auction::Acceptances;

constexpr std::size_t accepted_names_max = 256;
constexpr std::size_t acceptances_bytes_max = 60 * 1024;
constexpr std::size_t acceptances_kept_whole = 16;  // a rollback to one of these needs no other

std::optional<Error> fault_in_names(const std::string& field,
                                    const std::vector<std::string>& names) {
    const auto is_valid = [](const std::string& name) {
        return !name.empty() && name.size() <= limits::name_bytes;
    };
    if (names.size() <= accepted_names_max && std::ranges::all_of(names, is_valid))
        return std::nullopt;
    return field_error("invalid", field, field + " has too many names, or an empty or long one",
                       "give at most 256 names of 1 to 256 bytes; * stands for any text");
}

tl::unexpected<Error> build_not_found(std::string message, std::string hint) {
    return failure(ErrorCode::not_found, "build_not_found", std::move(message), std::move(hint));
}

// The newest build of each agent name, the newest first.
std::vector<WorkerCode> newest_builds(const SkillBuilds& builds) {
    std::vector<WorkerCode> newest;
    for (const AttachedBuild& each : builds.attached) {
        if (each.since_ms != 0 &&
            std::ranges::count(newest, each.code.agent, &WorkerCode::agent) == 0)
            newest.push_back(each.code);
    }
    return newest;
}

std::set<WorkerCode> known_builds(const SkillBuilds& builds) {
    std::set<WorkerCode> known;
    for (const auto& [owner, tasks] : builds.owners) known.insert(owner);
    for (const AttachedBuild& each : builds.attached) known.insert(each.code);
    return known;
}

Result<std::vector<WorkerCode>> named_targets(const WorkerCode& to, const SkillBuilds& builds) {
    std::vector<WorkerCode> targets;
    for (const AttachedBuild& each : builds.attached) {
        const bool fits = each.code.build == to.build &&
                          (to.agent.empty() || each.code.agent == to.agent) &&
                          (to.revision.empty() || each.code.revision == to.revision);
        if (fits && std::ranges::count(targets, each.code.agent, &WorkerCode::agent) == 0)
            targets.push_back(each.code);
    }
    if (!targets.empty()) return targets;
    if (!to.agent.empty()) return std::vector{to};
    return build_not_found("no attached worker of the skill has the build " + printable(to.build),
                           "starling agents --json lists the builds; to accept one before it "
                           "starts, also give its agent name with --agent");
}

// I1
Result<std::vector<WorkerCode>> targets_of(const Acceptance& acceptance,
                                           const SkillBuilds& builds) {
    if (!acceptance.to.build.empty()) return named_targets(acceptance.to, builds);
    const std::vector<WorkerCode> newest = newest_builds(builds);
    const bool is_one_task = !acceptance.task.empty();
    std::set<std::string> agents;
    if (!acceptance.to.agent.empty()) {
        agents = {acceptance.to.agent};
    } else if (is_one_task) {
        const WorkerCode& owner = builds.owners.begin()->first;
        agents = {owner.build.empty() && !newest.empty() ? newest.front().agent : owner.agent};
    } else {
        for (const WorkerCode& code : known_builds(builds)) {
            if (std::ranges::count(acceptance.from, code.build) > 0) agents.insert(code.agent);
        }
    }
    std::vector<WorkerCode> targets = newest;
    if (!agents.empty() || (!acceptance.from.empty() && newest.size() > 1))
        std::erase_if(targets,
                      [&](const WorkerCode& code) { return !agents.contains(code.agent); });
    if (!targets.empty()) return targets;
    const std::string skill = '\'' + printable(acceptance.skill) + '\'';
    if (newest.empty()) {
        return build_not_found("no attached worker of the skill " + skill + " has a build",
                               "start the new workers first, or give --to BUILD and --agent NAME");
    }
    return build_not_found(
        "no attached worker of the skill " + skill + " has the agent name of the tasks' owner",
        "start one, or pass the tasks to the agent '" + printable(newest.front().agent) +
            "' with --to " + shell_word(printable(newest.front().build)));
}

bool is_same_acceptance(const AcceptanceEntry& one, const AcceptanceEntry& other) {
    return one.task == other.task && one.to == other.to && one.afresh == other.afresh &&
           is_same_field(one.differences, other.differences);
}

// I2
void prune_entries(Acceptances& record, const AcceptanceEntry& next, const SpentEntries& spent) {
    std::vector<AcceptanceEntry>& entries = record.entries;
    std::erase_if(entries, [&](const auto& each) { return spent.numbers.contains(each.number); });
    if (!next.task.is_zero()) return;
    // A build that has served after a drop may have reached the record again, without a trace. So
    // no further build inherits that drop.
    for (AcceptanceEntry& each : entries) {
        const auto has_served = [&](const std::string& build) {
            const auto active = spent.active_ms.find(build);
            return active != spent.active_ms.end() && active->second > each.at_ms;
        };
        if (each.to.agent == next.to.agent && each.to.build != next.to.build &&
            std::ranges::any_of(each.from, has_served))
            each.differences.drop.clear();
    }
    std::size_t newer = 0;
    for (auto each = entries.rbegin(); each != entries.rend(); ++each) {
        const bool is_old = each->task.is_zero() && ++newer > acceptances_kept_whole;
        const bool is_replaced = is_old && is_same_field(each->differences, {});
        std::erase_if(each->from, [&](const std::string& build) {
            const bool is_gone = is_old && each->number <= spent.before && spent.except_builds &&
                                 !spent.except_builds->contains(build);
            return is_gone || build == next.to.build ||
                   (is_replaced && std::ranges::count(next.from, build) > 0);
        });
        if (is_old && each->from.empty()) each->number = 0;
    }
    std::erase_if(entries, [](const AcceptanceEntry& each) { return each.number == 0; });
}

std::string stranded_command(const std::string& skill, const WorkerCode& owner,
                             std::vector<WorkerCode> targets) {
    const std::string command = "starling task accept --skill " + shell_word(skill);
    if (targets.empty() || std::ranges::count(targets, owner.agent, &WorkerCode::agent) > 0)
        return command;
    return command + " --from " + shell_word(owner.build) + " --to " +
           shell_word(targets.front().build);
}

}  // namespace

std::optional<Error> fault_in_acceptance(const Acceptance& acceptance) {
    if (acceptance.task.empty() == acceptance.skill.empty()) {
        return Error{ErrorCode::invalid, "invalid", "an acceptance names either a task or a skill",
                     "starling task ls --diverged shows the tasks that wait for one", Changed::no};
    }
    const Differences& differences = acceptance.differences;
    if (acceptance.afresh && (acceptance.task.empty() || !acceptance.from.empty() ||
                              !is_same_field(differences, {}) || !acceptance.to.revision.empty())) {
        return field_error("invalid", "afresh",
                           "afresh needs one task, and excludes differences, from and revision",
                           "run starling task accept ID --afresh for each task");
    }
    std::vector<std::string> old_names;
    std::vector<std::string> new_names;
    for (const CallRename& each : differences.rename) {
        old_names.push_back(each.from);
        new_names.push_back(each.to);
        if (auction::CallPattern(each.from).stars() == auction::CallPattern(each.to).stars())
            continue;
        return field_error("invalid", "rename",
                           "the names in the rename of '" + printable(shortened(each.from, 60)) +
                               "' have different numbers of stars",
                           "repeat each star, as in '*=refund.*'");
    }
    const std::vector<std::pair<std::string, const std::vector<std::string>*>> lists{
        {"add", &differences.add}, {"drop", &differences.drop}, {"reuse", &differences.reuse},
        {"rename", &old_names},    {"rename", &new_names},      {"from", &acceptance.from}};
    for (const auto& [field, names] : lists) {
        if (auto fault = fault_in_names(field, *names)) return fault;
    }
    if (std::set(new_names.begin(), new_names.end()).size() < new_names.size() ||
        std::set(old_names.begin(), old_names.end()).size() < old_names.size()) {
        return field_error("invalid", "rename", "two renames have the same old or new name",
                           "rename each call once, and drop the record that is left over");
    }
    const WorkerCode& to = acceptance.to;
    if (to.build.empty() && !to.revision.empty())
        return field_error("invalid", "revision", "revision needs the build `to`", "give both");
    if (std::max({to.build.size(), to.agent.size(), to.revision.size(), acceptance.skill.size()}) <=
        limits::name_bytes) {
        return std::nullopt;
    }
    return Error{ErrorCode::invalid, "invalid", "the skill, build, agent or revision is too long",
                 "use at most 256 bytes", Changed::no};
}

// Otherwise the acceptance would discard records that the person who gave it has not seen.
std::optional<Error> fault_in_fresh_start(const TaskInfo& task) {
    if (task.state == TaskState::awarded || task.state == TaskState::running) {
        return field_error("invalid", "afresh", "task " + task.id + " is running",
                           "wait until its run has ended, or stop its worker");
    }
    if (task.owner || task.diverged || task.step_count > 0) return std::nullopt;
    return field_error("invalid", "afresh", "task " + task.id + " has no record to discard",
                       "any worker of its skill may already take it");
}

Result<std::vector<AcceptanceEntry>> entries_for(const Acceptance& acceptance,
                                                 const SkillBuilds& builds) {
    const auto targets = targets_of(acceptance, builds);
    if (acceptance.afresh && (targets || acceptance.to == WorkerCode{}))
        return std::vector<AcceptanceEntry>{
            {.task = task_named(acceptance.task), .to = acceptance.to}};
    if (!targets) return tl::unexpected(targets.error());
    const bool is_one_task = !acceptance.task.empty();
    std::vector<AcceptanceEntry> entries;
    for (const WorkerCode& to : *targets) {
        std::set<std::string> from(acceptance.from.begin(), acceptance.from.end());
        if (from.empty() && is_one_task) {
            from = {builds.owners.begin()->first.build};
        } else if (from.empty()) {
            for (const WorkerCode& code : known_builds(builds)) {
                if (code.agent == to.agent || code.build.empty()) from.insert(code.build);
            }
        }
        from.erase(to.build);
        entries.push_back({.task = is_one_task ? task_named(acceptance.task) : TaskId(),
                           .from = {from.begin(), from.end()},
                           .to = to,
                           .differences = acceptance.differences});
    }
    return entries;
}

Result<Acceptances> with_entries(Acceptances record, const std::vector<AcceptanceEntry>& entries,
                                 const SpentEntries& spent) {
    for (AcceptanceEntry next : entries) {
        // A command that is run twice must not shift names twice.
        const auto last =
            std::find_if(record.entries.rbegin(), record.entries.rend(), [&](const auto& each) {
                return each.to.agent == next.to.agent &&
                       (each.task.is_zero() || each.task == next.task);
            });
        if (last != record.entries.rend() && is_same_acceptance(*last, next)) {
            for (const std::string& build : last->from) {
                if (std::ranges::count(next.from, build) == 0) next.from.push_back(build);
            }
            next.first_number = last->first_number;
            record.entries.erase(std::next(last).base());
        }
        prune_entries(record, next, spent);
        next.number = ++record.number;
        if (next.first_number == 0) next.first_number = next.number;
        record.entries.push_back(std::move(next));
    }
    const auto is_listable = [](const AcceptanceEntry& each) {
        return each.from.size() <= limits::page_items;
    };
    if (record.entries.size() <= limits::page_items &&
        std::ranges::all_of(record.entries, is_listable) &&
        encoded(record).size() <= acceptances_bytes_max) {
        return record;
    }
    return failure(
        ErrorCode::overloaded, "acceptances_full",
        "the acceptances that unfinished tasks of the skill need would exceed 60 KiB",
        "accept the skill instead of single tasks, and use patterns instead of many names");
}

AcceptedTasks accepted_tasks(const std::string& skill, const std::vector<AcceptanceEntry>& entries,
                             const SkillBuilds& builds) {
    AcceptedTasks accepted{skill};
    for (const AcceptanceEntry& entry : entries) {
        AcceptedBuild build{entry.to.build, entry.to.agent, entry.from};
        std::erase(build.from, "");
        for (const auto& [owner, tasks] : builds.owners) {
            if (!entry.task.is_zero() || std::ranges::count(build.from, owner.build) > 0)
                build.tasks += tasks;
        }
        accepted.tasks += build.tasks;
        accepted.builds.push_back(std::move(build));
    }
    return accepted;
}

bool is_stranded(const Acceptances& record, const SkillBuilds& builds, const TaskId& task,
                 const auction::Ownership& ownership, const WorkerCode& worker) {
    const bool has_worker = !worker.build.empty();
    if (ownership.owner.build.empty() || !(builds.has_workers || has_worker)) return false;
    if (has_worker && record.allows(task, ownership, worker)) return false;
    if (ownership.may_start_afresh() && (has_worker || !builds.attached.empty())) return false;
    if (has_worker && worker.agent == ownership.owner.agent) return true;
    return std::ranges::none_of(builds.attached, [&](const AttachedBuild& each) {
        return each.since_ms != 0 && record.allows(task, ownership, each.code);
    });
}

StrandedTasks stranded_in(const BuildSurvey& survey, const WorkerCode& worker) {
    std::map<std::string, StrandedGroup> groups;  // by command
    for (const auto& [skill, builds] : survey.skills) {
        std::vector<WorkerCode> targets = newest_builds(builds);
        if (!worker.build.empty()) targets.insert(targets.begin(), worker);
        for (const auto& [owner, tasks] : builds.owners) {
            if (tasks == 0) continue;
            StrandedGroup& group = groups[stranded_command(skill, owner, targets)];
            group.skill = skill;
            group.tasks += tasks;
            if (group.builds.size() < accepted_names_max) group.builds.push_back(owner.build);
        }
    }
    StrandedTasks stranded{.partial = !survey.has_all_counts};
    for (auto& [command, group] : groups) {
        if (stranded.items.size() == accepted_names_max) break;
        const bool is_one = group.tasks == 1;
        group.command = command;
        group.message = (stranded.partial ? "at least " : "") + std::to_string(group.tasks) +
                        (is_one ? " task" : " tasks") + " of the skill '" + printable(group.skill) +
                        (is_one ? "' belongs" : "' belong") +
                        " to another build; if the new code fits, run: " + printable(command);
        stranded.items.push_back(std::move(group));
    }
    return stranded;
}

}  // namespace starling::node
