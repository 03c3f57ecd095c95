// Faults that last for most of a plan: a disk that hangs, or a single broken link. Other plans
// repair them too soon to show whether the healthy hosts go on meanwhile.
//
// Pure functions, thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/plan.hpp"

namespace starling::sim {

// Adds one such fault, and at times a second one, to whatever else goes wrong.
void add_lasting_faults(Plan& plan, Rng rng);

// Makes them the only faults, and adds the clients of sim/clients/progress_load.hpp. It leaves
// plans alone that are about an upgrade or a change of the voters or members.
void judge_progress(Plan& plan, Rng rng);

}  // namespace starling::sim
