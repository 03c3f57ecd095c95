#include "cli/exec/child_end.hpp"

#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>

namespace starling::cli {
namespace {

constexpr int asked_every_ms = 50;

}  // namespace

ChildEnd::ChildEnd(pid_t pid)
    : pid_(pid), fd_(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0))) {}

pollfd ChildEnd::awaited() const {
    return {fd_.get(), POLLIN, 0};
}

int ChildEnd::wait_ms(int most) const {
    if (fd_.is_open()) return most;
    return most < 0 ? asked_every_ms : std::min(most, asked_every_ms);
}

bool ChildEnd::has_ended(const pollfd& polled) const {
    if (fd_.is_open()) return polled.revents != 0;
    siginfo_t info{};
    const int flags = WEXITED | WNOHANG | WNOWAIT;
    return ::waitid(P_PID, static_cast<id_t>(pid_), &info, flags) == 0 && info.si_pid == pid_;
}

}  // namespace starling::cli
