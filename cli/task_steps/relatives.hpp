// The processes around a command inside a program of `starling run`, as /proc shows them.
//
// Thread safe.
#pragma once

#include <sys/types.h>

namespace starling::cli {

// Whether this command runs under timeout(1), which is not the worker's program itself.
[[nodiscard]] bool has_time_limit(pid_t worker);

// Whether the program has a process that does not merely wait for this command.
[[nodiscard]] bool has_other_branch(pid_t worker);

}  // namespace starling::cli
