// A voter's index of the waits of suspended tasks, and the tasks that it must look at.
//
//   a wait is added | its time has come | news on its topic ──> due, by this voter's rank
//
// Every voter indexes every suspended task. The first in the task's order of custodians looks at
// once, and each of the others half a second after the one before it.
//
// Invariants:
//   I1  A task is due when its waits are added, because their news may have come before.
//   I2  Tasks for which this voter ranks first are taken before the others.
//
// Not thread safe.
#pragma once

#include "auction/steps/step_log.hpp"
#include "auction/task/members.hpp"
#include "auction/task/timing.hpp"
#include "base/timers.hpp"

#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

namespace starling::auction {

class Alarms {
public:
    Alarms(const Members& members, const Timing& timing) : members_(members), timing_(timing) {}

    void add(const TaskId& task, const LogHead& head, BootTime now);
    // `head` is the one that was added.
    void remove(const TaskId& task, const LogHead& head);
    void clear();

    // While it is watched, a task is due when it ends.
    void watch_end(const TaskId& task, bool is_watched);

    void notify(std::uint64_t topic, BootTime now);
    [[nodiscard]] bool is_awaited(std::uint64_t topic) const;

    // Makes the task due at this time, plus the delay of this voter's rank, or sooner.
    void look_at(const TaskId& task, BootTime time);

    // The wall clock may have stepped, so call it before next_deadline().
    void on_tick(Moment now);
    [[nodiscard]] std::optional<TaskId> take_due(BootTime now);

    // `takes_due` is false while the caller has no room for a task.
    [[nodiscard]] std::optional<BootTime> next_deadline(bool takes_due) const;

private:
    using Index = std::set<std::pair<std::uint64_t, TaskId>>;

    const Members& members_;
    const Timing& timing_;
    Index by_time_;  // milliseconds since 1970
    Index by_topic_;
    std::array<Timers<TaskId>, 2> due_;  // I2
    Moment ticked_{};
};

}  // namespace starling::auction
