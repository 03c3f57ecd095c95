#include "cli/exec/kept_program.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdint>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view first_byte = "{";  // of every input

// A filter such as cat begins its next answer as soon as it has read the first byte.
bool is_stray(std::string_view unanswered) {
    return !unanswered.empty() && unanswered != first_byte;
}

// Works on either end of a pipe, also after the other end was closed.
std::size_t bytes_in_pipe(const Descriptor& pipe) {
    int count = 0;
    return ::ioctl(pipe.get(), FIONREAD, &count) == 0 ? static_cast<std::size_t>(count) : 0;
}

}  // namespace

KeptProgram::~KeptProgram() {
    stop();
}

void KeptProgram::restart_with(std::vector<std::string> variables) {
    stop();
    variables_ = std::move(variables);
}

bool KeptProgram::start() {
    auto in = make_pipe();
    auto out = make_pipe();
    if (!in || !out) return false;
    child_ = Child::start(words_, variables_, {in->out.get(), out->in.get(), STDERR_FILENO});
    if (!child_.is_running()) return false;
    to_ = std::move(in->in);
    from_ = std::move(out->out);
    // A pipe of one page is writable only when it is empty, which shows that the program has read.
    ::fcntl(to_.get(), F_SETPIPE_SZ, PIPE_BUF);
    came_.clear();
    has_answered_ = false;
    return true;
}

bool KeptProgram::read() {
    std::array<char, 4096> buffer{};
    const auto count = ::read(from_.get(), buffer.data(), buffer.size());
    if (count > 0) came_.append(buffer.data(), static_cast<std::size_t>(count));
    return count > 0 || (count < 0 && errno == EINTR);
}

std::size_t KeptProgram::count_lines() {
    while (came_.size() <= line_max_ && bytes_in_pipe(from_) > 0 && read()) {
    }
    return static_cast<std::size_t>(std::ranges::count(came_, '\n'));
}

std::size_t KeptProgram::discard_output() {
    if (!child_.is_running() || (count_lines() == 0 && !is_stray(came_))) return 0;
    stop();
    return came_.size();
}

std::optional<ProgramEnd::How> KeptProgram::exchange(std::string_view input, std::size_t lines,
                                                     Clock::time_point deadline) {
    constexpr std::int64_t poll_max_ms = 3'600'000;
    const bool has_input = !input.empty();
    bool is_polled_by_time = false;  // the pipe is writable although it is not empty
    while (true) {
        if (std::cmp_greater_equal(std::ranges::count(came_, '\n'), lines)) return std::nullopt;
        if (came_.size() > line_max_) return ProgramEnd::How::output_too_long;
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now());
        if (left.count() <= 0) return ProgramEnd::How::over_limit;
        const bool watches_input = has_input && !is_polled_by_time;
        std::array<pollfd, 3> polled{{{halt_.fd(), POLLIN, 0},
                                      {from_.get(), POLLIN, 0},
                                      {watches_input ? to_.get() : -1, POLLOUT, 0}}};
        const auto wait_ms = is_polled_by_time ? 1 : std::min(left.count(), poll_max_ms);
        ::poll(polled.data(), polled.size(), static_cast<int>(wait_ms));
        if (polled[0].revents != 0) return ProgramEnd::How::halted;
        // Before the output, so that an exit is blamed on an input only if the program has read it.
        if (has_input && input.empty() && bytes_in_pipe(to_) == 0) return std::nullopt;
        if (polled[1].revents != 0 && !read()) return ProgramEnd::How::exited;
        if (polled[2].revents == 0) continue;
        is_polled_by_time = input.empty();
        if (input.empty()) continue;
        // At most PIPE_BUF bytes, so that the write does not block.
        const auto count = ::write(to_.get(), input.data(), std::min(input.size(), PIPE_BUF * 1UL));
        if (count < 0 && errno != EINTR) return ProgramEnd::How::exited;
        if (count > 0) input.remove_prefix(static_cast<std::size_t>(count));
    }
}

void KeptProgram::stop() {
    if (!child_.is_running()) return;
    child_.signal(SIGTERM);  // I5
    static_cast<void>(reap());
}

// How an exchange that was cut short ends the program.
ProgramEnd KeptProgram::end_of(ProgramEnd::How how) {
    if (how == ProgramEnd::How::halted || how == ProgramEnd::How::over_limit) {
        child_.signal(SIGTERM);
        const auto until = Clock::now() + Programs::grace;
        while (!is_killed_ && Clock::now() < until) {
            constexpr int look_ms = 20;
            if (child_.ends_within(look_ms)) break;
        }
    }
    const std::size_t lines = count_lines();
    const ProgramEnd ended = reap();
    if (how != ProgramEnd::How::exited) return {how};
    if (ended.how != ProgramEnd::How::exited || ended.number != 0) return ended;
    return lines == 0 ? ProgramEnd{ProgramEnd::How::halted} : take_answer();
}

ProgramEnd KeptProgram::reap() {
    from_ = Descriptor();
    // A program may close its output a moment before it ends.
    constexpr int looks = 100;
    for (int look = 0; look < looks; ++look) {
        if (child_.ends_within(1)) break;
    }
    child_.signal(SIGKILL);  // before it is reaped: its number is still its own
    const ChildEnd end = child_.reap();
    to_ = Descriptor();  // I5
    return program_end(end);
}

ProgramEnd KeptProgram::take_answer() {
    const std::size_t end = came_.find('\n');
    if (end == std::string::npos || end > line_max_) {
        stop();
        return {ProgramEnd::How::output_too_long};
    }
    std::string answer = came_.substr(0, end);
    came_.erase(0, end + 1);
    if (is_stray(came_)) {  // I3
        stop();
        warnings_.emplace_back("the program printed more than one line; restarting it");
        return {ProgramEnd::How::exited, 1, "", "the program printed more than one line"};
    }
    has_answered_ = true;
    return {ProgramEnd::How::exited, 0, std::move(answer)};
}

ProgramEnd KeptProgram::ask(const std::string& line, std::chrono::milliseconds limit) {
    const auto deadline = limit.count() > 0 ? Clock::now() + limit : Clock::time_point::max();
    if (discard_output() > 0) {
        warnings_.emplace_back("the program printed another line after its answer; restarting it");
    }
    if (!child_.is_running()) {
        if (!start()) return {ProgramEnd::How::not_started, errno};
        const auto stopped = exchange(first_byte, SIZE_MAX, deadline);
        if (count_lines() > 0) {
            warnings_.emplace_back(
                "the program printed a line before it read its input; ignoring it");
        }
        came_ = came_.ends_with(first_byte) ? first_byte : "";
        if (stopped) return end_of(*stopped);
    }
    auto stopped = exchange(line.substr(first_byte.size()) + '\n', 2, deadline);
    // An exit that followed the previous answer is not the fault of this input.
    if (stopped == ProgramEnd::How::exited && has_answered_) {
        stop();
        return ask(line, limit);
    }
    if (!stopped) stopped = exchange(first_byte, 2, deadline);  // I4
    if (!stopped && count_lines() == 0) {
        if (!std::exchange(reads_ahead_, true)) {
            warnings_.emplace_back(
                "the program reads on before it has answered, so its first line is taken as the "
                "answer unchecked");
        }
        stopped = exchange({}, 1, deadline);
    }
    return stopped ? end_of(*stopped) : take_answer();
}

}  // namespace starling::cli
