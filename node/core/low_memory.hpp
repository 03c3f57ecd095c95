// Which requests a node refuses while it is near its memory limit: those that add data which it
// would keep in memory. Work that has begun goes on, and so do events, which are on the disk.
//
// Errors: memory_low. Pure functions, thread safe.
#pragma once

#include "node/calls/transfer.hpp"
#include "node/calls/work.hpp"
#include "node/core/low_disk.hpp"
#include "node/kit/pools.hpp"
#include "node/kit/reserved.hpp"

#include <algorithm>
#include <concepts>

namespace starling::node {

template <class Ask>
[[nodiscard]] bool adds_to_memory(const Ask& ask) {
    if constexpr (std::same_as<Ask, WriteAsk>) {
        return std::ranges::any_of(ask.steps, [](const WriteStep& step) {
            const bool adds = step.action == WriteAction::put || step.action == WriteAction::add ||
                              step.action == WriteAction::patch ||
                              step.action == WriteAction::insert;
            if (step.only_checks) return false;
            return adds && !step.key.starts_with(reserved_prefix);  // the policy sets the limit
        });
    } else if constexpr (std::same_as<Ask, RegisterCasAsk>) {
        return !only_deletes(ask);
    } else if constexpr (std::same_as<Ask, TaskOfferAsk>) {
        return ask.task.within.empty();  // a running task may wait for the others
    } else {
        return std::same_as<Ask, ImportAsk>;
    }
}

[[nodiscard]] inline Error refusal_on_low_memory(const DriverHealth& health,
                                                 std::uint64_t setting) {
    return {ErrorCode::overloaded, "memory_low",
            "the node uses " + size_text(health.memory_used) + " of its " +
                size_text(health.memory_size(setting)) + " of memory, and takes no new data",
            "delete keys or tasks, or give the node more memory: starling doctor", Changed::no};
}

}  // namespace starling::node
