// The strict record of a reservation that a task owns or waits for (task_holds.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/limits.hpp"
#include "node/services/owned/owners.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::node {

// The name of each record begins with its task.
inline constexpr std::string_view task_hold_prefix = "starling/hold/";

// A place in the queue of a limit.
struct HoldPlace {
    std::uint64_t since_ms = 0;
    LimitAmount amount{};
    std::vector<TaskId> ancestors{};
    std::uint64_t until_ms = 0;  // 0: it has no timeout
    bool is_asking = false;      // a node may have granted the id

    // Then it waits even for an amount that is spent. Only a timeout asks for such a long wait.
    [[nodiscard]] bool awaits_next_period(const LimitState& limit) const {
        return limit.period != Duration{} && amount <= limit.amount &&
               std::cmp_greater(until_ms, limit.resets_ms);
    }

    STARLING_FIELDS(since_ms, amount, ancestors, until_ms, is_asking)
};

struct HoldGrant {
    LimitAmount amount{};
    std::uint64_t period = 0;

    STARLING_FIELDS(amount, period)
};

struct TaskHoldRecord {
    OwningRun run{};  // that wrote it last
    std::string limit{};
    std::string id{};
    std::optional<LimitAmount> spent{};
    bool is_closed = false;
    bool revises = false;  // only this task settles it, so `spent` replaces an earlier amount
    std::optional<HoldGrant> grant{};  // until the hold ends
    std::optional<HoldPlace> place{};
    bool is_unpaid = false;  // `spent` is the node's 0, which lapses if a run continues the block

    // Then it is certain that no node has granted the id.
    [[nodiscard]] bool only_waits() const { return place && !place->is_asking; }

    STARLING_FIELDS_LATER((run, limit, id, spent, is_closed, revises), grant, place, is_unpaid)
};

}  // namespace starling::node
