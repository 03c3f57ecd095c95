#include "auction/recovery.hpp"

#include "auction/auctions.hpp"
#include "auction/auctions_step.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace starling::auction {
namespace {

// All replicas of a finished task are equally far.
template <class Replica>
auto progress_of(const Replica& replica) {
    const bool is_open = !replica.accepted;
    return std::tuple(replica.record.home.life, replica.accepted,
                      is_open && replica.held ? replica.held->epoch : Epoch{},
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

bool SalvagedTask::is_ahead_of(const TaskCopy& other) const {
    return progress_of(copy) > progress_of(other);
}

bool SalvagedTask::is_ahead_of(const Custody& other) const {
    return progress_of(copy) > progress_of(other);
}

void Custodian::store_keyed(BootTime now, Effects& out) const {
    for (const auto& [task, entry] : entries_) {
        if (entry.record.spec.key.empty()) continue;
        keep_record(entry, out);
        keep_state(entry, now, out);
    }
}

// I2. The granter stays, so a runner that has survived keeps its task and its worker.
void Custodian::skip_rounds(BootTime now, Effects& out) {
    for (const TaskId& task : unfinished_) {
        Custody& entry = entries_.at(task);
        if (entry.record.spec.key.empty() && entry.record.custodians.size() > 1) continue;
        const std::uint32_t room =
            Epoch::rounds_of_life - entry.highest.round % Epoch::rounds_of_life;
        entry.highest.round += std::min(rounds_skipped, room / 2);
        keep_state(entry, now, out);
    }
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
        for (auto& [task, each] : salvaged.tasks) {
            TaskCopy& copy = each.copy;
            // Nobody may have the pieces of a result that was not accepted.
            const bool is_in_pieces = copy.held && is_piece_list(copy.held->outcome.result);
            if (is_in_pieces && !copy.accepted) copy.held.reset();
            custodian_.take_copy(members_.self(), copy, now, out);
        }
        custodian_.sort_finished();
        custodian_.keep_all_finished(false);
        custodian_.skip_rounds(now.boot_time, out);
        custodian_.on_members_changed(now.boot_time);
    });
}

}  // namespace starling::auction
