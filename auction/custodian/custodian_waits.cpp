// Custodian: suspended tasks, and subtasks whose parent has ended (alarms.hpp, dormant_tasks.hpp).
#include "auction/custodian/custodian.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

constexpr std::size_t orphans_read_at_once = 256;
constexpr std::size_t outlasting_max = 100'000;

}  // namespace

// ------------------------------------------------------------------------------------ the indexes

void Custodian::reindex(Custody& entry, BootTime now) {
    const TaskId& task = entry.record.id;
    count_log(entry);
    if (entry.deadline) last_deadline_ = std::max(last_deadline_, *entry.deadline);
    subtasks_.set(entry.record, !entry.accepted);
    const HeadPtr suspended = entry.is_suspended() ? entry.head : nullptr;
    if (suspended == entry.indexed) return;
    if (entry.indexed != nullptr) alarms_.remove(task, *entry.indexed);
    entry.indexed = suspended;
    roused_.erase(task);
    if (suspended == nullptr) return;
    alarms_.add(task, *suspended, now);
    if (entry.deadline) alarms_.look_at(task, *entry.deadline);
    subtasks_.look_for_parent(entry, now);
}

void Custodian::unindex(Custody& entry) {
    const TaskId& task = entry.record.id;
    if (entry.indexed != nullptr) alarms_.remove(task, *entry.indexed);
    roused_.erase(task);
    subtasks_.set(entry.record, false);
    if (const auto catch_up = catch_ups_.extract(task)) log_reads_.cancel(catch_up.mapped().read);
    ended_log_bytes_ -= entry.counted_log_bytes;
}

void Custodian::prune_outlasting(BootTime now, Effects& out) {
    for (std::size_t tested = 0; !outlasting_.empty() && tested < tasks_per_page; ++tested) {
        const bool has_room = outlasting_.size() <= outlasting_max;
        if (has_room && now < outlasting_.front().at + timing_.finished_for) return;
        const TaskId task = outlasting_.front().task;
        outlasting_.pop_front();
        if (has_room && subtasks_.is_needed_by_parent(task)) {
            outlasting_.push_back({now, task});
        } else {
            retire(task, out);
        }
    }
}

bool Custodian::is_awaited(const Custody& entry) const {
    const TaskId& task = entry.record.id;
    return subtasks_.has_subtasks(task) || (entry.head != nullptr && entry.head->wakeups > 0) ||
           alarms_.is_awaited(topic_of_task(task));
}

void Custodian::announce_end(const Custody& entry, BootTime now) {
    const TaskId& task = entry.record.id;
    if (entry.record.spec.key.empty()) return;
    alarms_.notify(topic_of_task(task), now);
    subtasks_.look_at_subtasks(task, now);
    if (entry.head == nullptr) return;
    if (entry.head->has_questions) alarms_.look_at(task, now);
    if (entry.head->wakeups > 0) resumed_ends_.push_back(task);
}

void Custodian::rouse(const TaskId& task, const Epoch& epoch, BootTime now) {
    if (!is_suspended_under(task, epoch)) return;
    roused_[task] = epoch;
    alarms_.look_at(task, now);
}

std::vector<Custody> Custodian::take_due(std::size_t room, Moment now, Effects& out) {
    alarms_.on_tick(now);
    while (due_.size() < room) {
        const auto task = alarms_.take_due(now.boot_time);
        if (!task) break;
        due_.insert(*task);
        if (is_on_disk(*task)) dormant_.await(*task, std::nullopt, out);
    }
    std::vector<Custody> due;
    std::erase_if(due_, [&](const TaskId& task) {
        const Custody* entry = find(task);
        if (is_on_disk(task)) return false;
        const auto roused = roused_.extract(task);
        if (entry != nullptr)
            due.emplace_back(*entry).is_roused = roused && roused.mapped() == entry->highest;
        return true;
    });
    for (const Custody& entry : due) {
        if (entry.is_suspended() && entry.deadline && *entry.deadline > now.boot_time) {
            alarms_.look_at(entry.record.id, *entry.deadline);
        }
    }
    return due;
}

