// Custodian: tasks with a key, which voters copy from each other (copying.hpp, tombstones.hpp).
#include "auction/custodian/custodian.hpp"
#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr std::size_t copies_scanned = 8 * tasks_per_page;  // tasks without a key are skipped
constexpr std::size_t copy_small_bytes = 16 * 1024;         // of payload and result
constexpr std::size_t copies_page_bytes = 96 * 1024;        // and one task more
constexpr std::size_t copies_large = 64;                    // requested at a time
constexpr std::size_t copies_large_bytes = limits::link_queue_bytes / 8;

TaskCopy copy_from(const Custody& entry, const Retention& retention, BootTime now) {
    TaskCopy copy{entry.record,
                  entry.highest,
                  entry.held,
                  entry.accepted,
                  entry.attempts,
                  entry.finished_ms,
                  entry.accepted ? Duration{} : left_until(entry.deadline, now)};
    copy.head = head_to_copy(entry);
    // Beside a long result, a frame has no room for these, and the result makes them useless.
    if (copy.head != nullptr && entry.held &&
        entry.held->outcome.result.size() > limits::value_bytes) {
        LogHead head = *copy.head;
        head.waits.clear();
        copy.head = std::make_shared<const LogHead>(std::move(head));
        copy.attempts.clear();
    }
    if (!entry.accepted) return copy;
    for (Attempt& attempt : copy.attempts) attempt.bids.clear();  // the table is on the disk
    const Duration age = entry.retained ? retention.age_of(*entry.retained, now) : Duration{};
    copy.age_ms = std::min(static_cast<std::uint64_t>(count_ms(age)), task_age_max_ms);
    return copy;
}

// The size of a copy that does not go into a page; zero if it does.
std::size_t large_size_of(const Custody& entry) {
    const ByteView result = entry.held ? ByteView(entry.held->outcome.result) : ByteView();
    if (entry.contents) return std::min<std::size_t>(entry.contents->bytes, limits::result_bytes);
    const std::size_t bytes = entry.record.spec.payload.size() + result.size();
    const bool has_log = entry.head != nullptr && head_to_copy(entry) == entry.head;
    if (has_log) return bytes + encoded(*entry.head).size();
    return bytes > copy_small_bytes || is_piece_list(result) ? bytes : 0;
}

// Two offers of one key may each have left a record.  The epoch of the other one then keeps the
// earlier record from counting as unused, so that no withdrawal can erase that promise.
bool replaces_record(const Custody& entry, const TaskCopy& copy) {
    return copy.accepted || copy.record.first_epoch() < entry.record.first_epoch();
}

}  // namespace

bool Custodian::must_copy(const RecordTask& message) const {
    const Record& record = message.record;
    if (record.spec.key.empty() || STARLING_MUTANT(348, message.fresh, true)) return false;
    return members_.votes() && !entries_.contains(record.id) &&
           !tombstones_.covers(Tombstone::of(record));
}

// A key may be offered again once its task is no longer kept.  That offer begins a later life,
// which outranks the record at a voter that missed the end.
std::optional<std::uint32_t> Custodian::forgotten_life(const RecordTask& message) const {
    const Record& record = message.record;
    const auto life = tombstones_.last_life_of(record.id);
    if (!life || tombstones_.covers(Tombstone::of(record))) return life;
    const bool is_new = message.fresh && !entries_.contains(record.id);
    return is_new && record.home.life <= *life && *life < Epoch::last_life ? life : std::nullopt;
}

Verdict Custodian::on_wanted(const NodeId& from, const TasksWanted& message, BootTime now,
                             Effects& out) {
    if (!members_.counts(from, message.electorate) || !members_.votes()) return Verdict::refused;
    TasksGiven given{message};
    const Custody* entry = message.is_page ? nullptr : find(message.task);
    if (entry != nullptr && !entry->record.spec.key.empty()) {
        if (lacks_payload(*entry)) return await_payload(message.task, {from, message}, out);
        if (is_away(*entry)) return await(*entry, from, message, out);
        given.tasks.push_back(copy_from(*entry, retention_, now));
    }
    if (message.is_page) fill_page(given, now);
    tombstones_.add_to(given);
    out.send(from, given);
    return Verdict::done;
}

std::optional<TaskId> Custodian::first_after(const TaskId& task) const {
    std::optional<TaskId> first;
    const auto look_into = [&](const auto& tasks) {
        const auto next = tasks.upper_bound(task);
        if (next != tasks.end() && (!first || next->first < *first)) first = next->first;
    };
    look_into(entries_);
    look_into(dormant_.rows());
    look_into(archive_.rows());
    return first;
}

