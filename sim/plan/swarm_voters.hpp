// Plans in which the voters change: an operator asks for other numbers of them, and hosts stay away
// for long enough to be replaced, in some plans for good.
//
// Pure functions: thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/plan.hpp"

namespace starling::sim {

// Does nothing to a plan that loses a disk, or that has fewer than three nodes.  The faults of the
// plan stay in the order of time.
void change_voters(Plan& plan, Rng rng);

}  // namespace starling::sim
