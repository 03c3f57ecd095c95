#include "cli/exec/kept_program.hpp"

#include "cli/exec/child_end.hpp"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <csignal>
#include <utility>

namespace starling::cli {
namespace {

// Works on either end of a pipe, also after the other end was closed.
std::size_t bytes_in_pipe(const Descriptor& pipe) {
    int count = 0;
    return ::ioctl(pipe.get(), FIONREAD, &count) == 0 ? static_cast<std::size_t>(count) : 0;
}

}  // namespace

KeptProgram::~KeptProgram() {
    if (pid_ > 0) static_cast<void>(reap());
}

bool KeptProgram::start() {
    auto in = make_pipe();
    auto out = make_pipe();
    if (!in || !out) return false;
    std::vector<std::string> words = words_;
    std::vector<std::string> environment = environment_with(variables_);
    const auto arguments = pointers_to(words);
    const auto variables = pointers_to(environment);
    pid_ = ::fork();
    if (pid_ == 0) {
        become_program(arguments.data(), variables.data(), in->out.get(), out->in.get(),
                       STDERR_FILENO);
    }
    if (pid_ < 0) {
        pid_ = 0;
        return false;
    }
    ::setpgid(pid_, pid_);
    to_ = std::move(in->in);
    from_ = std::move(out->out);
    came_.clear();
    return true;
}

bool KeptProgram::read() {
    std::array<char, 4096> buffer{};
    const auto count = ::read(from_.get(), buffer.data(), buffer.size());
    if (count > 0) came_.append(buffer.data(), static_cast<std::size_t>(count));
    return count > 0 || (count < 0 && errno == EINTR);
}

std::size_t KeptProgram::discard_output() {
    if (pid_ == 0) return 0;
    const std::size_t pending = came_.size() + bytes_in_pipe(from_);
    if (pending > 0) static_cast<void>(reap());
    return pending;
}

std::optional<ProgramEnd::How> KeptProgram::exchange(std::string_view& input,
                                                     Clock::time_point deadline) {
    constexpr std::int64_t poll_max_ms = 3'600'000;
    while (!input.empty() || came_.find('\n') == std::string::npos) {
        if (came_.size() > line_max_) return ProgramEnd::How::output_too_long;
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now());
        if (left.count() <= 0) return ProgramEnd::How::over_limit;
        std::array<pollfd, 3> polled{{{halt_.fd(), POLLIN, 0},
                                      {from_.get(), POLLIN, 0},
                                      {input.empty() ? -1 : to_.get(), POLLOUT, 0}}};
        ::poll(polled.data(), polled.size(),
               static_cast<int>(std::min<std::int64_t>(left.count(), poll_max_ms)));
        if (polled[0].revents != 0) return ProgramEnd::How::halted;
        if (polled[1].revents != 0 && !read()) return ProgramEnd::How::exited;
        if (polled[2].revents == 0) continue;
        // At most PIPE_BUF bytes, so that the write does not block.
        const auto count = ::write(to_.get(), input.data(), std::min(input.size(), PIPE_BUF * 1UL));
        if (count < 0 && errno != EINTR) return ProgramEnd::How::exited;
        if (count > 0) input.remove_prefix(static_cast<std::size_t>(count));
    }
    return std::nullopt;
}

ProgramEnd KeptProgram::reap() {
    to_ = Descriptor();
    from_ = Descriptor();
    // A program may close its output a moment before it ends.
    constexpr int looks = 100;
    const ChildEnd end(pid_);
    for (int look = 0; look < looks; ++look) {
        pollfd awaited = end.awaited();
        ::poll(&awaited, 1, 1);
        if (end.has_ended(awaited)) break;
    }
    ::kill(-pid_, SIGKILL);  // before it is reaped: its number is still its own
    int status = 0;
    ::waitpid(pid_, &status, 0);
    pid_ = 0;
    if (WIFSIGNALED(status)) return {ProgramEnd::How::signalled, WTERMSIG(status)};
    return {ProgramEnd::How::exited, WEXITSTATUS(status)};
}

ProgramEnd KeptProgram::ask(const std::string& line, std::chrono::milliseconds limit) {
    const bool was_running = pid_ > 0;
    if (!was_running && !start()) return {ProgramEnd::How::not_started, errno};
    const std::string whole = line + '\n';
    std::string_view input = whole;
    const auto stopped =
        exchange(input, limit.count() > 0 ? Clock::now() + limit : Clock::time_point::max());
    const bool is_unread = input.size() + bytes_in_pipe(to_) >= whole.size();
    if (!stopped && !is_unread && came_.find('\n') + 1 == came_.size()) {
        came_.pop_back();
        return {ProgramEnd::How::exited, 0, std::exchange(came_, {})};
    }
    ProgramEnd ended = reap();
    if (!stopped) {  // I3
        // An early line is left over from a previous input, if there was one, so this is retried.
        return {is_unread && was_running ? ProgramEnd::How::halted : ProgramEnd::How::exited, 1, "",
                is_unread ? "the program printed a line before it read its input"
                          : "the program printed more than one line"};
    }
    if (*stopped != ProgramEnd::How::exited) return {*stopped};
    // It exited after its previous answer, so its exit code says nothing about this line.
    if (was_running && is_unread) return ask(line, limit);
    // It ended before it answered, whatever it says.
    if (ended.how == ProgramEnd::How::exited && ended.number == 0) {
        ended.how = ProgramEnd::How::halted;
    }
    return ended;
}

}  // namespace starling::cli