void Custodian::fill_page(TasksGiven& given, BootTime now) const {
    const std::size_t most = STARLING_BUGGIFY(pages_short) ? 2 : tasks_per_page;
    std::size_t scanned = 0;
    std::size_t bytes = 0;
    std::size_t large_bytes = 0;
    for (auto next = first_after(given.wanted.task); next; next = first_after(*next)) {
        const TaskId task = *next;
        const auto add_large = [&](std::size_t size, std::uint32_t life) {
            large_bytes += size;
            given.large.push_back({task, life});
        };
        if (const TaskRows::Row* row = dormant_.find(task)) {
            if (row->has_key()) add_large(row->bytes, dormant_.epoch_of(*row).life());
        } else if (const TaskArchive::Row* old = archive_.find(task)) {
            const auto size = std::min<std::size_t>(old->result_bytes, limits::result_bytes);
            if (old->has_key) add_large(size, old->life);
        } else if (const Custody& entry = entries_.at(task); !entry.record.spec.key.empty()) {
            const std::size_t size =
                std::max(large_size_of(entry), lacks_payload(entry) ? done_payload_bytes : 0);
            if (size > 0) add_large(size, entry.record.home.life);
            if (size == 0) {
                given.tasks.push_back(copy_from(entry, retention_, now));
                bytes += encoded(given.tasks.back()).size();
            }
        }
        const bool has_room = bytes < copies_page_bytes && given.tasks.size() < most &&
                              large_bytes < copies_large_bytes && given.large.size() < copies_large;
        if (has_room && ++scanned < copies_scanned) continue;
        given.through = task;
        return;
    }
}

bool Custodian::take_copy(const NodeId& from, const TaskCopy& copy, Moment now, Effects& out) {
    const TaskId& task = copy.record.id;
    if (const auto row = dormant_.rows().find(task); row != dormant_.rows().end()) {
        const Epoch own = dormant_.epoch_of(row->second);
        const bool is_later = !row->second.is_suspended || copy.highest > own ||
                              (copy.held && copy.highest.life() == own.life());
        if (is_later) dormant_.await(task, std::nullopt, out);
        return !is_later;
    }
    if (archive_.contains(task)) {
        if (archive_.has_life(task, copy.record.home.life)) return true;
        dormant_.await(task, std::nullopt, out);
        return false;
    }
    const Custody* known = find(task);
    const bool revives = known != nullptr && copy.record.home.revives(known->record.home);
    const bool is_behind = known != nullptr && !revives &&
                           (known->accepted || known->record.home.revives(copy.record.home));
    if (tombstones_.covers(Tombstone::of(copy.record))) return true;
    if (is_behind) return copy_head(copy, now.boot_time, out);
    const bool lacks = copy.held && long_results_.lacks(task, copy.held->outcome.result);
    if (lacks && !copy.accepted) {  // I10
        collect({task, copy.held->outcome.result, Need::custody, {from}}, std::nullopt,
                now.boot_time, out);
        return false;
    }
    STARLING_PROBE(task_copied);
    Custody& entry = entries_[task];
    if (revives) begin_life(entry, out);
    if (known == nullptr || revives || replaces_record(entry, copy)) {
        entry.record = copy.record;
        entry.withdrawn = false;
        entry.deadline.reset();
        if (copy.deadline_left > Duration{0}) entry.deadline = now.boot_time + copy.deadline_left;
        members_.update_custodians(entry.record);
    }
    merge_copy(entry, copy, now, out);
    if (lacks && entries_.contains(task)) {
        collect(wish_for(entries_.at(task), from, copy.held->outcome), std::nullopt, now.boot_time,
                out);
    }
    return copy_head(copy, now.boot_time, out);
}

void Custodian::merge_copy(Custody& entry, const TaskCopy& copy, Moment now, Effects& out) {
    const TaskId task = entry.record.id;
    const Epoch highest = STARLING_MUTANT(349, copy.highest, copy.record.first_epoch());
    entry.highest = std::max(entry.highest, highest);
    entry.shared = true;
    if (copy.held && (copy.accepted || !entry.held || entry.held->epoch < copy.held->epoch)) {
        entry.held = copy.held;
        long_results_.need_all(task, Need::custody);
    }
    merge(entry.attempts, copy.attempts);
    if (copy.accepted) {
        entry.finished_ms = copy.finished_ms;
        if (copy.age_ms && !copy.held->outcome.is_dead_letter()) {
            const std::chrono::milliseconds age{*copy.age_ms};
            entry.retained = retention_.add(task, entry.record.spec.skill, now.boot_time - age);
        }
        return finish(entry, now, out);
    }
    unfinished_.insert(task);
    keep_record(entry, out);
    keep_state(entry, now.boot_time, out);
    if (!orphans_.contains(task)) watch(entry, now.boot_time);
    ask_soon(entry, now.boot_time);  // the runner may have told only the former voters of its end
}

