#include "cli/exec/last_words.hpp"

#include "cli/standard_error.hpp"
#include "server/common/words.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <utility>

namespace starling::cli {

LastWords::LastWords(Descriptor from) : from_(std::move(from)) {
    ::fcntl(from_.get(), F_SETFL, ::fcntl(from_.get(), F_GETFL) | O_NONBLOCK);
}

pollfd LastWords::awaited() const {
    if (!pending_.empty()) return {STDERR_FILENO, POLLOUT, 0};
    return {from_.is_open() ? from_.get() : -1, POLLIN, 0};
}

void LastWords::go_on() {
    if (!pending_.empty()) {
        pending_.erase(0, offer_standard_error(pending_));
        return;
    }
    if (!from_.is_open()) return;
    std::array<char, PIPE_BUF> buffer{};
    const auto count = ::read(from_.get(), buffer.data(), buffer.size());
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (count <= 0) {
        from_ = Descriptor();
        return;
    }
    pending_.assign(buffer.data(), static_cast<std::size_t>(count));
    keep(pending_);
}

void LastWords::finish() {
    constexpr int patience_ms = 100;
    while (true) {
        pollfd polled = awaited();
        const bool writes = !pending_.empty();
        if (polled.fd < 0 || ::poll(&polled, 1, writes ? patience_ms : 0) <= 0) return;
        go_on();
    }
}

std::string LastWords::tail() const {
    std::string text = tail_;
    for (std::size_t next = 0; next < text.size();) {
        const std::size_t broken = first_broken(std::string_view(text).substr(next));
        if (broken == std::string::npos) break;
        next += broken;
        text[next] = '?';
    }
    return text;
}

void LastWords::keep(std::string_view text) {
    tail_ += text;
    if (tail_.size() > tail_max) tail_.erase(0, tail_.size() - tail_max);
    for (const char each : text) {
        if (each == '\n' || each == '\r') {
            // The lines that follow an error of starling itself do not give its cause.
            const bool is_hint = last_.starts_with("error E") &&
                                 (next_.starts_with("  try: ") || next_.starts_with("  see: ") ||
                                  next_.starts_with("  cycle: "));
            if (!next_.empty() && !is_hint) last_ = next_;
            next_.clear();
        } else if (next_.size() < line_max) {
            next_ += each;
        }
    }
}

}  // namespace starling::cli
