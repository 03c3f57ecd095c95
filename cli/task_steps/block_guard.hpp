// Before a new step or wait in the block of a lock or reservation, a command opens the
// blocks that have ended, and gets the leases of the locks from the worker.
//
// Not thread safe.
#pragma once

#include "cli/task_steps/run_log.hpp"
#include "cli/terminal.hpp"
#include <starling/error.hpp>

#include <chrono>
#include <functional>
#include <string>
#include <vector>

namespace starling::cli {

inline constexpr const char* lock_fence_variable = "STARLING_LOCK_FENCE";
inline constexpr const char* lock_fences_variable = "STARLING_LOCK_FENCES";

// Sleeps, and does not return if the program is stopped.
using ProgramRest = std::function<void(std::chrono::milliseconds)>;

// A replayed call passes at once. This does not return if the task fails with lock_interrupted.
// Errors: those of the wait for a lock or a reservation.
[[nodiscard]] Result<void> guard_blocks(RunLog& log, const std::string& call, bool begins_block,
                                        Terminal& terminal, const ProgramRest& rest);

// Returns the variables with the fencing tokens. Error: scope_missing.
[[nodiscard]] Result<std::vector<std::string>> await_lock_leases(RunLog& log,
                                                                 const std::string& step,
                                                                 const ProgramRest& rest);

// It first waits for the steps that have begun under this opening of the lock.
void release_lock_lease(RunLog& log, const std::string& opening, const ProgramRest& rest);

}  // namespace starling::cli
