// The clocks of the machine, read in one place.
//
// Thread safe.
#pragma once

#include "base/moment.hpp"

#include <chrono>

namespace starling::io {

[[nodiscard]] Moment read_clocks();

// For condition variables: `timeout` from now, or a hundred years if that is longer.
[[nodiscard]] std::chrono::steady_clock::time_point deadline_in(std::chrono::milliseconds timeout);

}  // namespace starling::io
