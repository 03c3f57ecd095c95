#include "cli/task_steps/step_process.hpp"

#include "base/limits.hpp"
#include "cli/exec/child.hpp"
#include "cli/exec/programs.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <utility>

namespace starling::cli {
namespace {

using StepClock = std::chrono::steady_clock;

constexpr int exit_of_late_step = 124;  // as with timeout(1)

// Another run gets the lease of the lock soon after it is lost here.
constexpr std::chrono::milliseconds grace_without_lock{100};

// Unlike Child::start(), it keeps the signal mask, and the death of this process sends SIGTERM.
Child start_in_this_group(const StepProcess& process, int input, int output) {
    std::vector<std::string> words = process.words;
    std::vector<std::string> environment = environment_with(process.variables);
    const auto arguments = pointers_to(words);
    const auto variables = pointers_to(environment);
    const pid_t pid = ::fork();
    if (pid != 0) return Child(pid);
    ::signal(SIGTERM, SIG_DFL);
    ::prctl(PR_SET_PDEATHSIG, SIGTERM);
    ::signal(SIGPIPE, SIG_DFL);
    ::dup2(input, STDIN_FILENO);
    ::dup2(output, STDOUT_FILENO);
    ::execvpe(arguments[0], arguments.data(), variables.data());
    ::_exit(exit_cannot_start);
}

struct StepChild {
    Child& command;
    Descriptor from;
    StepInput* input = nullptr;
    std::string output{};
    bool has_exited = false;

    [[nodiscard]] bool is_too_long() const { return output.size() > limits::large_value_bytes; }

    // Returns whether the command has exited and its output is complete.
    bool follow(StepClock::time_point deadline, const std::function<bool()>& is_stopped) {
        constexpr std::chrono::milliseconds interval{100};  // a signal can arrive just before poll
        std::array<char, 16 * 1024> buffer{};
        while (!is_too_long() && !(is_stopped && is_stopped())) {
            if (has_exited && !from.is_open()) return true;
            const auto left = std::min<StepClock::duration>(deadline - StepClock::now(), interval);
            if (left.count() <= 0) break;
            std::array<pollfd, 3> polled{{has_exited ? pollfd{-1, 0, 0} : command.awaited(),
                                          {from.is_open() ? from.get() : -1, POLLIN, 0},
                                          input->awaited()}};
            const auto ms = std::chrono::ceil<std::chrono::milliseconds>(left).count();
            ::poll(polled.data(), polled.size(), command.wait_ms(static_cast<int>(ms)));
            has_exited = has_exited || command.has_ended(polled[0]);
            if (polled[2].revents != 0) input->go_on();
            if (polled[1].revents == 0) continue;
            const auto count = ::read(from.get(), buffer.data(), buffer.size());
            if (count > 0) output.append(buffer.data(), static_cast<std::size_t>(count));
            if (count == 0 || (count < 0 && errno != EINTR)) from = Descriptor();
        }
        return false;
    }
};

}  // namespace

Result<StepEnd> run_step_process(const StepProcess& process, StepInput& input) {
    if (const auto found = Programs::check(process.words); !found) {
        return tl::unexpected(found.error());
    }
    const std::string& program = process.words[0];
    const int from = input.restart();
    auto output = make_pipe();
    if (from < 0 || !output) return tl::unexpected(system_error("pipe", program, errno));
    const bool is_limited = process.limit.count() > 0;
    const int to = output->in.get();
    Child command = is_limited
                        ? Child::start(process.words, process.variables, {from, to, STDERR_FILENO})
                        : start_in_this_group(process, from, to);
    if (!command.is_running()) return tl::unexpected(system_error("fork", program, errno));
    output->in = Descriptor();
    StepChild child{command, std::move(output->out), &input};
    const auto deadline =
        is_limited ? StepClock::now() + process.limit : StepClock::time_point::max();
    const bool is_complete = child.follow(deadline, process.is_stopped);
    if (!is_complete) {
        command.signal(SIGTERM);
        child.follow(StepClock::now() + Programs::grace, process.has_lost_lock);
        const bool has_lost_lock = process.has_lost_lock && process.has_lost_lock();
        if (has_lost_lock) child.follow(StepClock::now() + grace_without_lock, {});
        command.signal(SIGKILL);
        if (has_lost_lock) ::kill(0, SIGKILL);
    }
    const int code = command.reap().code;
    if (child.is_too_long()) {
        return failure(
            ErrorCode::invalid, "value_too_long",
            fmt::format("{} printed more than 16 MiB, the limit for a step", printable(program)),
            "store the output elsewhere and print a reference to it");
    }
    if (!is_complete) return StepEnd{exit_of_late_step, std::move(child.output), true};
    return StepEnd{code, std::move(child.output)};
}

}  // namespace starling::cli
