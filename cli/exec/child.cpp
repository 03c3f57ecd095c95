#include "cli/exec/child.hpp"

#include "cli/exec/group_guard.hpp"

#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <utility>

namespace starling::cli {
namespace {

constexpr int asked_every_ms = 50;

// One guard serves all programs of this process. It starts with the first of them.
const GroupGuard& program_guard() {
    static const GroupGuard guard;
    return guard;
}

// Runs between fork and exec, so it makes only async-signal-safe calls.
[[noreturn]] void become_program(char* const* words, char* const* variables,
                                 const std::array<int, 3>& files, bool has_own_group,
                                 const GroupGuard* guard) {
    if (has_own_group) ::setpgid(0, 0);
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    // The child adds itself, because the parent may be killed before it runs again.
    if (guard != nullptr) guard->add(::getpid());
    // Until exec, a signal would run the parent's handler instead of ending the program.
    for (int number = 1; number < NSIG; ++number) {
        struct sigaction action {};

        if (::sigaction(number, nullptr, &action) == 0 && action.sa_handler != SIG_IGN) {
            ::signal(number, SIG_DFL);
        }
    }
    sigset_t none{};
    ::sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    ::signal(SIGPIPE, SIG_DFL);
    ::dup2(files[0], STDIN_FILENO);
    ::dup2(files[1], STDOUT_FILENO);
    ::dup2(files[2], STDERR_FILENO);
    ::execvpe(words[0], words, variables);
    ::_exit(exit_cannot_start);
}

}  // namespace

std::vector<std::string> environment_with(const std::vector<std::string>& variables) {
    std::vector<std::string> all = variables;
    for (char** each = environ; *each != nullptr; ++each) {
        const std::string entry = *each;
        const std::string name = entry.substr(0, entry.find('=') + 1);
        const bool replaced = std::ranges::any_of(
            variables, [&](const std::string& variable) { return variable.starts_with(name); });
        if (!replaced) all.push_back(entry);
    }
    return all;
}

std::vector<char*> pointers_to(std::vector<std::string>& words) {
    std::vector<char*> pointers;
    pointers.reserve(words.size() + 1);
    for (std::string& word : words) pointers.push_back(word.data());
    pointers.push_back(nullptr);
    return pointers;
}

Child Child::start(std::vector<std::string> words, const std::vector<std::string>& variables,
                   const std::array<int, 3>& files, Group group) {
    std::vector<std::string> environment = environment_with(variables);
    const auto arguments = pointers_to(words);
    const auto variable_list = pointers_to(environment);
    const bool has_own_group = group != Group::inherited;
    const GroupGuard* guard = group == Group::guarded ? &program_guard() : nullptr;
    sigset_t all{};
    sigset_t before{};
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, &before);  // until the child has dropped the handlers
    const pid_t pid = ::fork();
    if (pid == 0)
        become_program(arguments.data(), variable_list.data(), files, has_own_group, guard);
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (pid > 0 && has_own_group) ::setpgid(pid, pid);  // before anybody signals the group
    Child child(pid);
    child.group_ = group;
    return child;
}

Child::Child(Child&& other) noexcept
    : pid_(std::exchange(other.pid_, 0)), group_(other.group_), end_(std::move(other.end_)) {}

Child& Child::operator=(Child&& other) noexcept {
    std::swap(pid_, other.pid_);
    std::swap(group_, other.group_);
    std::swap(end_, other.end_);
    return *this;
}

Child::~Child() {
    signal(SIGKILL);
    reap();
}

void Child::signal(int number) const {
    if (is_running()) ::kill(group_ == Group::inherited ? pid_ : -pid_, number);
}

pollfd Child::awaited() {
    if (!end_.is_open()) end_ = Descriptor(static_cast<int>(::syscall(SYS_pidfd_open, pid_, 0)));
    return {end_.get(), POLLIN, 0};
}

int Child::wait_ms(int most) const {
    if (end_.is_open()) return most;
    return most < 0 ? asked_every_ms : std::min(most, asked_every_ms);
}

bool Child::has_ended(const pollfd& polled) const {
    return end_.is_open() ? polled.revents != 0 : has_ended();
}

// The call fails if the system has reaped the child, which it does while SIGCHLD is ignored.
bool Child::has_ended() const {
    siginfo_t info{};
    const int flags = WEXITED | WNOHANG | WNOWAIT;
    return ::waitid(P_PID, static_cast<id_t>(pid_), &info, flags) != 0 || info.si_pid != 0;
}

bool Child::ends_within(int ms) {
    pollfd polled = awaited();
    ::poll(&polled, 1, ms);
    return has_ended(polled);
}

void Child::wait() const {
    siginfo_t info{};
    while (::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOWAIT) < 0 &&
           errno == EINTR) {
    }
}

ChildEnd Child::reap() {
    ChildEnd end;
    if (!is_running()) return end;
    if (group_ == Group::guarded) {
        wait();
        program_guard().remove(pid_);
    }
    int status = 0;
    while (::wait4(pid_, &status, 0, &end.used) < 0 && errno == EINTR) {
    }
    pid_ = 0;
    end_ = Descriptor();
    end.signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    end.code = end.signal != 0 ? 128 + end.signal : WEXITSTATUS(status);
    return end;
}

}  // namespace starling::cli
