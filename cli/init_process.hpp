// The duties of process 1, which the program is as the entry point of a container.
//
// The kernel makes process 1 the parent of all orphans, and drops each signal for which it has no
// handler. So the command runs in a child, where it behaves as it does anywhere else.
#pragma once

namespace starling::cli {

// In process 1 this returns only in the child. The parent forwards signals, reaps orphans, and
// exits with the child's status, or with 128 plus the signal that killed it. Any other process
// returns at once. Call it before the first thread starts. Throws std::system_error if fork fails.
void fork_under_init();

}  // namespace starling::cli
