#include "cli/dev/child.hpp"

#include "server/common/descriptor.hpp"

#include <fcntl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

namespace starling::cli {
namespace {

// In the child between fork and exec: only calls that are safe there.
[[noreturn]] void become(char* const* arguments, int log, pid_t parent, int death_signal) {
    sigset_t none{};
    ::sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    ::setpgid(0, 0);
    ::prctl(PR_SET_PDEATHSIG, death_signal);
    if (::getppid() != parent) ::_exit(exit_cannot_start);  // it died before prctl
    const int nothing = ::open("/dev/null", O_RDONLY);
    ::dup2(nothing, STDIN_FILENO);
    ::dup2(log, STDOUT_FILENO);
    ::dup2(log, STDERR_FILENO);
    ::execv("/proc/self/exe", arguments);
    ::_exit(exit_cannot_start);
}

}  // namespace

Result<Child> start_starling(const std::vector<std::string>& arguments, const std::string& log,
                             int death_signal) {
    const Descriptor output(::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
    if (!output.is_open()) {
        return tl::unexpected(system_error("open", log, errno));
    }
    std::vector<std::string> words{"starling"};
    words.insert(words.end(), arguments.begin(), arguments.end());
    const auto pointers = pointers_to(words);
    const pid_t parent = ::getpid();
    const pid_t pid = ::fork();
    if (pid < 0) return tl::unexpected(system_error("fork", "", errno));
    if (pid == 0) become(pointers.data(), output.get(), parent, death_signal);
    return Child(pid);
}

}  // namespace starling::cli
