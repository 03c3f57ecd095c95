#include "auction/task/task_rows.hpp"

#include "auction/messages/encoding.hpp"
#include "base/assert.hpp"

#include <algorithm>

namespace starling::auction {

std::uint32_t TaskRows::number_of(const NodeId& node) {
    const auto [known, is_new] = node_numbers_.try_emplace(node, nodes_.size());
    if (is_new) nodes_.push_back(node);
    return known->second;
}

std::uint32_t TaskRows::number_of(const std::vector<NodeId>& custodians) {
    const auto [known, is_new] = list_numbers_.try_emplace(custodians, lists_.size());
    if (is_new) lists_.push_back(custodians);
    return known->second;
}

std::uint32_t TaskRows::number_of(const Binding& binding) {
    if (!binding.has_owner()) return 0;
    const auto [known, is_new] = binding_numbers_.try_emplace(binding, bindings_.size());
    if (is_new) bindings_.push_back(binding);
    return known->second;
}

TaskRows::Row& TaskRows::put(const TaskView& view, bool is_suspended,
                             std::optional<BootTime> deadline) {
    STARLING_ASSERT(!contains(view.id));
    Row& row = rows_[view.id];
    row.offered_ms = view.offered_ms;
    row.boot = view.epoch.boot;
    row.term = view.epoch.term;
    row.deadline = deadline.value_or(BootTime{});
    row.blocked_ms = view.blocked_ms;
    row.round = view.epoch.round;
    row.granter = number_of(view.epoch.granter);
    row.announcer = number_of(view.announcer);
    row.custodians = view.key.empty() ? number_of(view.custodians) : 0;
    row.log_round = view.log.round;
    row.version = view.log.version;
    row.segments = view.log.segments;
    row.steps = view.log.steps;
    row.binding = number_of(view.log.binding);
    row.group = tally_group_of(view.custodians, row.has_key());
    row.executions = static_cast<std::uint16_t>(std::min<std::uint32_t>(view.executions, 65'535));
    row.priority = view.priority;
    row.reason = view.reason;
    row.is_suspended = is_suspended;
    row.skill = skills_.add(view.skill);
    Bytes names;
    Writer out(names);
    write_fields(out, view.key, view.agent, view.trace, view.after, view.generation,
                 view.local_key);
    row.names = copy_of(names);
    if (is_suspended) ++suspended_;
    return row;
}

void TaskRows::erase(const TaskId& task) {
    const auto row = rows_.find(task);
    if (row == rows_.end()) return;
    skills_.remove(row->second.skill);
    if (row->second.is_suspended) --suspended_;
    rows_.erase(row);
    if (!rows_.empty()) return;
    nodes_.clear();
    node_numbers_.clear();
    lists_.resize(1);
    list_numbers_.clear();
    bindings_.resize(1);
    binding_numbers_.clear();
}

const TaskRows::Row* TaskRows::find(const TaskId& task) const {
    const auto row = rows_.find(task);
    return row == rows_.end() ? nullptr : &row->second;
}

Epoch TaskRows::epoch_of(const Row& row) const {
    return {row.round, nodes_[row.granter], row.boot, row.term};
}

TaskBrief TaskRows::brief_of(const TaskId& task, const Row& row) {
    return {task, row.offered_ms, row.round / Epoch::rounds_of_life, row.group, TaskState::waiting};
}

TaskView TaskRows::view(const TaskId& task, BootTime now) const {
    const Row& row = rows_.at(task);
    TaskView view;
    Reader names = decoder_.parse(row.names);
    read_fields(names, view.key, view.agent, view.trace, view.after, view.generation,
                view.local_key);
    view.id = task;
    view.skill = row.skill->first;
    // A custodian does not know whether a coordinator has awarded its task.
    view.state = row.reason == WaitReason::none ? TaskState::open : TaskState::waiting;
    view.reason = row.reason;
    view.announcer = nodes_[row.announcer];
    view.offered_ms = row.offered_ms;
    view.blocked_ms = row.blocked_ms;
    view.priority = row.priority;
    view.epoch = epoch_of(row);
    view.executions = row.executions;
    view.custodians = lists_[row.custodians];
    view.log = {row.log_round, row.version, row.segments,          0,
                row.steps,     false,       bindings_[row.binding]};
    if (row.deadline != BootTime{}) view.deadline_left = std::max(Duration{1}, row.deadline - now);
    return view;
}

}  // namespace starling::auction
