// Deadlines of a run that grow with the network latency of its plan.
//
// Pure functions: thread safe.
#pragma once

#include "sim/plan/plan.hpp"

namespace starling::sim {

// The one-way latency between the two hosts that are farthest apart, over all hops of a graph.
[[nodiscard]] Duration longest_way(const Plan& plan);

// The timeout of the clients' final requests.
[[nodiscard]] Duration last_timeout(const Plan& plan);

// When clients send their final requests.
[[nodiscard]] Duration survey_time(const Plan& plan);

// The time a group has to handle an event, from its publication or from the end of the faults.
[[nodiscard]] Duration handled_within(const Plan& plan);

// The rate of sim/clients/retry_load.hpp that a correct group handles within that time.
[[nodiscard]] std::uint32_t retry_rate(const Plan& plan);

// How long a durable task may stand still on a healed mesh.
[[nodiscard]] Duration resumed_within(const Plan& plan);

// How long work on healthy hosts may take during a fault (docs/concepts/failures.md).
[[nodiscard]] Duration progress_within(const Plan& plan);

// The size of the smallest electorate.
[[nodiscard]] std::size_t fewest_voters(const Plan& plan);

// How far the wall clocks of this many hosts may be ahead, plus how far they may be behind.
[[nodiscard]] Duration wall_clock_error(const Plan& plan, std::size_t hosts);

}  // namespace starling::sim
