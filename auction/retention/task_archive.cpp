#include "auction/retention/task_archive.hpp"

#include "auction/custodian/custodian.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr Duration archived_task_lent_for = std::chrono::seconds{2};
constexpr std::size_t recent_tasks_max = limits::tasks_finished_kept / 10;

}  // namespace

void TaskArchive::lend(const TaskId& task, BootTime now) {
    lent_.emplace_back(now + archived_task_lent_for, task);
}

std::optional<TaskId> TaskArchive::take_idle(BootTime now, std::size_t kept) {
    if (!lent_.empty() && lent_.front().first <= now) {
        const TaskId task = lent_.front().second;
        lent_.pop_front();
        return task;
    }
    if (recent_.size() <= std::min(kept / 10, recent_tasks_max)) return std::nullopt;
    return recent_.extract(recent_.begin()).value().second;
}

std::optional<BootTime> TaskArchive::next_deadline() const {
    return lent_.empty() ? std::nullopt : std::optional(lent_.front().first);
}

void TaskArchive::put(const Custody& entry) {
    const Record& record = entry.record;
    forget_end(record.id, entry.finished_ms);
    Row& row = rows_[record.id];
    row.retained = entry.retained;
    row.finished_ms = entry.finished_ms;
    row.offer = Tombstone::of(record).offer;
    row.life = record.home.life;
    row.has_key = !record.spec.key.empty();
    if (entry.contents) {
        row.result_hash = entry.contents->hash;
        row.result_bytes = static_cast<std::uint32_t>(entry.contents->bytes);
    }
    if (entry.head == nullptr) return;
    row.log_bytes = static_cast<std::uint32_t>(entry.head->bytes);
    row.segments = entry.head->segments;
}

const TaskArchive::Row* TaskArchive::find(const TaskId& task) const {
    const auto row = rows_.find(task);
    return row == rows_.end() ? nullptr : &row->second;
}

TaskArchive::Row* TaskArchive::find(const TaskId& task) {
    const auto row = rows_.find(task);
    return row == rows_.end() ? nullptr : &row->second;
}

}  // namespace starling::auction
