#include "cli/exec/leased_child.hpp"

#include "cli/exec/child_end.hpp"
#include "cli/exec/group_guard.hpp"
#include "cli/exec/programs.hpp"
#include "cli/task_steps/run_log.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <optional>

namespace starling::cli {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

// One program with this process's input and output.  At a terminal it stays in this process's
// group, so that Ctrl-C and Ctrl-Z reach it; else it has a group of its own, which ends as a whole.
class Tenant {
public:
    [[nodiscard]] static Result<Tenant> start(std::vector<std::string> words,
                                              std::vector<std::string> environment) {
        const auto arguments = pointers_to(words);
        const auto variables = pointers_to(environment);
        const bool at_terminal = ::isatty(STDIN_FILENO) == 1;
        const pid_t pid = ::fork();
        if (pid == 0) become(arguments.data(), variables.data(), at_terminal);
        if (pid < 0) return tl::unexpected(system_error("fork", words[0], errno));
        if (!at_terminal) ::setpgid(pid, pid);  // before anybody signals the group
        return Tenant(pid, at_terminal);
    }

    [[nodiscard]] const ChildEnd& end() const { return ended_; }

    // Its own process group, or 0 if it has none.
    [[nodiscard]] pid_t group() const { return at_terminal_ ? 0 : pid_; }

    void signal(int number) const { ::kill(at_terminal_ ? pid_ : -pid_, number); }

    // The terminal sends Ctrl-C to the whole group.
    void pass_on(int number) const {
        if (!at_terminal_ || number != SIGINT) signal(number);
    }

    // REQUIRES: it has ended.  Its exit code; 128 and the signal that it died of.
    [[nodiscard]] int reap() const {
        int status = 0;
        while (::waitpid(pid_, &status, 0) < 0 && errno == EINTR) {
        }
        return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    }

private:
    Tenant(pid_t pid, bool at_terminal) : pid_(pid), at_terminal_(at_terminal), ended_(pid) {}

    // Between fork and exec: only calls that are safe there.
    [[noreturn]] static void become(char* const* words, char* const* variables, bool at_terminal) {
        constexpr int cannot_start = 127;
        sigset_t none{};
        ::sigemptyset(&none);
        ::pthread_sigmask(SIG_SETMASK, &none, nullptr);
        ::signal(SIGPIPE, SIG_DFL);
        if (!at_terminal) ::setpgid(0, 0);
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        ::execvpe(words[0], words, variables);
        ::_exit(cannot_start);
    }

    pid_t pid_;
    bool at_terminal_;
    ChildEnd ended_;
};

// Until the program ended.
TenantEnd watch_over(const Tenant& tenant, const LeaseKeeper& keeper, const Signals& signals) {
    TenantEnd end;
    std::optional<Clock::time_point> kill_at;
    while (true) {
        std::array<pollfd, 3> polled{
            {tenant.end().awaited(), {keeper.fd(), POLLIN, 0}, {signals.fd(), POLLIN, 0}}};
        const auto left = kill_at ? std::chrono::ceil<milliseconds>(*kill_at - Clock::now())
                                  : keeper.remaining() + 1ms;
        const int wait_ms = static_cast<int>(std::max(left, 0ms).count());
        ::poll(polled.data(), polled.size(), tenant.end().wait_ms(wait_ms));
        if (tenant.end().has_ended(polled[0])) break;
        if (polled[1].revents != 0) keeper.take_news();
        while (const auto number = signals.take()) {
            end.asked_to = true;
            tenant.pass_on(*number);
        }
        if (!end.lost && keeper.is_lost()) {
            end.lost = true;
            kill_at = Clock::now() + Programs::grace;
            tenant.signal(SIGTERM);
        } else if (kill_at && Clock::now() >= *kill_at) {
            tenant.signal(SIGKILL);
            kill_at = Clock::now() + Programs::grace;
        }
    }
    end.code = tenant.reap();
    const auto why = keeper.over();
    if (end.lost && why && entry_of(*why).exit == Exit::not_permitted) end.refusal = why;
    return end;
}

}  // namespace

Result<bool> wait_for_grant(const LeaseKeeper& keeper, const Signals& signals) {
    while (!keeper.held()) {
        if (const auto why = keeper.over()) return tl::unexpected<Error>(*why);
        std::array<pollfd, 2> polled{{{keeper.fd(), POLLIN, 0}, {signals.fd(), POLLIN, 0}}};
        ::poll(polled.data(), polled.size(), -1);
        keeper.take_news();
        if (signals.take()) return false;
    }
    return true;
}

Result<TenantEnd> run_tenant(const std::vector<std::string>& words,
                             const std::vector<std::string>& variables, const LeaseKeeper& keeper,
                             const Signals& signals) {
    const auto pin = RunLog::pin();  // a suspension would release the lease
    const auto tenant = Tenant::start(words, environment_with(variables));
    if (!tenant) return tl::unexpected(tenant.error());
    // The guard inherits the connection, so the node releases the lease only after the kill.
    std::optional<GroupGuard> guard;
    if (tenant->group() != 0) guard.emplace(GroupGuard::Files::inherited).add(tenant->group());
    return watch_over(*tenant, keeper, signals);
}

Result<Exit> verdict_of(const TenantEnd& end, const std::string& lease,
                        const std::string& program) {
    if (end.refusal) {
        return failure(
            end.refusal->code, end.refusal->name,
            fmt::format("{}, so lease {} was lost and {} was stopped", end.refusal->message,
                        shell_word(printable(lease)), shell_word(printable(program))),
            end.refusal->hint, Changed::unknown);
    }
    if (end.lost) {
        return failure(ErrorCode::conflict, "lease_lost",
                       fmt::format("lease {} was lost while {} ran, so the program was stopped",
                                   shell_word(printable(lease)), shell_word(printable(program))),
                       "see starling status; systems that check the fencing token are safe",
                       Changed::unknown);
    }
    if (end.asked_to) return Exit::interrupted;
    if (end.code == 0) return Exit::ok;
    return failure(
        ErrorCode::failed, "program_failed",
        fmt::format("{} ended with exit code {}", shell_word(printable(program)), end.code), "",
        Changed::unknown);
}

}  // namespace starling::cli
