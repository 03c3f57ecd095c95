#include "runtime/os/tcp_stream.hpp"

#include "runtime/os/clocks.hpp"

#include <netinet/tcp.h>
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
    if (::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) != 0) {
        return tl::unexpected(errno);
    }
    if (at.family() == AF_INET6 &&
        ::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no) != 0) {
        return tl::unexpected(errno);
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

tl::expected<Descriptor, int> begin_dial(const Endpoint& to) {
    Descriptor socket(::socket(to.family(), stream_flags, 0));
    if (!socket.is_open()) return tl::unexpected(errno);
    if (::connect(socket.get(), to.get(), to.size()) == 0 || errno == EINPROGRESS) return socket;
    return tl::unexpected(errno);
}

tl::expected<Descriptor, int> dial(const Endpoint& to, BootTime deadline) {
    auto socket = begin_dial(to);
    if (!socket) return socket;
    if (!wait_for(*socket, POLLOUT, deadline)) return tl::unexpected(ETIMEDOUT);
    int error = 0;
    socklen_t size = sizeof error;
    ::getsockopt(socket->get(), SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) return tl::unexpected(error);
    return socket;
}

void tune_as_link(int socket) {
    const auto set = [&](int level, int name, int value) {
        ::setsockopt(socket, level, name, &value, sizeof value);
    };
    set(IPPROTO_TCP, TCP_NODELAY, 1);
    set(SOL_SOCKET, SO_KEEPALIVE, 1);
    set(IPPROTO_TCP, TCP_KEEPIDLE, 15);
    set(IPPROTO_TCP, TCP_KEEPINTVL, 5);
    set(IPPROTO_TCP, TCP_KEEPCNT, 3);
    set(IPPROTO_TCP, TCP_USER_TIMEOUT, 10'000);
}

bool receive_now(const Descriptor& socket, Bytes& bytes, std::size_t bytes_max) {
    std::array<std::uint8_t, std::size_t{32} * 1024> buffer;
    const ssize_t got = ::recv(socket.get(), buffer.data(), std::min(buffer.size(), bytes_max), 0);
    if (got > 0) append(bytes, ByteView(buffer).first(static_cast<std::size_t>(got)));
    return got > 0 || (got < 0 && would_wait(errno));
}

std::optional<std::size_t> send_now(const Descriptor& socket, ByteView bytes) {
    const ssize_t sent = ::send(socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent >= 0) return static_cast<std::size_t>(sent);
    return would_wait(errno) ? std::optional<std::size_t>(0) : std::nullopt;
}

bool send_whole(const Descriptor& socket, ByteView bytes) {
    return send_now(socket, bytes) == bytes.size();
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
    while (bytes_.size() < wanted()) {
        const std::size_t before = bytes_.size();
        if (!receive_now(socket, bytes_, wanted() - before)) return State::broken;
        if (bytes_.size() == before) return State::incomplete;
        if (bytes_.size() >= head_bytes && wanted() > head_bytes + bytes_max_) {
            return State::broken;
        }
    }
    return State::complete;
}

}  // namespace starling::io
