#include "auction/retention/finished_tasks.hpp"

#include "auction/custodian/custodian.hpp"

#include <algorithm>

namespace starling::auction {

// The offer of a task with a key may reach only a majority of the voters, but its first two.
std::uint32_t tally_group_of(std::span<const NodeId> custodians, bool has_key) {
    if (has_key) custodians = custodians.first(std::min<std::size_t>(custodians.size(), 2));
    std::uint32_t group = 0;
    for (const NodeId& node : custodians) group += static_cast<std::uint32_t>(node.prefix());
    return group;
}

TaskBrief brief_of(const Custody& entry) {
    const Record& record = entry.record;
    TaskBrief brief{record.id, record.offered_ms, entry.highest.life(),
                    tally_group_of(record.custodians, !record.spec.key.empty())};
    if (entry.accepted && entry.held) {
        brief.state = state_of(entry.held->outcome);
        brief.dropped = entry.held->outcome.dropped;
    }
    return brief;
}

void FinishedTasks::put(Custody& entry) {
    if (!entry.row && free_.empty()) {
        free_.push_back(static_cast<std::uint32_t>(rows_.size()));
        rows_.emplace_back();
    }
    if (!entry.row) {
        entry.row = free_.back();
        free_.pop_back();
    }
    rows_[*entry.row] = {brief_of(entry), &entry};
}

void FinishedTasks::remove(Custody& entry) {
    if (!entry.row) return;
    rows_[*entry.row] = {};
    free_.push_back(*entry.row);
    entry.row.reset();
}

}  // namespace starling::auction
