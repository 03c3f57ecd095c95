// What a run records when it opens a wait, so that every later run continues the same wait.
//
// Thread safe.
#pragma once

#include "node/services/steps/run_steps.hpp"

#include <cstdint>

namespace starling::node {

// Whether a later run needs to know how the wait began.
[[nodiscard]] bool needs_opening(const TaskWait& wait);

// REQUIRES: the run has claimed the name of the wait.
[[nodiscard]] auction::Wait first_wait_of(const TaskWait& request, const RunSteps& run,
                                          std::uint64_t now_ms);

}  // namespace starling::node
