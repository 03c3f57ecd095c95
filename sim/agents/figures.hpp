// The public figures of a run, from what its chronicle and its timings have collected.
//
// Pure functions: thread safe.
#pragma once

#include "sim/report/chronicle.hpp"
#include "sim/report/timings.hpp"
#include <starling/sim_figures.hpp>

namespace starling::sim {

[[nodiscard]] agents::PeriodTimes period_times_of(const PeriodSamples& samples);

// Without the scenario's own figures and latencies.
[[nodiscard]] agents::Figures figures_of(const Story& story, const RunTimes& times);

}  // namespace starling::sim
