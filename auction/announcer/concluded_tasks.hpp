// The tasks that have just ended at this coordinator. It notifies their custodians in batches, and
// shows the outcomes itself until the custodians have had time to learn them.
//
// Not thread safe.
#pragma once

#include "auction/announcer/work.hpp"
#include "auction/messages/messages.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"

#include <deque>
#include <map>
#include <optional>
#include <utility>

namespace starling::auction {

class ConcludedTasks {
public:
    struct Task {
        TaskView view;     // without the result
        StoreResult news;  // for custodians

        [[nodiscard]] TaskView with_result() const;
    };

    explicit ConcludedTasks(const Timing& timing) : timing_(timing) {}

    // Also answers the other nodes that watch the task.
    void add(const Work& work, const Outcome& outcome, TaskView view, BootTime now, Effects& out);

    [[nodiscard]] const Task* find(const TaskId& task) const;

    [[nodiscard]] const std::map<TaskId, Task>& all() const { return tasks_; }

    // The life that a new offer of this task begins.
    [[nodiscard]] std::uint32_t life_after(const TaskId& ended) const;

    void on_tick(BootTime now, Effects& out);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return notes_at_; }

private:
    void forget_old(BootTime now);
    void erase(const TaskId& task);
    void flush_notes(Effects& out);

    const Timing& timing_;
    std::map<TaskId, Task> tasks_;
    std::deque<std::pair<BootTime, TaskId>> order_;
    std::size_t result_bytes_ = 0;
    std::map<NodeId, Progress> notes_;
    std::optional<BootTime> notes_at_;
};

}  // namespace starling::auction
