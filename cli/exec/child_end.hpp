// Tells when a child ended, also where the system refuses pidfd_open: in containers whose seccomp
// profile does not know it, and on kernels before 5.3.
//
//   awaited() ──> poll(), for at most wait_ms() ──> has_ended()
//
// REQUIRES: nobody else waits for the child.  Not thread safe.
#pragma once

#include "server/common/descriptor.hpp"

#include <poll.h>
#include <sys/types.h>

namespace starling::cli {

class ChildEnd {
public:
    explicit ChildEnd(pid_t pid);

    // For poll().
    [[nodiscard]] pollfd awaited() const;

    // How long poll() may wait at most, of a time that is negative for ever.
    [[nodiscard]] int wait_ms(int most) const;

    // After poll() filled in what awaited() gave.  The child is still there to be reaped.
    [[nodiscard]] bool has_ended(const pollfd& polled) const;

private:
    pid_t pid_;
    Descriptor fd_;  // readable once it ended; none: it has to be asked
};

}  // namespace starling::cli
