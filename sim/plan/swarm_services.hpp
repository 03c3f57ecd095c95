// Large values, schedules, limited skills, updates and trips in the plans of the swarm. Their
// clients are in sim/clients.
//
// Pure functions: thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/swarm.hpp"

namespace starling::sim {

// Adds each of them to some plans without a focus, and all but updates to those with
// Focus::services, unless a fault or another load rules it out. Changes nothing else.
// REQUIRES: the plan has its faults.
void add_services(Plan& plan, Focus focus, Rng rng);

}  // namespace starling::sim
