// Hosts that come back at another address or stand behind relays, in some plans of a swarm.
//
// Pure function, thread safe.
#pragma once

#include "base/rng.hpp"
#include "sim/plan/plan.hpp"

namespace starling::sim {

// Half of the crashes become moves, but those of one host: a plan leaves one where it is.
void move_hosts(Plan& plan, Rng rng);

// A guest does not vote, and the simulator's relays stay members at one address.
[[nodiscard]] std::uint32_t guests_max(const Plan& plan);
void hide_hosts(Plan& plan, Rng rng);

}  // namespace starling::sim
