// Turns a scenario of the swarm into one of a fleet. It has volatile poses, tasks without a quorum
// and voters that hand over. Many also have packet loss, changing addresses, relayed hosts, or an
// ephemeral host that never returns.
//
// Pure function, thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/plan.hpp"

namespace starling::sim {

// REQUIRES: the plan has all its other faults.
void focus_on_fleet(Plan& plan, Rng rng);

}  // namespace starling::sim
