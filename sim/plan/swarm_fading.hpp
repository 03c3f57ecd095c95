// Marks and expiring keys in the plans of the swarm. Their clients are features/marks/load.hpp
// and sim/clients/expiry_load.hpp.
//
// Pure functions: thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/plan.hpp"

namespace starling::sim {

// Adds each of them to one plan in five that writes keys, and changes nothing else.
void add_marks_and_expiries(Plan& plan, Rng rng);

}  // namespace starling::sim
