#include "cli/standard_error.hpp"

#include <poll.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <climits>
#include <csignal>
#include <iostream>
#include <optional>
#include <streambuf>
#include <utility>

namespace starling::cli {
namespace {

constexpr int reader_patience_ms = 250;

std::atomic<bool> has_shutdown_begun{false};
std::atomic<bool> has_reader_stalled{false};  // during the shutdown

bool is_shutting_down() {
    sigset_t pending{};
    ::sigpending(&pending);
    const auto is_pending = [&](int number) { return ::sigismember(&pending, number) == 1; };
    return has_shutdown_begun || is_pending(SIGTERM) || is_pending(SIGINT) || is_pending(SIGHUP);
}

// Also true after an error, which the write then reports.
bool has_room_within(int ms) {
    pollfd output{STDERR_FILENO, POLLOUT, 0};
    return ::poll(&output, 1, ms) == 1;
}

// The device and inode of a pipe or a socket.
std::optional<std::pair<dev_t, ino_t>> pipe_behind(int fd) {
    struct stat file {};

    if (::fstat(fd, &file) != 0) return std::nullopt;
    if (!S_ISFIFO(file.st_mode) && !S_ISSOCK(file.st_mode)) return std::nullopt;
    return std::pair(file.st_dev, file.st_ino);
}

// Another writer may take the room that poll() saw. O_NONBLOCK would affect that writer too.
ssize_t write_without_waiting(std::string_view text) {
    if (pipe_behind(STDERR_FILENO)) {
        const iovec piece{const_cast<char*>(text.data()), text.size()};
        const ssize_t count = ::pwritev2(STDERR_FILENO, &piece, 1, -1, RWF_NOWAIT);
        if (count >= 0 || errno == EAGAIN) return count;
    }
    return ::write(STDERR_FILENO, text.data(), text.size());
}

class StandardErrorBuffer final : public std::streambuf {
    std::streamsize xsputn(const char* text, std::streamsize size) override {
        write_standard_error({text, static_cast<std::size_t>(size)});
        return size;
    }

    int_type overflow(int_type letter) override {
        const char text = traits_type::to_char_type(letter);
        if (letter != traits_type::eof()) write_standard_error({&text, 1});
        return traits_type::not_eof(letter);
    }
};

}  // namespace

void guard_standard_error() {
    const auto pipe = pipe_behind(STDERR_FILENO);
    if (!pipe) return;
    static auto* const buffer = new StandardErrorBuffer;  // the streams outlive every destructor
    std::cerr.rdbuf(buffer);
    if (pipe == pipe_behind(STDOUT_FILENO)) std::cout.flush().rdbuf(buffer);
}

void begin_shutdown() {
    has_shutdown_begun = true;
}

void write_standard_error(std::string_view text) {
    while (!text.empty()) {
        if (const std::size_t done = offer_standard_error(text); done > 0) {
            text.remove_prefix(done);
            has_reader_stalled = false;
            continue;
        }
        if (has_reader_stalled) return;
        const bool is_last_wait = is_shutting_down();
        if (!has_room_within(reader_patience_ms) && is_last_wait) has_reader_stalled = true;
    }
}

// A pipe with room takes PIPE_BUF bytes at once.
std::size_t offer_standard_error(std::string_view text) {
    if (!has_room_within(0)) return 0;
    const ssize_t count = write_without_waiting(text.substr(0, PIPE_BUF));
    if (count >= 0) return static_cast<std::size_t>(count);
    return errno == EAGAIN || errno == EINTR ? 0 : text.size();
}

}  // namespace starling::cli
