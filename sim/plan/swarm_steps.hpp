// Durable tasks in the plans of the swarm (sim/clients/step_load.hpp).
//
// Pure functions: thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/swarm.hpp"

namespace starling::sim {

// Adds them to one plan in four, and changes nothing else.
void add_steps(Plan& plan, Rng rng);

// Replaces the load by durable tasks, by transactions and output, or by the clients of
// sim/clients/wall_load.hpp with room for few of their events. Another focus changes nothing.
void focus_load(Plan& plan, Focus focus, Rng rng);

}  // namespace starling::sim
