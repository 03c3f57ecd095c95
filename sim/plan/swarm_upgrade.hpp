// Adds a rolling upgrade to a randomized scenario.
//
//      hosts are upgraded one by one ──> finishes, each raced by a rollback or a cancellation
//      (some are rolled back and upgraded again; a finish may come too early)
//
// The last change of every host's release is an upgrade, so that a finish can succeed in the end.
//
// Pure functions: thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/plan.hpp"

namespace starling::sim {

// Does nothing to a plan that rolls a disk back, because that needs a period without restarts. The
// other faults stay as they are, and all faults stay in the order of time.
void upgrade_hosts(Plan& plan, Rng rng);

}  // namespace starling::sim
