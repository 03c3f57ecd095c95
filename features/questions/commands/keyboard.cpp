#include "features/questions/commands/keyboard.hpp"

#include <poll.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <string_view>
#include <utility>

namespace starling::cli {

Keyboard::Keyboard(Signals signals) : signals_(std::move(signals)) {
    ::tcgetattr(STDIN_FILENO, &saved_);
    termios single = saved_;
    single.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
    single.c_cc[VMIN] = 1;
    single.c_cc[VTIME] = 0;
    single.c_cc[VSUSP] = _POSIX_VDISABLE;  // a suspended review would hold its answers back
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &single);
}

Keyboard::~Keyboard() {
    ::tcsetattr(STDIN_FILENO, TCSANOW, &saved_);
}

void Keyboard::discard() {
    ::tcflush(STDIN_FILENO, TCIFLUSH);
}

// Such a sequence contains digits, which would choose an option.
bool Keyboard::is_in_escape(char byte) {
    const Escape before = std::exchange(escape_, Escape::none);
    if (byte == '\x1b') {
        escape_ = Escape::begun;
    } else if (before == Escape::begun) {
        if (byte == '[' || byte == 'O') escape_ = Escape::parameters;
    } else if (before == Escape::parameters && byte < '@') {
        escape_ = Escape::parameters;
    }
    return before != Escape::none || escape_ != Escape::none;
}

Keyboard::Input Keyboard::read(std::chrono::milliseconds timeout) {
    std::array<pollfd, 2> sources{{{signals_.fd(), POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}}};
    if (::poll(sources.data(), sources.size(), static_cast<int>(timeout.count())) <= 0) return {};
    if (const auto number = signals_.take()) {
        return {*number == SIGINT || *number == SIGQUIT ? Kind::interrupted : Kind::closed};
    }
    if (sources[1].revents == 0) return {};
    std::array<char, 4096> buffer{};
    const auto size = ::read(STDIN_FILENO, buffer.data(), buffer.size());
    if (size <= 0) return {Kind::closed};
    const std::string_view typed(buffer.data(), static_cast<std::size_t>(size));
    if (typed == "\x1b") return {Kind::typed, "\x1b"};  // the Escape key itself
    Input input{Kind::typed};
    for (const char byte : typed) {
        if (!is_in_escape(byte)) input.bytes += byte;
    }
    return input;
}

}  // namespace starling::cli
