// Custodian: compares its indexes and counters with its tasks (base/invariants.hpp).
#include "auction/custodian/custodian.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

bool is_among_dead(const Custody& entry) {
    return entry.accepted && entry.held && entry.held->outcome.is_dead_letter();
}

void check_ballot(const Custody& entry, Invariants& invariants) {
    invariants.require(!entry.accepted || entry.held, "Custodian: an ended task has an outcome");
    invariants.require(!entry.held || entry.held->epoch <= entry.highest,
                       "Custodian: no outcome is held above the highest epoch (I1)");
    invariants.require(entry.head == nullptr || entry.head->epoch <= entry.highest,
                       "Custodian: no step log is stored above the highest epoch (I11)");
    invariants.require(entry.accepted || !entry.contents,
                       "Custodian: only an ended task has contents on the disk alone (I8)");
}

}  // namespace

void Custodian::check(Invariants& invariants) const {
    std::size_t unfinished = 0;
    std::size_t timed = 0;
    std::size_t dead = 0;
    std::size_t retained = 0;
    std::uint64_t result_bytes = 0;
    std::uint64_t log_bytes = 0;
    for (const auto& [task, entry] : entries_) {
        invariants.require(entry.record.id == task, "Custodian: a task is filed under its id");
        check_ballot(entry, invariants);
        check_indexes(entry, invariants);
        if (!entry.accepted) ++unfinished;
        if (!entry.accepted && timers_.has(task)) ++timed;
        if (is_among_dead(entry)) ++dead;
        if (entry.retained) ++retained;
        if (entry.contents && entry.contents->is_result) result_bytes += entry.contents->bytes;
        log_bytes += entry.counted_log_bytes;
    }
    for (const auto& [task, row] : archive_.rows()) {
        invariants.require(!dormant_.contains(task), "Custodian: an archived task is not dormant");
        if (row.retained) ++retained;
        result_bytes += row.result_bytes;
        log_bytes += row.log_bytes;
    }
    invariants.require(unfinished_.size() == unfinished && timers_.size() == timed,
                       "Custodian: only unfinished tasks in memory are indexed and watched");
    invariants.require(std::ranges::includes(unfinished_, orphans_),
                       "Custodian: only an unfinished task is being adopted");
    invariants.require(retention_.size() == retained, "Custodian: retention counts each ticket");
    invariants.require(results_bytes_ == result_bytes, "Custodian: it counts its results' bytes");
    invariants.require(ended_log_bytes_ == log_bytes, "Custodian: it counts its ended logs' bytes");
    bool are_dead = dead_.size() == dead;
    for (std::size_t place = 0; are_dead && place < dead_.size(); ++place) {
        const Custody* entry = find(dead_[place]);
        are_dead = entry != nullptr && is_among_dead(*entry);
    }
    invariants.require(are_dead, "Custodian: the order of dead letters has exactly those");
    queues_.check(invariants);
    for (const TaskId& task : rehomed_) {
        const Custody* entry = find(task);
        invariants.require(entry != nullptr && entry->accepted,
                           "Custodian: only an ended task in memory is announced as moved");
    }
    for (const auto& [task, catch_up] : catch_ups_) {
        invariants.require(entries_.contains(task),
                           "Custodian: a task stays in memory while its steps are read");
    }
}

void Custodian::check_indexes(const Custody& entry, Invariants& invariants) const {
    const TaskId& task = entry.record.id;
    invariants.require(!is_on_disk(task), "Custodian: a task in memory has no row (I12, I14)");
    invariants.require(entry.indexed == (entry.is_suspended() ? entry.head : nullptr),
                       "Custodian: the alarms have the waits of a suspended task, and no others");
    const bool has_ended_log = entry.accepted && entry.head != nullptr;
    invariants.require(entry.counted_log_bytes == (has_ended_log ? entry.head->bytes : 0),
                       "Custodian: only the log of an ended task counts against the budget");
    if (!entry.accepted) {
        const Epoch& epoch = entry.highest;
        const bool is_vouched = entry.is_vouched && is_only_queued(entry) &&
                                !orphans_.contains(task) && queues_.watches(epoch.granter) &&
                                members_.is_boot(epoch.granter, epoch.boot);
        invariants.require(unfinished_.contains(task) && (timers_.has(task) || is_vouched),
                           "Custodian: an unfinished task is indexed and watched (I5)");
        invariants.require(!entry.row && !entry.retained && !payloads_.contains(task),
                           "Custodian: retention cannot evict any part of an unfinished task");
        return;
    }
    const auto rows = finished_rows_.rows();
    invariants.require(entry.row && *entry.row < rows.size() && rows[*entry.row].entry == &entry,
                       "Custodian: an ended task has its row among the finished ones");
    const bool expires =
        entry.retained ||
        (!is_among_dead(entry) && std::ranges::count(outlasting_, task, &Finished::task) > 0);
    invariants.require(expires != is_among_dead(entry),
                       "Custodian: an ended task expires unless it is a dead letter (I13)");
}

}  // namespace starling::auction
