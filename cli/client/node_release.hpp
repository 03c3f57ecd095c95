// Runs a command, and reports a node whose release this program does not support as node_too_old.
//
// The check costs one request, so only two cases make it: a command that serves others, before it
// starts, and any command whose request or response was not understood.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"

namespace starling::cli {

[[nodiscard]] Result<Exit> carry_out_with_release_check(const Invocation& call, Terminal& terminal);

}  // namespace starling::cli
