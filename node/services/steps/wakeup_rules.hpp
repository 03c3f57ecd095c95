// Decides what becomes of a suspended task, given a test of each of its waits.
//
//   waits of a handler   any has ended ──> it runs
//   `at` and `after`     all have ended ──> it runs, or `when` ends it; results are recorded early
//   a check              accepted ──> done;  rejected ──> it runs again, or is dead-lettered
//
// Pure function, thread safe.
#pragma once

#include "node/services/steps/wait_probes.hpp"

#include <optional>
#include <vector>

namespace starling::node {

// `probed` has one item for each wait of the head. Nothing: the task stays as it is.
[[nodiscard]] std::optional<auction::Wakeup> wakeup_for(const auction::Custody& task,
                                                        std::vector<Probed> probed);

}  // namespace starling::node
