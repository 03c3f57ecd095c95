// The interface through which a voter's services find due suspended tasks, and wake them.
//
// Not thread safe.
#pragma once

#include "auction/announcer/announcer.hpp"
#include "auction/custodian/custodian.hpp"

#include <optional>
#include <vector>

namespace starling::auction {

class Auctions;

class Duties {
public:
    explicit Duties(Auctions& core);

    // Up to `room` tasks whose waits may have ended, whose parent may have ended, or that have
    // ended and may have open questions. The node decides which it is.
    [[nodiscard]] std::vector<Custody> take_due(std::size_t room, Moment now, Effects& out) {
        return custodian_.take_due(room_for_wakeups(room), now, out);
    }

    [[nodiscard]] std::optional<BootTime> next_due(std::size_t room) const {
        return custodian_.next_due(room_for_wakeups(room));
    }

    // Asks the voters to wake a task that is suspended under this epoch. They send no reply.
    void rouse(const TaskId& task, const Epoch& epoch, Effects& out) const;

    // Does nothing if the task has changed since take_due() gave `custody`.
    void wake(Custody custody, Wakeup wakeup, Moment now, Effects& out);

    // Asks the other voters for a task with a key that this one lacks. Does nothing elsewhere.
    void copy_task(const TaskId& task, Moment now, Effects& out);

    [[nodiscard]] bool votes() const { return members_.votes(); }

    [[nodiscard]] Alarms& alarms() { return custodian_.alarms(); }

    [[nodiscard]] const Custodian& custodian() const { return custodian_; }

private:
    // The others stay on the disk until workers have taken these.
    [[nodiscard]] std::size_t room_for_wakeups(std::size_t wanted) const {
        return announcer_.woken_count() < limits::auctions_open ? wanted : 0;
    }

    Auctions& core_;
    const Members& members_;
    Custodian& custodian_;
    Announcer& announcer_;
};

}  // namespace starling::auction
