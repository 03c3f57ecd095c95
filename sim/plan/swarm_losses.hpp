// Plans in which the mesh loses members: an operator removes one, or forces a recovery while most
// voters are away. Both may lose acknowledged data, so they replace most of the load with clients
// of their own (sim/clients/removal_load.hpp and sim/clients/recovery_load.hpp).
//
// Pure functions: thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/plan.hpp"

namespace starling::sim {

// Changes about one plan in thirty in each of these ways. REQUIRES: the plan is otherwise complete.
void lose_members(Plan& plan, Rng rng);

}  // namespace starling::sim
