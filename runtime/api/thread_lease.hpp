// The lease of a task's lock for a handler that blocks its thread. The backend's thread takes the
// renewals, so they do not depend on Node::poll.
//
// Thread safe.
#pragma once

#include "base/moment.hpp"
#include "runtime/api/task_blocks.hpp"
#include "runtime/backend/backend.hpp"

#include <atomic>
#include <functional>
#include <memory>
#include <string>

namespace starling::detail {

struct LeasingRun {
    std::weak_ptr<io::Backend> backend{};
    std::shared_ptr<const std::atomic<TaskStop>> stop{};
    Duration grace{};  // after a stop; then a handler that hangs no longer blocks the lock
};

// Blocks until the lease is granted, and calls `meanwhile` regularly.
// Errors: task_ended if the run is stopped first, and those of calls::lease_hold.
[[nodiscard]] Result<std::unique_ptr<LockLease>> hold_in_thread(
    const LeasingRun& run, const std::string& key, const std::function<void()>& meanwhile);

}  // namespace starling::detail
