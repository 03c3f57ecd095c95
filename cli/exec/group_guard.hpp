// A helper process that kills process groups if this process dies, even by SIGKILL.
// PR_SET_PDEATHSIG reaches only a program itself, not the processes that it has started.
//
//   add(group), remove(group) ──pipe──> guard ──the pipe closes──> SIGKILL to each group
//
// If the guard cannot be started, add() and remove() do nothing.
//
// REQUIRES: SIGPIPE is ignored. Thread safe; add() may also be called between fork and exec.
#pragma once

#include "server/common/descriptor.hpp"

#include <sys/types.h>

#include <cstdint>

namespace starling::cli {

class GroupGuard {
public:
    // With `inherited`, the connections of this process stay open until the groups are killed.
    enum class Files : std::uint8_t { closed, inherited };

    explicit GroupGuard(Files files);
    GroupGuard(const GroupGuard&) = delete;
    GroupGuard& operator=(const GroupGuard&) = delete;
    ~GroupGuard();  // ends the guard, and spares the groups

    void add(pid_t group) const { send(group); }

    // Call it before the group's leader is reaped, because its id can be reused afterwards.
    void remove(pid_t group) const { send(-group); }

private:
    void send(pid_t change) const;

    Descriptor to_;
    pid_t pid_ = -1;
};

}  // namespace starling::cli
