// Relates the subtasks at a custodian to their parents, wherever those are stored: in memory,
// dormant or archived. It reads the custodian's tables, and changes only its alarms.
//
// Not thread safe.
#pragma once

#include "auction/custodian/alarms.hpp"
#include "auction/custodian/custody.hpp"
#include "auction/custodian/dormant_tasks.hpp"
#include "auction/retention/task_archive.hpp"
#include "auction/task/subtasks.hpp"

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace starling::auction {

class SubtaskIndex {
public:
    struct Tasks {
        const std::map<TaskId, Custody>& in_memory;
        const std::set<TaskId>& unfinished;
        const DormantTasks& dormant;
        const TaskArchive& archive;

        [[nodiscard]] const Custody* find(const TaskId& task) const {
            const auto found = in_memory.find(task);
            return found == in_memory.end() ? nullptr : &found->second;
        }
    };

    SubtaskIndex(Tasks tasks, Alarms& alarms) : tasks_(tasks), alarms_(alarms) {}

    void set(const Record& record, bool is_unfinished);

    void erase(const TaskId& ancestor, const TaskId& task) { below_.erase({ancestor, task}); }

    // The custodian no longer stores this task.
    void forget(const TaskId& task);

    // The stored subtasks and checks of this offer of a task, at most limits::task_steps.
    [[nodiscard]] std::vector<TaskId> children_of(const Record& parent) const;

    // Nothing: this voter does not have the parent.
    [[nodiscard]] std::optional<bool> has_ended(const Parent& parent) const;
    // Whether the parent can still run with the steps of that life.
    [[nodiscard]] bool may_resume(const Parent& parent) const;
    // Whether an unfinished task is below this one, at any depth.
    [[nodiscard]] bool has_subtasks(const TaskId& task) const;
    [[nodiscard]] bool is_needed_by_parent(const TaskId& task) const;

    // These set alarms for subtasks whose parent may have ended.
    void look_for_parent(const Custody& entry, BootTime now);
    void look_at_subtasks(const TaskId& parent, BootTime now);

private:
    Tasks tasks_;
    Alarms& alarms_;
    std::set<std::pair<TaskId, TaskId>> below_;                    // ancestor, unfinished subtask
    std::map<TaskId, TaskId> parents_;                             // of all stored subtasks
    std::map<std::pair<TaskId, TaskId>, std::uint32_t> children_;  // and the life of the parent
};

}  // namespace starling::auction
