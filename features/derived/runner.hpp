// `starling feature serve`: a program computes the values of a feature.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/terminal.hpp"
#include <starling/error.hpp>

namespace starling::cli {

// Returns after a signal, or with the error that ended the server.
[[nodiscard]] Result<Exit> serve_feature_program(const Invocation& call, Terminal& terminal);

}  // namespace starling::cli
