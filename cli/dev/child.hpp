// A process of ours that dies with us.
//
// Not thread safe: started and waited for by the main thread, whose death is the signal.
#pragma once

#include "cli/exec/child.hpp"
#include <starling/error.hpp>

#include <csignal>
#include <string>
#include <vector>

namespace starling::cli {

// Starts this very program with these arguments, output appended to `log`, in its own process
// group. It gets `death_signal` when the calling thread ends, however that happens.
[[nodiscard]] Result<Child> start_starling(const std::vector<std::string>& arguments,
                                           const std::string& log, int death_signal = SIGKILL);

}  // namespace starling::cli
