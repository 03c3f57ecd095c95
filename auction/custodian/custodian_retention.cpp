// Custodian: how long ended tasks stay, and where (auction/retention).
#include "auction/custodian/custodian.hpp"
#include "auction/retention/bid_archive.hpp"
#include "auction/task/subtasks.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr std::size_t archive_reads_max = 256;
constexpr Duration evictions_logged_every = std::chrono::minutes{1};

}  // namespace

// A task that comes from the journal, or with many others from a voter, has ended earlier.
void Custodian::retain(Custody& entry, Moment now, bool is_old) {
    archive_.note_end(entry.record.id, entry.finished_ms);
    if (entry.retained) return;  // its copy had an age
    BootTime ended = now.boot_time;
    if (is_old) {
        const std::uint64_t now_ms = wall_ms(now.wall);
        const std::uint64_t age_ms = now_ms - std::min(now_ms, entry.finished_ms);
        ended -= std::chrono::milliseconds{std::min(age_ms, task_age_max_ms)};
        retention_.hold_from(now.boot_time);
    }
    entry.retained = retention_.add(entry.record.id, entry.record.spec.skill, ended);
}

// A task that has moved may end twice, and only one of its outcomes may be a dead letter.
void Custodian::retain_by_outcome(Custody& entry, bool is_first, Moment now) {
    const TaskId& task = entry.record.id;
    if (!entry.held->outcome.is_dead_letter()) {
        if (is_first || dead_.remove(task)) retain(entry, now, retention_.keeps_all());
    } else if (is_first || entry.retained) {
        release(entry);
        dead_.add(task, entry.record.spec.skill);
    }
}

void Custodian::release(Custody& entry) {
    if (!entry.retained) return;
    retention_.remove(entry.record.id, *entry.retained);
    archive_.forget_end(entry.record.id, entry.finished_ms);
    entry.retained.reset();
}

bool Custodian::may_read_archive() const {
    return dormant_.read_count() < archive_reads_max;
}

void Custodian::prune(BootTime now, Effects& out) {
    if (dead_pool_.evicts && !retention_.keeps_all()) prune_dead_letters(out);
    if (!retention_.rules().are_known) return;
    prune_payloads(out);
    prune_results(now, out);
    prune_logs(now, out);
}

void Custodian::prune_finished(BootTime now, Effects& out) {
    for (std::size_t pruned = 0; pruned < tasks_per_page && may_read_archive(); ++pruned) {
        const auto due = retention_.first_due(now);
        if (!due) break;
        if (due->is_early) ++evictions_.tasks;
        if (TaskArchive::Row* row = archive_.find(due->task)) {
            if (const auto ticket = std::exchange(row->retained, std::nullopt))
                retention_.remove(due->task, *ticket);
            dormant_.await(due->task, std::nullopt, out);  // its parent may still need it
        } else {
            release(entries_.at(due->task));
            end_retention(due->task, now, out);
        }
    }
    prune_outlasting(now, out);
    if (retention_.rules().are_known) prune_payloads(out);
    if (evictions_ == evictions_logged_ || now < logs_evictions_at_) return;
    evictions_logged_ = evictions_;
    logs_evictions_at_ = now + evictions_logged_every;
    out.trace(Event::finished_evicted, evictions_.tasks, evictions_.results, evictions_.step_logs);
}

// A requeued parent would run an evicted subtask again, without its steps. So a dead parent goes
// before its subtasks, and those of an unfinished parent stay until the pool is twice full.
void Custodian::prune_dead_letters(Effects& out) {
    const auto resuming_parent = [this](const TaskId& task) -> std::optional<TaskId> {
        const Custody* entry = find(task);
        const auto parent = entry == nullptr ? std::nullopt : parent_of(entry->record.spec);
        return parent && subtasks_.may_resume(*parent) ? std::optional(parent->task) : std::nullopt;
    };
    const auto dead_root = [&](TaskId task) {
        while (const auto parent = resuming_parent(task)) {
            const Custody* entry = find(*parent);
            if (entry == nullptr || !entry->accepted) break;
            task = *parent;
        }
        return task;
    };
    while (dead_.size() > dead_pool_.size) {
        const auto oldest = dead_.next_evicted([&](const TaskId& task) {
            return dead_.size() <= 2 * dead_pool_.size && resuming_parent(dead_root(task));
        });
        if (!oldest) return;
        const TaskId task = dead_root(*oldest);
        dead_.evict(task);
        out.trace(Event::dead_letter_evicted, task.prefix(), dead_.size());
        retire(task, out);
    }
}

