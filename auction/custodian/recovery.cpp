#include "auction/custodian/recovery.hpp"

#include "auction/auctions.hpp"
#include "auction/auctions_step.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace starling::auction {
namespace {

// All replicas of a finished task are equally far, except for their step logs.
template <class Replica>
auto progress_of(const Replica& replica) {
    const bool is_open = !replica.accepted;
    const HeadPtr head = head_to_copy(replica);
    return std::tuple(replica.record.home.life, replica.accepted,
                      is_open && replica.held ? replica.held->epoch : Epoch{},
                      head != nullptr ? head->epoch : Epoch{}, head != nullptr ? head->version : 0,
                      is_open ? replica.highest : Epoch{});
}

}  // namespace

void SalvagedTask::fill(ByteView stored) {
    if (!contents || !copy.held) return;
    if (contents->is_result) {
        copy.held->outcome.result = copy_of(stored);
    } else {
        copy.record.spec.payload = copy_of(stored);
        copy.record.spec.imprint = 0;
    }
    contents.reset();
}

std::optional<std::vector<Bytes>> SalvagedTask::whole_log() const {
    std::vector<Bytes> log;
    if (copy.head == nullptr) return log;
    if (segments.size() < copy.head->segments) return std::nullopt;
    Decoder decoder;
    for (std::uint64_t hash = copy.head->hash; log.size() < copy.head->segments;) {
        const auto segment = segments.find(hash);
        if (segment == segments.end()) return std::nullopt;
        hash = decoder.parse(log.emplace_back(segment->second)).uint();
    }
    std::ranges::reverse(log);
    return log;
}

bool SalvagedTask::is_ahead_of(const TaskCopy& other) const {
    return progress_of(copy) > progress_of(other);
}

bool SalvagedTask::is_ahead_of(const Custody& other) const {
    return progress_of(copy) > progress_of(other);
}

bool Custodian::is_behind(const SalvagedTask& task) const {
    const TaskCopy& copy = task.copy;
    if (task.contents && long_results_.is_partial({copy.record.id, task.contents->hash}))
        return true;
    if (const Custody* own = find(copy.record.id)) return task.is_ahead_of(*own);
    if (archive_.has_life(copy.record.id, copy.record.home.life)) return false;
    const auto row = dormant_.rows().find(copy.record.id);
    if (row == dormant_.rows().end()) return true;
    const Epoch own = dormant_.epoch_of(row->second);
    if (copy.record.home.life != own.life()) return copy.record.home.life > own.life();
    if (copy.accepted) return true;
    if (row->second.is_suspended) return copy.head != nullptr && copy.head->epoch > own;
    const std::pair log(row->second.log_round, row->second.version);
    return copy.held ||
           (copy.head != nullptr && std::pair(copy.head->epoch.round, copy.head->version) > log);
}

// A task whose steps are incomplete keeps those that this node has, and repeats the others.
void Custodian::take_salvaged(SalvagedTask task, Moment now, Effects& out) {
    TaskCopy& copy = task.copy;
    const TaskId id = copy.record.id;
    const auto log = task.whole_log();
    if (archive_.has_life(id, copy.record.home.life)) return;
    if (archive_.contains(id)) erase(id, out);
    if (dormant_.contains(id)) {
        if (!is_behind(task) || (!log && !copy.accepted)) return;
        erase(id, out);
    }
    // Nobody may have the pieces of a result that was not accepted.
    const bool lacks_pieces = copy.held && long_results_.lacks(id, copy.held->outcome.result);
    if (lacks_pieces && !copy.accepted) copy.held.reset();
    const HeadPtr head = std::exchange(copy.head, nullptr);
    take_copy(members_.self(), copy, now, out);
    const auto known = entries_.find(id);
    if (log && known != entries_.end() && wants_head(known->second, head)) {
        store_log(known->second, head, *log, now.boot_time, out);
    }
}

void Custodian::store_keyed(BootTime now, Effects& out) const {
    for (const auto& [task, entry] : entries_) {
        if (entry.record.spec.key.empty()) continue;
        keep_record(entry, out);
        persist_state(entry, now, out);
    }
}

// I2. The granter stays, so a runner that has survived keeps its task and its worker.
void Custodian::skip_rounds(BootTime now, Effects& out) {
    for (const TaskId& task : unfinished_) {
        Custody& entry = entries_.at(task);
        if (entry.record.spec.key.empty() && entry.record.custodians.size() > 1) continue;
        skip_rounds_of(entry, now, out);
    }
    for (const auto& [task, row] : dormant_.rows()) {
        if (dormant_.lists()[row.custodians].size() > 1) continue;
        unskipped_.insert(task);
        dormant_.await(task, std::nullopt, out);
    }
}

void Custodian::skip_rounds_of(Custody& entry, BootTime now, Effects& out) {
    const std::uint32_t room = Epoch::rounds_of_life - entry.highest.round % Epoch::rounds_of_life;
    entry.highest.round += std::min(rounds_skipped, room / 2);
    keep_state(entry, now, out);
}

void Copying::begin_complete(const JournalId& memory, std::uint64_t electorate, Effects& out) {
    memory_ = {memory, true, electorate};
    out.persist(Table::meta, starling::view_of(task_memory_key), memory_);
}

void Auctions::recover(const Seats& seats, SalvagedTasks salvaged, Moment now, Effects& out) {
    step(now, out, [&] {
        copying_.begin_complete(seats.memory, seats.number, out);
        for (const Tombstone& each : salvaged.tombstones) {
            custodian_.take_tombstone(each, now.boot_time, out);
        }
        custodian_.keep_all_finished(true);
        for (auto& [task, each] : salvaged.tasks)
            custodian_.take_salvaged(std::move(each), now, out);
        custodian_.sort_finished();
        custodian_.keep_all_finished(false);
        custodian_.skip_rounds(now.boot_time, out);
        custodian_.on_members_changed(now.boot_time);
    });
}

}  // namespace starling::auction
