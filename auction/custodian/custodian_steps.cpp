// Custodian: the step logs of tasks with a key (steps/step_log.hpp).
#include "auction/custodian/custodian.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

constexpr std::size_t log_catch_ups_max = 1024;
constexpr std::size_t log_writes_waiting = 64;  // for one catch-up

// Whether the first `count` segments of this log end in `hash`.
bool has_log_prefix(const LogHead* own, std::uint32_t count, std::uint64_t hash) {
    if (count == 0) return true;
    if (own == nullptr) return false;
    return (count == own->segments && hash == own->hash) ||
           (count + 1 == own->segments && hash == own->previous);
}

bool is_dead_letter(const Custody& entry) {
    return entry.accepted && entry.held->outcome.ending == Ending::dead &&
           !entry.held->outcome.dropped;
}

// REQUIRES: the task has ended.
bool has_ended_early(const Custody& entry) {
    return entry.held->outcome.ending != Ending::done && !entry.held->outcome.dropped;
}

}  // namespace

bool Custodian::must_copy(const LogWrite& message) const {
    const std::uint32_t life = message.head->epoch.life();
    const Custody* entry = find(message.task);
    const auto ended = tombstones_.last_life_of(message.task);
    return members_.votes() && (entry == nullptr || entry->record.home.life < life) &&
           !(ended && *ended >= life);
}

void Custodian::answer_write(const NodeId& to, const LogWrite& message, LogVerdict verdict,
                             Effects& out) const {
    const Custody* entry = find(message.task);
    out.send(to, LogWritten{message.task, message.head->epoch, message.head->version, verdict,
                            entry == nullptr ? Epoch{} : entry->highest, members_.vote_in()});
}

Verdict Custodian::on_log_write(const NodeId& from, const LogWrite& message, Moment now,
                                Effects& out) {
    const LogHead& head = *message.head;
    const auto refuse = [&](LogVerdict verdict) {
        answer_write(from, message, verdict, out);
        return Verdict::stale;
    };
    const auto known = entries_.find(message.task);
    if (known == entries_.end() || known->second.record.home.life < head.epoch.life()) {
        const auto ended = tombstones_.last_life_of(message.task);
        return refuse(ended && *ended >= head.epoch.life() ? LogVerdict::over : LogVerdict::stale);
    }
    Custody& entry = known->second;
    if (entry.record.spec.key.empty() || is_jump(entry.highest, head.epoch)) {
        ++counters_.malformed;
        return Verdict::malformed;
    }
    const bool is_coordinator = from == head.epoch.granter;
    if (!is_coordinator && was_another(entry.attempts, head.epoch, from)) {
        return Verdict::not_invited;
    }
    if (message.is_closing) return on_closing_write(from, message, entry, now.boot_time, out);
    const LogHead* own = entry.head.get();
    const bool is_passed = own != nullptr && own->epoch > head.epoch && own->version > head.version;
    if (entry.accepted || is_passed) return refuse(LogVerdict::over);
    if (STARLING_MUTANT(480, head.epoch < entry.highest, false)) return refuse(LogVerdict::stale);
    if (STARLING_MUTANT(484, head.outranks(own), true)) {
        merge(entry.attempts, message.attempts);
        if (!take_head(entry, message.head, message.segment, now.boot_time, out)) {
            return retry_later(message.task, {from, message}, out) ? Verdict::later
                                                                   : Verdict::crowded;
        }
    }
    answer_write(from, message, LogVerdict::stored, out);
    return Verdict::done;
}

// I11. The next life starts from the heads of a majority, and none of those voters takes this write
// afterwards. So that life has every closing write that was confirmed.
Verdict Custodian::on_closing_write(const NodeId& from, const LogWrite& message, Custody& entry,
                                    BootTime now, Effects& out) {
    const LogHead& head = *message.head;
    const LogHead* own = entry.head.get();
    const bool is_passed =
        entry.highest.life() > head.epoch.life() || (own != nullptr && own->epoch > head.epoch);
    if (is_passed || !entry.accepted || !has_ended_early(entry)) {
        const bool may_end = !is_passed && !entry.accepted;
        answer_write(from, message, may_end ? LogVerdict::stale : LogVerdict::passed, out);
        return Verdict::stale;
    }
    if (head.outranks(own) && !take_head(entry, message.head, message.segment, now, out)) {
        return retry_later(message.task, {from, message}, out) ? Verdict::later : Verdict::crowded;
    }
    answer_write(from, message, LogVerdict::closed, out);
    return Verdict::done;
}

