// The networks of swarm plans in which not every pair has a fast link.
//
// Pure functions: thread safe.
#pragma once

#include "sim/plan/swarm.hpp"

namespace starling::sim {

// Call it last. With Focus::graphs the plan always gets a graph.
void shape_network(Plan& plan, Focus focus);

}  // namespace starling::sim
