// starling run --vote and --on-conflict: a program answers an agent's consultations.
//
//   `asked` event ──data on standard input──> program ──exit 0: its output is the answer
//                                                     ──anything else: the agent has no answer
//
// A program is stopped when its request is withdrawn or times out.
#pragma once

#include "cli/command.hpp"
#include "cli/terminal.hpp"
#include <starling/error.hpp>

namespace starling::cli {

// Whether the call has one of these options.
[[nodiscard]] bool answers_consultations(const Invocation& call);

[[nodiscard]] Result<Exit> run_consultations(const Invocation& call, Terminal& terminal);

}  // namespace starling::cli
