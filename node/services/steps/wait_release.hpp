// Ends what a wait has left open in the mesh, after its handler has given it up.
//
// Invariants:
//   I1  A release may be repeated, also by a later run.
//   I2  `done` runs once, and never inside the call.
//
// Not thread safe.
#pragma once

#include "auction/steps/step_log.hpp"
#include "node/kit/service_calls.hpp"

#include <functional>

namespace starling::node {

// With false, the release has to be repeated.
using WaitReleased = std::function<void(bool is_released, const Turn& turn)>;

// REQUIRES: it is a question or a subtask.
void release_wait(ServiceCalls& calls, const auction::Wait& wait, const WaitReleased& done);

}  // namespace starling::node