void Custodian::on_time_jump(const TimeJump& jump) {
    for (auto& [task, entry] : entries_) {
        if (!entry.deadline) continue;
        entry.deadline = jump.moved(*entry.deadline, wall_deadline_ms(entry.record));
        if (entry.is_suspended()) alarms_.look_at(task, *entry.deadline);
    }
    for (auto& [task, row] : dormant_.rows()) {
        if (row.deadline == BootTime{}) continue;
        row.deadline = jump.moved(row.deadline, row.deadline_ms);
        if (row.is_suspended) alarms_.look_at(task, row.deadline);
    }
}

std::optional<BootTime> Custodian::deadline_of(const TaskId& task) const {
    if (const Custody* entry = find(task)) return entry->deadline;
    const BootTime deadline = dormant_.rows().at(task).deadline;
    return deadline == BootTime{} ? std::nullopt : std::optional(deadline);
}

bool Custodian::is_suspended_under(const TaskId& task, const Epoch& epoch) const {
    if (const Custody* entry = find(task)) return entry->is_suspended() && entry->highest == epoch;
    const TaskRows::Row* row = dormant_.find(task);
    return row != nullptr && row->is_suspended && dormant_.epoch_of(*row) == epoch;
}

// ---------------------------------------------------------------------------------- dormant tasks

bool Custodian::is_only_queued(const Custody& entry) {
    const bool may_run =
        !entry.attempts.empty() && entry.attempts.back().end == AttemptEnd::running;
    return !entry.held && !entry.withdrawn && !may_run;
}

Verdict Custodian::on_dormant_duty(const NodeId& from, const Duty& duty, Effects& out) {
    const TaskRows::Row* row = dormant_.find(duty.task);
    if (row == nullptr || row->is_suspended) return Verdict::unknown_task;
    if (from != duty.epoch.granter) return Verdict::not_invited;
    if (duty.note == DutyNote::finished) {
        out.send(from, Progress{{{duty.task, duty.epoch, DutyNote::asked}}});
    } else if (duty.note == DutyNote::unknown && duty.epoch >= dormant_.epoch_of(*row)) {
        unclaimed_.insert(duty.task);
        dormant_.await(duty.task, std::nullopt, out);
    }
    return Verdict::done;
}

// I5. A subtask in memory keeps its timer, with which it also looks for the end of its parent.
Verdict Custodian::on_waiting(const NodeId& from, const Duty& duty, std::uint64_t version,
                              Moment now, Effects& out) {
    const Verdict verdict = on_duty(from, {duty.task, duty.epoch, DutyNote::active}, now, out);
    if (verdict != Verdict::done || version == 0) return verdict;
    const auto is_covered = [&](const Epoch& own) {
        return own <= duty.epoch && own.granter == from && members_.is_boot(from, own.boot) &&
               queues_.watch_version(from, version, now.boot_time);
    };
    if (const auto row = dormant_.rows().find(duty.task); row != dormant_.rows().end()) {
        if (is_covered(dormant_.epoch_of(row->second))) row->second.vouched_in = version;
        return verdict;
    }
    Custody& entry = entries_.at(duty.task);
    const bool stays = unfinished_.size() <= in_memory_max_ && !entry.is_suspended();
    entry.is_vouched =
        stays && is_only_queued(entry) && !owner_of(entry.record.spec) && is_covered(entry.highest);
    if (entry.is_vouched) timers_.clear(duty.task);
    return verdict;
}

void Custodian::on_queue_outdated(const NodeId& runner, std::uint64_t version, BootTime now) {
    if (!queues_.forget_version(runner, version)) return;
    for (const TaskId& task : unfinished_) {
        Custody& entry = entries_.at(task);
        if (entry.highest.granter != runner || !std::exchange(entry.is_vouched, false)) continue;
        if (!timers_.has(task)) timers_.set(task, now);
    }
}

bool Custodian::differs_from(const Duty& duty) const {
    if (const Custody* entry = find(duty.task))
        return entry->accepted || entry->highest != duty.epoch;
    const TaskRows::Row* row = dormant_.find(duty.task);
    return row == nullptr ? archive_.contains(duty.task) : dormant_.epoch_of(*row) != duty.epoch;
}

