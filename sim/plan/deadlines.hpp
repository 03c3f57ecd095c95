// Deadlines of a run that grow with the network latency of its plan.
//
// Pure functions: thread safe.
#pragma once

#include "sim/plan/plan.hpp"

namespace starling::sim {

// The one-way latency between the two hosts that are farthest apart.
[[nodiscard]] Duration longest_way(const Plan& plan);

// The timeout of the clients' final requests.
[[nodiscard]] Duration last_timeout(const Plan& plan);

// When clients send their final requests.
[[nodiscard]] Duration survey_time(const Plan& plan);

// The time a group has to handle an event, from its publication or from the end of the faults.
[[nodiscard]] Duration handled_within(const Plan& plan);

}  // namespace starling::sim
