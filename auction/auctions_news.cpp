// Auctions: the news for the node, and the gauges.
#include "auction/auctions.hpp"

namespace starling::auction {

std::vector<Acknowledged> Auctions::take_acknowledged() {
    return announcer_.take_acknowledged();
}

std::vector<Finished> Auctions::take_finished() {
    return pickups_.take<Finished>();
}

std::vector<CancelAnswer> Auctions::take_cancelled() {
    return pickups_.take<CancelAnswer>();
}

std::vector<Awarded> Auctions::take_awarded() {
    return announcer_.take_awarded();
}

std::vector<Shown> Auctions::take_shown() {
    return pickups_.take<Shown>();
}

std::vector<Listed> Auctions::take_listed() {
    return ledger_.take_listed();
}

std::vector<Assignment> Auctions::take_assignments() {
    return participant_.take_assignments();
}

std::vector<Stopped> Auctions::take_stopped() {
    return participant_.take_stopped();
}

std::vector<Settled> Auctions::take_settled() {
    return participant_.take_settled();
}

OpenTasks::Counts Auctions::open_tasks() const {
    OpenTasks::Counts counts = announcer_.open_tasks().counts();
    for (const auto& [skill, count] : announcer_.stored().skills().counts()) counts[skill] += count;
    return counts;
}

bool Auctions::is_on_disk_with_key(const TaskId& task) const {
    const TaskRows::Row* row = custodian_.dormant().find(task);
    if (row == nullptr) row = announcer_.stored().find(task);
    return row != nullptr && row->has_key();
}

void Auctions::check(Invariants& invariants) const {
    custodian_.check(invariants);
    participant_.check(invariants);
}

Gauges Auctions::gauges() const {
    const std::size_t suspended = custodian_.dormant().suspended_count();
    const std::size_t queued = custodian_.dormant().rows().size() - suspended;
    return {announcer_.open_count(),
            announcer_.waiting_count(),
            participant_.running_count(),
            participant_.reporting_count(),
            custodian_.unfinished_count() + queued,
            custodian_.finished_count(),
            suspended};
}

}  // namespace starling::auction