void Custodian::end_retention(const TaskId& task, BootTime now, Effects& out) {
    if (subtasks_.is_needed_by_parent(task)) return outlasting_.push_back({now, task});
    retire(task, out);
}

// A shelved subtask may be resumed, and a task that has moved is announced to nodes that return.
bool Custodian::may_archive(const Custody& entry) const {
    const bool lacks_pieces =
        entry.contents && long_results_.is_partial({entry.record.id, entry.contents->hash});
    return entry.retained && entry.held->outcome.ending != Ending::dead &&
           entry.record.before.empty() && !lacks_pieces;
}

void Custodian::archive_idle(BootTime now) {
    while (const auto task = archive_.take_idle(now, retention_.rules().tasks)) {
        const auto known = entries_.find(*task);
        if (known == entries_.end() || !may_archive(known->second)) continue;
        if (late_.is_read(*task) || dormant_.is_read(*task) || catch_ups_.contains(*task) ||
            due_.contains(*task)) {
            archive_.lend(*task, now);
            continue;
        }
        archive_.put(known->second);
        finished_rows_.remove(known->second);
        entries_.erase(known);
    }
}

void Custodian::restore_archived(Custody entry, BootTime now, Effects& out) {
    const TaskId task = entry.record.id;
    const TaskArchive::Row row = archive_.take(task);
    entry.retained = row.retained;
    entry.counted_log_bytes = row.log_bytes;
    if (row.result_bytes == 0) entry.contents.reset();
    if (entry.head != nullptr && entry.head->bytes != row.log_bytes)
        entry.head = remains_of(entry.head);
    members_.update_custodians(entry.record);
    Custody& restored = entries_[task] = std::move(entry);
    finished_rows_.put(restored);
    archive_.lend(task, now);
    if (payloads_.contains(task)) {
        if (lacks_payload(restored)) payloads_.remove(task);
        index_payload(restored);
    } else if (restored.record.spec.payload.size() > short_payload_bytes) {
        drop_payload(restored.record.spec);
        keep_record(restored, out);
    }
    if (row.is_changed) keep_state(restored, now, out);
    if (!row.retained) end_retention(task, now, out);
}

void Custodian::erase_archived_result(const TaskId& task, TaskArchive::Row& row, Effects& out) {
    if (row.result_bytes == 0) return;
    out.erase(Table::contents, ContentsKey{task, row.result_hash}.bytes());
    long_results_.release(task, Need::custody, out);
    results_bytes_ -= std::exchange(row.result_bytes, 0);
    row.is_changed = true;
}

void Custodian::erase_archived_log(const TaskId& task, TaskArchive::Row& row, Effects& out) {
    erase_segments(task, std::exchange(row.segments, 0), out);
    ended_log_bytes_ -= std::exchange(row.log_bytes, 0);
    row.is_changed = true;
}

void Custodian::erase_archived(const TaskId& task, Effects& out) {
    if (!archive_.contains(task)) return;
    TaskArchive::Row row = archive_.take(task);
    if (row.retained) retention_.remove(task, *row.retained);
    erase_archived_result(task, row, out);
    erase_archived_log(task, row, out);
    BidArchive::erase(task, out);
}

std::uint64_t Custodian::finished_ms_of(const TaskId& task) const {
    if (const TaskArchive::Row* row = archive_.find(task)) return row->finished_ms;
    const Custody* entry = find(task);
    return entry == nullptr ? 0 : entry->finished_ms;
}

bool Custodian::keeps_local_tasks() const {
    const auto is_local = [&](const auto& each) {
        const Custody& entry = each.second;
        return entry.record.spec.local_key &&
               (!entry.accepted || entry.held->outcome.is_dead_letter());
    };
    const auto is_only_here = [&](const auto& each) {
        return dormant_.lists()[each.second.custodians].size() == 1;
    };
    return std::ranges::any_of(entries_, is_local) ||
           std::ranges::any_of(dormant_.rows(), is_only_here);
}

}  // namespace starling::auction
