#include "runtime/backend/frame_socket.hpp"

#include "base/limits.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/tcp_stream.hpp"
#include "runtime/os/thread.hpp"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace starling::io {
namespace {

constexpr std::size_t local_size_bytes = 4;
constexpr std::size_t local_call_bytes = 8;
constexpr std::size_t local_head_bytes = local_size_bytes + 1 + local_call_bytes;
constexpr std::size_t local_read_bytes = 64 * 1024;

void append_little_endian(Bytes& bytes, std::uint64_t number, std::size_t size) {
    for (std::size_t i = 0; i < size; ++i) {
        bytes.push_back(static_cast<std::uint8_t>(number >> (8 * i)));
    }
}

std::uint64_t little_endian_in(ByteView bytes) {
    std::uint64_t number = 0;
    for (std::size_t i = 0; i < bytes.size(); ++i) number |= std::uint64_t{bytes[i]} << (8 * i);
    return number;
}

// Drops the front of a buffer. An empty buffer does not keep the memory of a large frame.
void drop_front(Bytes& buffer, std::size_t count) {
    buffer.erase(buffer.begin(), buffer.begin() + static_cast<std::ptrdiff_t>(count));
    if (buffer.empty() && buffer.capacity() > limits::frame_bytes) buffer.shrink_to_fit();
}

}  // namespace

// The thread itself may hold the last reference.
FrameSocket::~FrameSocket() {
    if (thread_.joinable()) thread_.detach();
}

void FrameSocket::start(std::shared_ptr<Listener> listener) {
    const std::scoped_lock held(join_lock_);
    thread_ = start_thread("starling-local", [this, listener = std::move(listener)] {
        thread_id_ = std::this_thread::get_id();
        run(*listener);
        ::shutdown(socket_->get(), SHUT_RDWR);
        listener->on_end();
    });
}

void FrameSocket::send(LocalFrame kind, CallId call, ByteView body) {
    const std::scoped_lock held(lock_);
    const bool was_idle = output_.empty();
    const auto is_long = [](const Bytes& bytes) { return bytes.size() >= limits::frame_bytes; };
    if (is_long(backlog_.empty() ? output_ : backlog_.back())) backlog_.emplace_back();
    Bytes& last = backlog_.empty() ? output_ : backlog_.back();
    append_little_endian(last, body.size(), local_size_bytes);
    last.push_back(static_cast<std::uint8_t>(kind));
    append_little_endian(last, call.value, local_call_bytes);
    append(last, body);
    if (!backlog_.empty()) backlog_bytes_ += local_head_bytes + body.size();
    if (!was_idle) return;
    flush();
    if (!output_.empty()) wake_.ring();
}

void FrameSocket::flush() {
    while (sent_ < output_.size()) {
        const auto count =
            ::send(socket_->get(), output_.data() + sent_, output_.size() - sent_, MSG_NOSIGNAL);
        if (count < 0 && errno == EAGAIN) break;
        // After an error nobody will read the rest. The reading side notices the end (I2).
        const auto sent = count < 0 ? output_.size() - sent_ : static_cast<std::size_t>(count);
        sent_ += sent;
        all_sent_ += sent;
        if (sent_ < output_.size() || backlog_.empty()) continue;
        output_ = std::move(backlog_.front());
        backlog_.pop_front();
        backlog_bytes_ -= output_.size();
        sent_ = 0;
    }
    if (2 * sent_ >= output_.size()) drop_front(output_, std::exchange(sent_, 0));
}

std::size_t FrameSocket::queued_bytes() const {
    const std::scoped_lock held(lock_);
    return output_.size() - sent_ + backlog_bytes_;
}

std::uint64_t FrameSocket::sent_bytes() const {
    const std::scoped_lock held(lock_);
    return all_sent_;
}

void FrameSocket::drop_backlog() {
    const std::scoped_lock held(lock_);
    backlog_.clear();
    backlog_bytes_ = 0;
}

void FrameSocket::finish(BootTime deadline) {
    const std::scoped_lock held(lock_);
    finish_by_ = std::min(deadline, finish_by_.value_or(deadline));
    wake_.ring();
}

void FrameSocket::join() {
    if (thread_id_ == std::this_thread::get_id()) return;
    const std::scoped_lock held(join_lock_);
    if (thread_.joinable()) thread_.join();
}

void FrameSocket::run(Listener& listener) {
    constexpr std::chrono::seconds second{1};
    BootTime next_second = read_clocks().boot_time + second;
    while (true) {
        const BootTime now = read_clocks().boot_time;
        if (now >= next_second) {
            next_second = now + second;
            listener.on_second();
        }
        std::array fds{pollfd{socket_->get(), POLLIN, 0}, pollfd{wake_.fd(), POLLIN, 0}};
        BootTime until = next_second;
        {
            const std::scoped_lock held(lock_);
            flush();
            if (finish_by_ && (output_.empty() || now >= *finish_by_)) return;
            if (!output_.empty()) fds[0].events = POLLIN | POLLOUT;
            until = std::min(until, finish_by_.value_or(until));
        }
        if (::poll(fds.data(), fds.size(), poll_ms(until)) <= 0) continue;
        if (fds[1].revents != 0) wake_.quiet();
        if ((fds[0].revents & ~POLLOUT) != 0 && !receive(listener)) return;
    }
}

bool FrameSocket::receive(Listener& listener) {
    std::array<std::uint8_t, local_read_bytes> buffer;
    const auto count = ::recv(socket_->get(), buffer.data(), buffer.size(), 0);
    if (count <= 0) return count < 0 && errno == EAGAIN;
    append(input_, ByteView(buffer).first(static_cast<std::size_t>(count)));
    ByteView rest(input_);
    while (rest.size() >= local_head_bytes) {
        const std::uint64_t size = little_endian_in(rest.first(local_size_bytes));
        const auto kind = static_cast<LocalFrame>(rest[local_size_bytes]);
        if (size > limits::codec_bytes || kind > LocalFrame::goodbye) return false;
        if (rest.size() < local_head_bytes + size) break;
        const CallId call{little_endian_in(rest.subspan(local_size_bytes + 1, local_call_bytes))};
        listener.on_frame(kind, call, rest.subspan(local_head_bytes, size));
        rest = rest.subspan(local_head_bytes + size);
    }
    drop_front(input_, input_.size() - rest.size());
    return true;
}

}  // namespace starling::io