// I11. Returns false, and starts to read them, if segments are missing.
bool Custodian::take_head(Custody& entry, const HeadPtr& head, const Bytes& last, BootTime now,
                          Effects& out) {
    const LogHead* own = entry.head.get();
    const std::uint32_t count = last.empty() ? head->segments : head->segments - 1;
    const std::uint64_t hash = last.empty() ? head->hash : head->previous;
    if (STARLING_MUTANT(485, has_log_prefix(own, count, hash), true)) {
        store_log(entry, head, std::span(&last, last.empty() ? 0U : 1U), now, out);
        return true;
    }
    const TaskId& task = entry.record.id;
    if (catch_ups_.contains(task) || catch_ups_.size() >= log_catch_ups_max) return false;
    LogReads::Wish wish{LogReader::custodian, task, 1, count, hash, head->bytes};
    if (own != nullptr && own->segments > 1 && own->segments <= count) {
        wish.first = own->segments;  // it may be one that was never confirmed
        wish.follows = own->previous;
    }
    catch_ups_[task] = {log_reads_.begin(wish), head, last};
    return false;
}

// `segments` are the last ones of the head.
void Custodian::store_log(Custody& entry, const HeadPtr& head, std::span<const Bytes> segments,
                          BootTime now, Effects& out) {
    const TaskId& task = entry.record.id;
    std::uint32_t number = head->segments - static_cast<std::uint32_t>(segments.size());
    for (const Bytes& segment : segments) {
        out.persist(Table::task_steps, segment_key(task, ++number), ByteView(segment));
    }
    const std::uint32_t had = entry.head == nullptr ? 0 : entry.head->segments;
    while (number < had) out.erase(Table::task_steps, segment_key(task, ++number));
    tell_displaced(entry, head->epoch, out);
    entry.head = head;
    entry.highest = std::max(entry.highest, head->epoch);
    // The head's coordinator found no outcome at a majority, so this one was never accepted.
    if (entry.held && !entry.accepted && entry.held->epoch < head->epoch) entry.held.reset();
    if (entry.accepted) end_log(entry, out);
    keep_state(entry, now, out);
    if (entry.is_suspended()) watch(entry, now);
}

// A head that some holder of an epoch has written may be copied at any time: that is no vote.
bool Custodian::wants_head(const Custody& entry, const HeadPtr& head) {
    return head != nullptr && head->outranks(entry.head.get()) &&
           (!entry.accepted || has_ended_early(entry) ||
            (head->has_output && !entry.held->outcome.dropped) ||
            (head->segments == 0 && !head->spending.empty())) &&
           head->epoch.life() >= entry.record.first_life &&
           head->epoch.life() <= entry.record.home.life;
}

bool Custodian::copy_head(const TaskCopy& copy, BootTime now, Effects& out) {
    const auto known = entries_.find(copy.record.id);
    if (known == entries_.end()) return true;
    return !STARLING_MUTANT(490, wants_head(known->second, copy.head), false) ||
           take_head(known->second, copy.head, {}, now, out);
}

bool Custodian::retry_later(const TaskId& task, Waiting asked, Effects& out) {
    if (is_on_disk(task)) return dormant_.await(task, std::move(asked), out);
    const auto catch_up = catch_ups_.find(task);
    if (catch_up == catch_ups_.end()) return false;
    std::vector<Waiting>& waiting = catch_up->second.waiting;
    if (waiting.size() == log_writes_waiting) waiting.erase(waiting.begin());
    waiting.push_back(std::move(asked));
    return true;
}

