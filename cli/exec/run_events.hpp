// starling run --on TYPE --group NAME -- CMD: each event of a group goes to a program, as JSON on
// its standard input, and what it prints is given out.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/terminal.hpp"
#include <starling/error.hpp>

namespace starling::cli {

// Serves until a signal, or an error that reconnecting does not cure. See runner.hpp.
[[nodiscard]] Result<Exit> run_events(const Invocation& call, Terminal& terminal);

}  // namespace starling::cli
