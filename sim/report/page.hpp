// A run as one HTML page in the console's design. It loads nothing and runs no script.
//
// The page also holds its contents as JSON, in the element with the id `starling-report`. The
// console reads only that (console/src/screens/simulations/report.ts), so change both together.
//
// Pure function: thread safe.
#pragma once

#include "sim/run.hpp"

#include <string>
#include <string_view>

namespace starling::sim {

struct Sheet;

// Made by CMake from console/src/styles.
extern const std::string_view report_style;

[[nodiscard]] std::string page_of(const Sheet& sheet);

// `again` is the command that repeats the run.
[[nodiscard]] std::string page_of(const ToldRun& run, const std::string& again);

}  // namespace starling::sim
