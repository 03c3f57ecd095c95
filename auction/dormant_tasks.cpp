#include "auction/dormant_tasks.hpp"

#include "auction/encoding.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

// The bid archive has the other tags of this table.
constexpr std::uint64_t dormant_tags = static_cast<std::uint64_t>(Table::tasks) << 56U | 1ULL
                                                                                             << 55U;
constexpr std::size_t dormant_tasks_read = 64;
constexpr std::size_t dormant_questions = 4096;

}  // namespace

std::array<std::uint8_t, TaskId::size + 1> state_key(const TaskId& task) {
    std::array<std::uint8_t, TaskId::size + 1> key{};
    std::ranges::copy(task.bytes, key.begin());
    key.back() = 's';
    return key;
}

std::uint32_t DormantTasks::number_of(const NodeId& node) {
    const auto [known, is_new] = numbers_.try_emplace(node, nodes_.size());
    if (is_new) nodes_.push_back(node);
    return known->second;
}

void DormantTasks::put(const TaskView& view, std::optional<BootTime> deadline, std::size_t bytes) {
    Bytes names;
    Writer out(names);
    write_fields(out, view.skill, view.key, view.agent, view.trace, view.after);
    names.shrink_to_fit();
    rows_[view.id] = {view.offered_ms,
                      view.epoch.boot,
                      view.epoch.term,
                      deadline.value_or(BootTime{}),
                      view.epoch.round,
                      number_of(view.epoch.granter),
                      number_of(view.announcer),
                      view.log.version,
                      view.log.segments,
                      view.log.steps,
                      static_cast<std::uint32_t>(bytes),
                      tally_group_of(view.custodians, true),
                      static_cast<std::uint16_t>(std::min<std::uint32_t>(view.executions, 65'535)),
                      view.priority,
                      view.reason,
                      std::move(names)};
}

Epoch DormantTasks::epoch_of(const Row& row) const {
    return {row.round, nodes_[row.granter], row.boot, row.term};
}

TaskBrief DormantTasks::brief_of(const TaskId& task, const Row& row) {
    return {task, row.offered_ms, row.round / Epoch::rounds_of_life, row.group, TaskState::waiting};
}

TaskView DormantTasks::view(const TaskId& task, BootTime now) const {
    const Row& row = rows_.at(task);
    TaskView view;
    Reader names = decoder_.parse(row.names);
    read_fields(names, view.skill, view.key, view.agent, view.trace, view.after);
    view.id = task;
    view.state = TaskState::waiting;
    view.reason = row.reason;
    view.announcer = nodes_[row.announcer];
    view.offered_ms = row.offered_ms;
    view.priority = row.priority;
    view.epoch = epoch_of(row);
    view.executions = row.executions;
    view.log = {row.round, row.version, row.segments, 0, row.steps};
    if (row.deadline != BootTime{}) view.deadline_left = std::max(Duration{1}, row.deadline - now);
    return view;
}

bool DormantTasks::await(const TaskId& task, std::optional<Waiting> asked, Effects& out) {
    const auto [found, is_new] = waiting_.try_emplace(task);
    if (is_new) in_turn_.push_back(task);
    begin_reads(out);
    if (!asked) return true;
    std::vector<Waiting>& waiting = found->second;
    if (!waiting.empty() && is_repeated(waiting.back(), *asked)) {
        waiting.back() = std::move(*asked);
        return true;
    }
    if (waiting_count_ >= dormant_questions) return false;
    ++waiting_count_;
    waiting.push_back(std::move(*asked));
    return true;
}

void DormantTasks::begin_reads(Effects& out) {
    for (; !in_turn_.empty() && reading_.size() < dormant_tasks_read; in_turn_.pop_front()) {
        const TaskId& task = in_turn_.front();
        const std::uint64_t tag = dormant_tags | ++last_tag_;
        reading_.emplace(tag, task);
        out.fetch(tag, Table::tasks, task.view(), state_key(task));
    }
}

std::optional<DormantTasks::Read> DormantTasks::take(std::uint64_t tag, Effects& out) {
    const auto reading = reading_.extract(tag);
    if (!reading) return std::nullopt;
    Read read{reading.mapped(), {}, std::move(waiting_.extract(reading.mapped()).mapped())};
    waiting_count_ -= read.waiting.size();
    const auto row = rows_.find(read.task);
    if (row != rows_.end() && row->second.deadline != BootTime{}) {
        read.deadline = row->second.deadline;
    }
    begin_reads(out);
    return read;
}

}  // namespace starling::auction
