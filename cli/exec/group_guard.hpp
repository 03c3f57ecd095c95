// A helper process that kills process groups if this process dies, even by SIGKILL.
// PR_SET_PDEATHSIG reaches only a program itself, not the processes that it has started.
//
//   add(group), remove(group) ──pipe──> guard ──the pipe closes──> SIGKILL to each group
//
// If the guard cannot be started, add() and remove() do nothing.
//
// REQUIRES: SIGPIPE is ignored. Thread safe; add() may also be called between fork and exec.
#pragma once

#include "cli/exec/child.hpp"
#include "server/common/descriptor.hpp"

#include <sys/types.h>

namespace starling::cli {

class GroupGuard {
public:
    GroupGuard();

    void add(pid_t group) const { send(group); }

    // Call it before the group's leader is reaped, because its id can be reused afterwards.
    void remove(pid_t group) const { send(-group); }

private:
    void send(pid_t change) const;

    Descriptor to_;
    Child guard_;  // killed before the pipe closes, so the destructor spares the groups
};

}  // namespace starling::cli
