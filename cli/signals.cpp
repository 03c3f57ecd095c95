#include "cli/signals.hpp"

#include "cli/standard_error.hpp"

#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>

namespace starling::cli {
namespace {

// As nohup leaves it.
bool is_hangup_ignored() {
    struct sigaction hangup {};

    return ::sigaction(SIGHUP, nullptr, &hangup) == 0 && hangup.sa_handler == SIG_IGN;
}

// A signal for a process group also comes through each parent that forwards it, such as an init or
// `timeout`. The copy must not count as the second signal, which ends a drain.
bool is_copy_of_sigterm(int number) {
    using Clock = std::chrono::steady_clock;
    constexpr std::chrono::milliseconds copies_within{250};
    static std::optional<Clock::time_point> last;  // of the process, like its signals
    if (number != SIGTERM) return false;
    if (last && Clock::now() - *last < copies_within) return true;
    last = Clock::now();
    return false;
}

}  // namespace

Result<Signals> Signals::block(std::initializer_list<int> numbers) {
    sigset_t set{};
    ::sigemptyset(&set);
    for (const int number : numbers) ::sigaddset(&set, number);
    if (std::ranges::find(numbers, SIGTERM) != numbers.end()) {
        ::sigaddset(&set, SIGHUP);
        guard_standard_error();
    }
    if (is_hangup_ignored()) ::sigdelset(&set, SIGHUP);
    if (::sigprocmask(SIG_BLOCK, &set, nullptr) != 0) {
        return tl::unexpected(system_error("sigprocmask", "", errno));
    }
    Descriptor fd(::signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC));
    if (!fd.is_open()) return tl::unexpected(system_error("signalfd", "", errno));
    return Signals(std::move(fd));
}

std::optional<int> Signals::take() const {
    signalfd_siginfo came{};
    if (::read(fd_.get(), &came, sizeof came) != sizeof came) return std::nullopt;
    const auto number = static_cast<int>(came.ssi_signo);
    if (is_copy_of_sigterm(number)) return take();
    if (number == SIGTERM || number == SIGINT || number == SIGHUP) begin_shutdown();
    return number;
}

}  // namespace starling::cli