// Returns whether this custodian had the task as unfinished.
bool Custodian::erase_if_ended(const Tombstone& tombstone, BootTime now, Effects& out) {
    const Custody* entry = find(tombstone.task);
    Record dormant;
    if (dormant_.contains(tombstone.task)) {
        const TaskView shown = dormant_.view(tombstone.task, now);
        dormant = {shown.id, {}, shown.announcer, shown.offered_ms, {}, {}, {}};
        dormant.home.life = shown.epoch.life();
    } else if (entry == nullptr || entry->accepted) {
        return false;
    }
    if (!tombstone.covers(Tombstone::of(entry == nullptr ? dormant : entry->record))) return false;
    erase(tombstone.task, out);
    tombstones_.note_deleted_task(now);
    return true;
}

void Custodian::take_tombstone(const Tombstone& tombstone, BootTime now, Effects& out) {
    erase_if_ended(tombstone, now, out);
    const Custody* entry = find(tombstone.task);
    const TaskArchive::Row* row = archive_.find(tombstone.task);
    const bool is_kept = row != nullptr
                             ? Tombstone{tombstone.task, row->offer, row->life}.covers(tombstone)
                             : entry != nullptr && Tombstone::of(entry->record).covers(tombstone);
    if (!is_kept) tombstones_.add(tombstone, out);
}

Verdict Custodian::on_ended(const NodeId& from, const TasksEnded& message, BootTime now,
                            Effects& out) {
    if (!members_.counts(from, message.electorate)) return Verdict::not_invited;
    for (const Tombstone& each : message.ended) {
        if (erase_if_ended(each, now, out)) tombstones_.add(each, out);
    }
    tombstones_.confirm(from, message, now, out);
    return Verdict::done;
}

// Its retention has ended.
void Custodian::retire(const TaskId& task, Effects& out) {
    const Custody* entry = find(task);
    const bool is_shared =
        entry != nullptr && !entry->record.spec.key.empty() && members_.seats().size > 1;
    if (STARLING_MUTANT(350, is_shared, false)) tombstones_.add(Tombstone::of(entry->record), out);
    erase(task, out);
}

std::size_t Custodian::erase_keyed(Effects& out) {
    std::vector<TaskId> tasks;
    for (const auto& [task, entry] : entries_) {
        if (!entry.record.spec.key.empty()) tasks.push_back(task);
    }
    for (const auto& [task, row] : dormant_.rows()) {
        if (row.has_key()) tasks.push_back(task);
    }
    for (const auto& [task, row] : archive_.rows()) {
        if (row.has_key) tasks.push_back(task);
    }
    for (const TaskId& task : tasks) erase(task, out);
    alarms_.clear();
    const auto is_gone = [&](const TaskId& task) {
        return !entries_.contains(task) && !archive_.contains(task);
    };
    outlasting_.clear();
    dead_.remove_if(is_gone);
    std::erase_if(results_, is_gone);
    tombstones_.erase_all(out);
    return tasks.size();
}

void Custodian::on_seats() {
    for (auto& [task, entry] : entries_) {
        members_.update_custodians(entry.record);
        if (STARLING_MUTANT(393, entry.accepted, false)) finished_rows_.put(entry);
    }
    for (auto& [task, row] : dormant_.rows()) {
        if (row.has_key()) row.group = tally_group_of(members_.custodians_of_key(task), true);
    }
}

// Copies arrive in the order of their ids, and retention must drop the oldest first.
void Custodian::sort_finished() {
    std::vector<std::pair<std::uint64_t, TaskId>> ends;
    for (const TaskId& task : results_) ends.emplace_back(finished_ms_of(task), task);
    std::ranges::sort(ends);
    for (std::size_t i = 0; i < ends.size(); ++i) results_[i] = ends[i].second;
    dead_.sort_by([this](const TaskId& task) { return finished_ms_of(task); });
}

}  // namespace starling::auction
