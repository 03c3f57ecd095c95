// Decides about the calls that a run holds because it has not reached all of its records.
//
//   held ──declared as added──> admitted
//     └──the run has settled──> paired with a record that is marked "reuse", or the run stops
//
// Invariants:
//   I1  The same request gets the same report again.
//   I2  No call is paired while another branch could still make the record's own call.
//
// Thread safe for different takeovers.
#pragma once

#include "auction/steps/builds.hpp"
#include "node/calls/builds.hpp"

namespace starling::node {

// Error: step_malformed.
[[nodiscard]] Result<AdmitReport> admit_held(auction::Takeover& takeover, const TaskId& task,
                                             const HeldCalls& held);

}  // namespace starling::node
