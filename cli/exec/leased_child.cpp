#include "cli/exec/leased_child.hpp"

#include "cli/exec/process_tree.hpp"
#include "cli/exec/programs.hpp"
#include "cli/task_steps/run_log.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>
#include <poll.h>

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

// Returns when the program and all that it has started have ended.
TenantEnd watch_over(ProcessTree& tree, const LeaseKeeper& keeper, const Signals& signals) {
    Child& tenant = tree.reaper();
    TenantEnd end;
    std::optional<Clock::time_point> kill_at;
    while (true) {
        std::array<pollfd, 3> polled{
            {tenant.awaited(), {keeper.fd(), POLLIN, 0}, {signals.fd(), POLLIN, 0}}};
        const auto left = kill_at ? std::chrono::ceil<milliseconds>(*kill_at - Clock::now())
                                  : keeper.remaining() + 1ms;
        const int wait_ms = static_cast<int>(std::max(left, 0ms).count());
        ::poll(polled.data(), polled.size(), tenant.wait_ms(wait_ms));
        if (tenant.has_ended(polled[0])) break;
        if (polled[1].revents != 0) keeper.take_news();
        while (const auto number = signals.take()) {
            end.asked_to = true;
            tree.signal(*number);
        }
        if (!end.lost && keeper.is_lost()) {
            end.lost = true;
            kill_at = Clock::now() + Programs::grace;
            tree.signal(SIGTERM);
        } else if (kill_at && Clock::now() >= *kill_at) {
            tree.signal(SIGKILL);
            kill_at = Clock::now() + Programs::grace;
        }
    }
    end.code = tenant.reap().code;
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
    ProcessTree tree(words, variables);
    if (!tree.reaper().is_running()) return tl::unexpected(system_error("fork", words[0], errno));
    return watch_over(tree, keeper, signals);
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
