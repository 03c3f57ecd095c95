// Shapes a swarm plan so that its consumer groups and mailboxes can be judged.
//
// Pure function: thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/plan.hpp"

namespace starling::sim {

// Gives most plans room for all events, subjects with several publishers and enough time after the
// last fault; makes some plans busy. Does nothing to a plan without events.
// REQUIRES: models and load are chosen, faults are not: `healed_at` may move to an earlier time.
void shape_events(Plan& plan, Rng rng);

}  // namespace starling::sim
