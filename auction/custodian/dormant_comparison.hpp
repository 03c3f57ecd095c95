// A dormant task has no coordinator to ask, so voters compare its epoch with each other. That is
// how a voter learns of a cancellation that it has missed.
//
// Not thread safe.
#pragma once

#include "auction/custodian/dormant_tasks.hpp"
#include "auction/task/members.hpp"
#include "base/effects.hpp"

#include <algorithm>
#include <optional>

namespace starling::auction {

class DormantComparison {
public:
    DormantComparison(const Members& members, const DormantTasks& dormant)
        : members_(members), dormant_(dormant) {}

    // A task is about to become dormant.
    void before_put(BootTime now);

    void bring_forward(BootTime time) { compare_at_ = std::min(compare_at_, time); }

    void on_tick(BootTime now, Effects& out);

    [[nodiscard]] std::optional<BootTime> next_deadline() const {
        return is_needed() ? std::optional(compare_at_) : std::nullopt;
    }

private:
    [[nodiscard]] bool is_needed() const;

    const Members& members_;
    const DormantTasks& dormant_;
    TaskId compared_;  // the last task of the previous page
    BootTime compare_at_{};
};

}  // namespace starling::auction
