#include "cli/exec/group_guard.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t guarded_groups_max = 4096;  // at one time; further ones are not guarded

// Runs after fork in a process with threads, so it makes only async-signal-safe calls.
[[noreturn]] void guard_groups(const Pipe& ends) {
    sigset_t all{};
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, nullptr);
    ::close(ends.in.get());
    ::dup2(ends.out.get(), STDIN_FILENO);
    ::closefrom(STDIN_FILENO + 1);
    std::array<pid_t, guarded_groups_max> groups{};
    pid_t change = 0;
    while (::read(STDIN_FILENO, &change, sizeof change) > 0) {
        auto* const entry = std::ranges::find(groups, std::max(-change, 0));
        if (entry != groups.end()) *entry = std::max(change, 0);
    }
    for (const pid_t group : groups) {
        if (group > 0) ::kill(-group, SIGKILL);
    }
    ::_exit(0);
}

}  // namespace

GroupGuard::GroupGuard() {
    auto ends = make_pipe();
    if (!ends) return;
    const pid_t pid = ::fork();
    if (pid == 0) guard_groups(*ends);
    if (pid < 0) return;
    ::setpgid(pid, pid);  // it must survive a signal to this process's group
    guard_ = Child(pid);
    to_ = std::move(ends->in);
}

void GroupGuard::send(pid_t change) const {
    while (to_.is_open() && ::write(to_.get(), &change, sizeof change) < 0 && errno == EINTR) {
    }
}

}  // namespace starling::cli