void Custodian::on_log_read(LogReads::Ended read, BootTime now, Effects& out) {
    const TaskId& task = read.wish.task;
    const auto found = catch_ups_.find(task);
    if (found == catch_ups_.end() || found->second.read != read.read) return;
    CatchUp catch_up = std::move(catch_ups_.extract(found).mapped());
    if (!read.segments) {
        for (const Waiting& asked : catch_up.waiting) {
            const auto* write = std::get_if<LogWrite>(&asked.question);
            if (write == nullptr || write->head->outranks(catch_up.head.get())) continue;
            answer_write(asked.from, *write, LogVerdict::lacking, out);
        }
        return;
    }
    Custody& entry = entries_.at(task);
    if (!catch_up.last.empty()) read.segments->push_back(std::move(catch_up.last));
    const bool fits =
        has_log_prefix(entry.head.get(), read.wish.first - 1, read.wish.follows.value_or(0));
    if (fits && wants_head(entry, catch_up.head)) {
        store_log(entry, catch_up.head, *read.segments, now, out);
    }
    for (Waiting& asked : catch_up.waiting) ready_.emplace_back(task, std::move(asked));
}

// ------------------------------------------------------------------------- the logs of ended tasks

void Custodian::erase_segments(const TaskId& task, std::uint32_t count, Effects& out) {
    for (std::uint32_t number = 1; number <= count; ++number) {
        out.erase(Table::task_steps, segment_key(task, number));
    }
}

// The task still knows its cost afterwards.
void Custodian::drop_log(Custody& entry, Effects& out) {
    if (entry.head == nullptr) return;
    erase_segments(entry.record.id, entry.head->segments, out);
    entry.head = remains_of(entry.head);
}

// A dead letter keeps what its next life needs, and any other task only what people look at.
void Custodian::end_log(Custody& entry, Effects& out) {
    if (entry.head == nullptr) return;
    if (entry.held->outcome.dropped) return drop_log(entry, out);
    LogHead head = *entry.head;
    if (head.has_started || !is_dead_letter(entry)) head.waits = std::vector<Wait>();
    if (!is_dead_letter(entry)) {
        head.saved = Bytes();
        head.position = Bytes();
    }
    entry.head = std::make_shared<const LogHead>(std::move(head));
}

void Custodian::count_log(Custody& entry) {
    const std::uint64_t bytes = entry.accepted && entry.head != nullptr ? entry.head->bytes : 0;
    const bool is_new = bytes > 0 && entry.counted_log_bytes == 0;
    if (is_new && (!is_dead_letter(entry) || entry.held->outcome.is_shelved)) {
        ended_logs_.push_back(entry.record.id);
    }
    ended_log_bytes_ += bytes - std::exchange(entry.counted_log_bytes, bytes);
}

// The steps of dead letters and shelved subtasks stay, because a requeue would repeat them.
void Custodian::prune_logs(BootTime now, Effects& out) {
    for (; !ended_logs_.empty(); ended_logs_.pop_front()) {
        const TaskId task = ended_logs_.front();
        const auto known = entries_.find(task);
        TaskArchive::Row* row = known == entries_.end() ? archive_.find(task) : nullptr;
        const bool is_in_memory = known != entries_.end() && known->second.counted_log_bytes > 0;
        if (!is_in_memory && (row == nullptr || row->log_bytes == 0)) continue;
        if (ended_log_bytes_ <= retention_.rules().step_bytes) return;
        const auto& ticket = row == nullptr ? known->second.retained : row->retained;
        const bool is_early = !retention_.is_over(ticket, now);
        if (row != nullptr) {
            if (!may_read_archive()) return;
            erase_archived_log(task, *row, out);
            dormant_.await(task, std::nullopt, out);
        } else {
            Custody& entry = known->second;
            if (entry.held->outcome.is_shelved ? subtasks_.is_needed_by_parent(task)
                                               : is_dead_letter(entry))
                continue;
            drop_log(entry, out);
            keep_state(entry, now, out);
        }
        if (is_early) ++evictions_.step_logs;
    }
}

}  // namespace starling::auction