// I12
void Custodian::make_dormant(const TaskId& task, BootTime now) {
    const Custody& entry = entries_.at(task);
    if (catch_ups_.contains(task) || due_.contains(task) || dormant_.is_read(task)) {
        return watch(entry, now);
    }
    comparison_.before_put(now);
    if (!entry.is_suspended()) queues_.on_row_added();
    TaskRows::Row& row = dormant_.put(*view(task, now), entry.is_suspended(), entry.deadline);
    row.deadline_ms = wall_deadline_ms(entry.record);
    const std::size_t head_bytes = entry.head == nullptr ? 0 : encoded(*entry.head).size();
    row.bytes = static_cast<std::uint32_t>(entry.record.spec.payload.size() + head_bytes);
    unfinished_.erase(task);
    orphans_.erase(task);
    timers_.clear(task);
    entries_.erase(task);
}

bool Custodian::on_dormant_read(std::uint64_t tag, std::span<const ByteView> stored, BootTime now,
                                Effects& out) {
    auto read = dormant_.take(tag, out);
    if (!read) return false;
    const TaskId& task = read->task;
    for (Waiting& asked : read->waiting) ready_.emplace_back(task, std::move(asked));
    const bool is_unclaimed = unclaimed_.erase(task) > 0;
    on_payload_read(task, stored);
    if (!is_on_disk(task)) return true;
    auto entry = stored.size() == 2 ? custody_from(stored[0], stored[1]) : std::nullopt;
    if (!entry || entry->accepted != archive_.contains(task)) {
        ++counters_.malformed;
        erase(task, out);
        return true;
    }
    if (entry->accepted) {
        restore_archived(std::move(*entry), now, out);
        return true;
    }
    dormant_.erase(task);
    entry->deadline = read->deadline;
    if (entry->is_suspended()) entry->indexed = entry->head;
    members_.update_custodians(entry->record);
    unfinished_.insert(task);
    Custody& restored = entries_[task] = std::move(*entry);
    if (unskipped_.erase(task) > 0) skip_rounds_of(restored, now, out);
    watch(restored, now);
    // Its coordinator may have been asked almost a period ago, so a read must not begin a new one.
    timers_.bring_forward(task, now + timing_.duty / 2);
    const Epoch& epoch = restored.highest;
    if (is_unclaimed || members_.is_gone(epoch.granter, epoch.boot, now)) adopt_soon(restored, now);
    return true;
}

void Custodian::watch_queues(BootTime now, Effects& out) {
    const bool has_room = unfinished_.size() < limits::tasks_in_custody / 4 &&
                          orphans_.size() + dormant_.read_count() < 2 * orphans_read_at_once;
    std::map<NodeId, Progress> questions;
    for (const TaskId& task :
         queues_.on_tick(now, has_room ? orphans_read_at_once : 0, questions)) {
        dormant_.await(task, std::nullopt, out);
    }
    for (const auto& [runner, question] : questions) out.send(runner, question);
    while (const auto due = queues_.take_due_version(now)) {
        const auto& [runner, version] = *due;
        if (members_.is_alive(runner)) {
            out.send(runner, Progress{{}, version, DutyNote::asked});
        } else {
            on_queue_outdated(runner, version, now);
        }
    }
}

// Its alarms are not known here. They stay until a restart, and find nothing when they are due.
void Custodian::erase_dormant(const TaskId& task, Effects& out) {
    if (!dormant_.contains(task)) return;
    const TaskView shown = dormant_.view(task, {});
    if (const auto parent = parent_in(shown.key)) subtasks_.erase(parent->task, task);
    erase_segments(task, shown.log.segments, out);
    dormant_.erase(task);
}

bool Custodian::outdates(const Duty& duty) const {
    const auto ended = tombstones_.last_life_of(duty.task);
    if (ended && *ended >= duty.epoch.life()) return true;
    if (archive_.has_life(duty.task, duty.epoch.life())) return true;
    if (const Custody* entry = find(duty.task)) {
        return entry->highest > duty.epoch ||
               (entry->accepted && entry->record.home.life >= duty.epoch.life());
    }
    const auto dormant = dormant_.rows().find(duty.task);
    return dormant != dormant_.rows().end() && dormant_.epoch_of(dormant->second) > duty.epoch;
}

}  // namespace starling::auction
