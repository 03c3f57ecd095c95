// Watches the coordinators of the tasks that wait in a queue, without a timer for each.
//
//   dormant ──a page at a time──> ask the coordinator whether it still has the task
//   it vouches for the task under a version of its queue ──> ask only whether that version holds
//   the version is outdated ──> ask about each of its tasks again
//   coordinator gone ──> orphan ──a page at a time──> the custodian reads and adopts it
//
// Invariants:
//   I1  The skills of orphans take turns, and each skill's most urgent ones come first.
//   I2  The pages stop only while every dormant task is vouched for under a watched version.
//   I3  A coordinator has one watched version, for at least a period. A queue that keeps changing
//       therefore costs no more than one question about each task in a period.
//
// Not thread safe.
#pragma once

#include "auction/messages/messages.hpp"
#include "auction/task/members.hpp"
#include "auction/task/task_rows.hpp"
#include "auction/task/timing.hpp"
#include "base/invariants.hpp"
#include "base/timers.hpp"

#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace starling::auction {

class QueueWatch {
public:
    // All arguments outlive it.
    QueueWatch(const Members& members, const Timing& timing, const TaskRows& rows)
        : members_(members), timing_(timing), rows_(rows), look_at_(members.settled()) {}

    void on_members_changed() { seeks_orphans_ = true; }

    void on_row_added() { needs_pass_ = true; }

    // Returns false if another version of this coordinator is being watched.
    [[nodiscard]] bool watch_version(const NodeId& coordinator, std::uint64_t version,
                                     BootTime now);
    // Returns false if this version was not being watched.
    [[nodiscard]] bool forget_version(const NodeId& coordinator, std::uint64_t version);
    // A coordinator that must be asked now, with its version.
    [[nodiscard]] std::optional<std::pair<NodeId, std::uint64_t>> take_due_version(BootTime now);

    [[nodiscard]] bool watches(const NodeId& coordinator) const {
        return version_timers_.has(coordinator);
    }

    // Adds questions to coordinators, and returns up to `room` orphans.
    [[nodiscard]] std::vector<TaskId> on_tick(BootTime now, std::size_t room,
                                              std::map<NodeId, Progress>& questions);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    void check(Invariants& invariants) const;

private:
    [[nodiscard]] std::optional<BootTime> next_page() const;
    [[nodiscard]] bool is_vouched(const TaskRows::Row& row) const;
    [[nodiscard]] bool is_orphan(const TaskRows::Row& row, BootTime now) const;
    void seek_orphans(BootTime now);
    void ask_page(BootTime now, std::map<NodeId, Progress>& questions);

    const Members& members_;
    const Timing& timing_;
    const TaskRows& rows_;
    BootTime look_at_;
    BootTime ask_at_{};
    TaskId asked_;             // the last row of the previous page
    bool needs_pass_ = false;  // over all pages, after the present one
    bool is_pass_urgent_ = false;
    std::map<NodeId, std::uint64_t> versions_;  // by coordinator
    Timers<NodeId> version_timers_;
    bool seeks_orphans_ = true;
    std::vector<TaskId> orphans_;  // the last one is next
};

}  // namespace starling::auction
