// Faults that last for most of a plan: a disk that hangs, or a single broken link. Other plans
// repair them too soon to show whether the healthy hosts go on meanwhile.
//
// Pure functions, thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/swarm.hpp"

namespace starling::sim {

// Adds one or two of them to the other faults, or makes them the only faults and adds the clients
// of sim/clients/progress_load.hpp. It leaves alone the plans whose members, voters or releases
// change, because those count on certain hosts.
void let_faults_last(Plan& plan, Focus focus, Rng rng);

}  // namespace starling::sim
