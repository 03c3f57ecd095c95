#include "auction/custodian/subtask_index.hpp"

namespace starling::auction {

void SubtaskIndex::set(const Record& record, bool is_unfinished) {
    for (const TaskId& ancestor : lineage_of(record.spec)) {
        if (is_unfinished) below_.emplace(ancestor, record.id);
        if (!is_unfinished) erase(ancestor, record.id);
    }
    const auto parent = parent_in(record.spec.key);
    if (parent && parents_.try_emplace(record.id, parent->task).second)
        children_.emplace(std::pair(parent->task, record.id), parent->life);
}

void SubtaskIndex::forget(const TaskId& task) {
    if (const auto parent = parents_.extract(task)) children_.erase({parent.mapped(), task});
}

std::vector<TaskId> SubtaskIndex::children_of(const Record& parent) const {
    std::vector<TaskId> found;
    auto child = children_.lower_bound({parent.id, TaskId{}});
    for (; child != children_.end() && child->first.first == parent.id; ++child) {
        if (child->second >= parent.first_life) found.push_back(child->first.second);
        if (found.size() == limits::task_steps) break;
    }
    return found;
}

std::optional<bool> SubtaskIndex::has_ended(const Parent& parent) const {
    if (const Custody* entry = tasks_.find(parent.task)) {
        const std::uint32_t life = entry->record.home.life;
        return life > parent.life || (life == parent.life && entry->accepted) ||
               (life + 1 == parent.life && !may_resume(parent));
    }
    if (const auto* row = tasks_.archive.find(parent.task)) return row->life + 1 >= parent.life;
    const auto dormant = tasks_.dormant.rows().find(parent.task);
    if (dormant == tasks_.dormant.rows().end()) return std::nullopt;
    return tasks_.dormant.epoch_of(dormant->second).life() > parent.life;
}

bool SubtaskIndex::may_resume(const Parent& parent) const {
    const Custody* entry = tasks_.find(parent.task);
    if (entry == nullptr) return tasks_.dormant.contains(parent.task);
    if (entry->record.first_life > parent.life) return false;
    return !entry->accepted ||
           (entry->held->outcome.ending == Ending::dead && !entry->held->outcome.dropped);
}

// The index may still have a subtask that was erased while it was dormant.
bool SubtaskIndex::has_subtasks(const TaskId& task) const {
    auto each = below_.lower_bound({task, TaskId{}});
    for (; each != below_.end() && each->first == task; ++each) {
        if (tasks_.unfinished.contains(each->second) || tasks_.dormant.contains(each->second))
            return true;
    }
    return false;
}

// A parent may have been dead-lettered before it recorded the result of a done subtask.
bool SubtaskIndex::is_needed_by_parent(const TaskId& task) const {
    const Custody* entry = tasks_.find(task);
    const auto parent = entry == nullptr ? std::nullopt : parent_of(entry->record.spec);
    if (!parent || !entry->accepted || !may_resume(*parent)) return false;
    const Outcome& outcome = entry->held->outcome;
    return outcome.is_shelved ||
           (outcome.ending == Ending::done && has_ended(*parent).value_or(false));
}

void SubtaskIndex::look_for_parent(const Custody& entry, BootTime now) {
    const auto parent = owner_of(entry.record.spec);
    if (parent && has_ended(*parent).value_or(true)) alarms_.look_at(entry.record.id, now);
}

void SubtaskIndex::look_at_subtasks(const TaskId& parent, BootTime now) {
    auto subtask = below_.lower_bound({parent, TaskId{}});
    for (; subtask != below_.end() && subtask->first == parent; ++subtask) {
        alarms_.look_at(subtask->second, now);
    }
}

}  // namespace starling::auction
