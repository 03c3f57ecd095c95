#include "runtime/os/tcp_stream.hpp"

#include "runtime/os/clocks.hpp"

#include <poll.h>

#include <algorithm>
#include <array>
#include <cerrno>

namespace starling::io {
namespace {

constexpr int stream_flags = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;

bool would_wait(int error) {
    return error == EAGAIN || error == EWOULDBLOCK || error == EINTR;
}

bool send_all(const Descriptor& socket, ByteView bytes, BootTime deadline) {
    while (!bytes.empty()) {
        const ssize_t sent = ::send(socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
        if (sent >= 0) {
            bytes = bytes.subspan(static_cast<std::size_t>(sent));
        } else if (!would_wait(errno) || !wait_for(socket, POLLOUT, deadline)) {
            return false;
        }
    }
    return true;
}

tl::expected<Descriptor, int> listener_at(const Endpoint& at, int callers_waiting) {
    Descriptor socket(::socket(at.family(), stream_flags, 0));
    if (!socket.is_open()) return tl::unexpected(errno);
    const int yes = 1;
    const int no = 0;
    ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (at.family() == AF_INET6) {
        ::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no);
    }
    if (::bind(socket.get(), at.get(), at.size()) != 0) return tl::unexpected(errno);
    if (::listen(socket.get(), callers_waiting) != 0) return tl::unexpected(errno);
    return socket;
}

}  // namespace

tl::expected<Descriptor, int> listen_on(const Endpoint& at, int callers_waiting) {
    auto listener = listener_at(at, callers_waiting);
    const bool lacks_ipv6 =
        !listener && (listener.error() == EAFNOSUPPORT || listener.error() == EADDRNOTAVAIL);
    if (!lacks_ipv6 || at.family() != AF_INET6 || !at.is_unspecified()) return listener;
    return listener_at(*lookup({"0.0.0.0", at.port()}, Names::numeric_only), callers_waiting);
}

tl::expected<Descriptor, int> dial(const Endpoint& to, BootTime deadline) {
    Descriptor socket(::socket(to.family(), stream_flags, 0));
    if (!socket.is_open()) return tl::unexpected(errno);
    if (::connect(socket.get(), to.get(), to.size()) == 0) return socket;
    if (errno != EINPROGRESS) return tl::unexpected(errno);
    if (!wait_for(socket, POLLOUT, deadline)) return tl::unexpected(ETIMEDOUT);
    int error = 0;
    socklen_t size = sizeof error;
    ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) return tl::unexpected(error);
    return socket;
}

Endpoint own_end(const Descriptor& socket) {
    sockaddr_storage own{};
    socklen_t size = sizeof own;
    auto* address = reinterpret_cast<sockaddr*>(&own);
    if (::getsockname(socket.get(), address, &size) != 0) return {};
    return Endpoint::of(address, size);
}

int poll_ms(BootTime deadline) {
    constexpr std::int64_t longest = 60'000;
    const std::int64_t left = count_ms(deadline - read_clocks().boot_time) + 1;
    return static_cast<int>(std::clamp<std::int64_t>(left, 1, longest));
}

bool wait_for(const Descriptor& socket, short events, BootTime deadline) {
    while (read_clocks().boot_time < deadline) {
        pollfd each{socket.get(), events, 0};
        if (::poll(&each, 1, poll_ms(deadline)) > 0) return true;
    }
    return false;
}

bool send_sized(const Descriptor& socket, ByteView message, BootTime deadline) {
    Bytes all;
    for (unsigned shift = 24; shift < 32; shift -= 8) {
        all.push_back(static_cast<std::uint8_t>(message.size() >> shift));
    }
    append(all, message);
    return send_all(socket, all, deadline);
}

std::optional<Bytes> receive_sized(const Descriptor& socket, std::size_t bytes_max,
                                   BootTime deadline) {
    SizedInput input(bytes_max);
    while (true) {
        const SizedInput::State state = input.read(socket);
        if (state == SizedInput::State::complete) return copy_of(input.message());
        if (state == SizedInput::State::broken) return std::nullopt;
        if (!wait_for(socket, POLLIN, deadline)) return std::nullopt;
    }
}

std::size_t SizedInput::wanted() const {
    if (bytes_.size() < head_bytes) return head_bytes;
    std::size_t length = 0;
    for (const std::uint8_t byte : ByteView(bytes_).first(head_bytes)) length = length << 8 | byte;
    return head_bytes + length;
}

SizedInput::State SizedInput::read(const Descriptor& socket) {
    std::array<std::uint8_t, 4096> buffer;
    while (bytes_.size() < wanted()) {
        const std::size_t room = std::min(buffer.size(), wanted() - bytes_.size());
        const ssize_t got = ::recv(socket.get(), buffer.data(), room, 0);
        if (got < 0 && would_wait(errno)) return State::incomplete;
        if (got <= 0) return State::broken;
        append(bytes_, ByteView(buffer).first(static_cast<std::size_t>(got)));
        if (bytes_.size() >= head_bytes && wanted() > head_bytes + bytes_max_) {
            return State::broken;
        }
    }
    return State::complete;
}

}  // namespace starling::io
