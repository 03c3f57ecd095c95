#include "cli/init_process.hpp"

#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <system_error>

namespace starling::cli {
namespace {

constexpr int killed_status_base = 128;

// A terminal signals its whole foreground group, so the command has this signal already, and a
// second one would end its drain. Only the leader of the session receives a hangup.
bool has_reached_command(const siginfo_t& signal) {
    return signal.si_code == SI_KERNEL && signal.si_signo != SIGHUP;
}

void reap_or_exit(pid_t command) {
    int status = 0;
    for (pid_t ended = 0; (ended = ::waitpid(-1, &status, WNOHANG)) > 0;) {
        if (ended != command) continue;
        ::_exit(WIFEXITED(status) ? WEXITSTATUS(status) : killed_status_base + WTERMSIG(status));
    }
}

[[noreturn]] void serve_as_init(pid_t command, const sigset_t& signals) {
    // A signal for the caller's process group then reaches the command only once. The leader of a
    // session cannot leave its group, and the command ignores the copy of its SIGTERM.
    ::setpgid(0, 0);
    while (true) {
        siginfo_t signal{};
        if (::sigwaitinfo(&signals, &signal) < 0) continue;
        if (signal.si_signo == SIGCHLD) {
            reap_or_exit(command);
        } else if (!has_reached_command(signal)) {
            ::kill(command, signal.si_signo);
        }
    }
}

}  // namespace

void fork_under_init() {
    if (::getpid() != 1) return;
    sigset_t all{};
    sigset_t before{};
    ::sigfillset(&all);
    ::sigprocmask(SIG_BLOCK, &all, &before);
    std::signal(SIGCHLD, SIG_DFL);  // if it were ignored, the command's status would be lost
    const pid_t command = ::fork();
    if (command < 0) throw std::system_error(errno, std::generic_category(), "cannot fork");
    if (command > 0) serve_as_init(command, all);
    ::sigprocmask(SIG_SETMASK, &before, nullptr);
}

}  // namespace starling::cli
