// Watches the coordinators of the dormant tasks that wait in a queue, without a timer for each.
//
//   a page at a time ──> ask the coordinator whether it still has the task
//   coordinator gone ──> orphan ──a page at a time──> the custodian reads and adopts it
//
// Invariants:
//   I1  The skills of orphans take turns, and each skill's most urgent ones come first.
//
// Not thread safe.
#pragma once

#include "auction/messages/messages.hpp"
#include "auction/task/members.hpp"
#include "auction/task/task_rows.hpp"
#include "auction/task/timing.hpp"

#include <map>
#include <optional>
#include <vector>

namespace starling::auction {

class QueueWatch {
public:
    // All arguments outlive it.
    QueueWatch(const Members& members, const Timing& timing, const TaskRows& rows)
        : members_(members), timing_(timing), rows_(rows), look_at_(members.settled()) {}

    void on_members_changed() { seeks_orphans_ = true; }

    // Adds questions to coordinators, and returns up to `room` orphans.
    [[nodiscard]] std::vector<TaskId> on_tick(BootTime now, std::size_t room,
                                              std::map<NodeId, Progress>& questions);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    [[nodiscard]] bool is_orphan(const TaskRows::Row& row, BootTime now) const;
    void seek_orphans(BootTime now);
    void ask_page(BootTime now, std::map<NodeId, Progress>& questions);

    const Members& members_;
    const Timing& timing_;
    const TaskRows& rows_;
    BootTime look_at_;
    BootTime ask_at_{};
    TaskId asked_;  // the last row of the previous page
    bool seeks_orphans_ = true;
    std::vector<TaskId> orphans_;  // the last one is next
};

}  // namespace starling::auction
