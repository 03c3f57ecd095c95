// Durable tasks in the plans of the swarm (sim/clients/step_load.hpp).
//
// Pure functions: thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/plan.hpp"

namespace starling::sim {

// Adds them to one plan in four, and changes nothing else.
void add_steps(Plan& plan, Rng rng);

// Makes them the only load, with room for their events. Most such plans get the cheaper disk model.
void focus_on_steps(Plan& plan, Rng rng);

// Makes the clients of sim/clients/wall_load.hpp the only load, with room for few of their events.
void focus_on_walls(Plan& plan, Rng rng);

}  // namespace starling::sim
