#include "runtime/os/datagram_socket.hpp"

#include "runtime/os/tcp_stream.hpp"

#include <netinet/in.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

namespace starling::io {
namespace {

constexpr std::size_t datagram_bytes_max = 4096;
constexpr std::size_t mapped_prefix_bytes = 12;  // of ::ffff:a.b.c.d

Endpoint mapped_to_ipv6(const Endpoint& to) {
    const auto* plain = reinterpret_cast<const sockaddr_in*>(to.get());
    sockaddr_in6 mapped{};
    mapped.sin6_family = AF_INET6;
    mapped.sin6_port = plain->sin_port;
    std::memset(&mapped.sin6_addr.s6_addr[mapped_prefix_bytes - 2], 0xff, 2);
    std::memcpy(&mapped.sin6_addr.s6_addr[mapped_prefix_bytes], &plain->sin_addr, sizeof(in_addr));
    return Endpoint::of(reinterpret_cast<const sockaddr*>(&mapped), sizeof mapped);
}

Endpoint without_mapping(const Endpoint& from) {
    const auto* mapped = reinterpret_cast<const sockaddr_in6*>(from.get());
    if (from.family() != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&mapped->sin6_addr)) return from;
    sockaddr_in plain{};
    plain.sin_family = AF_INET;
    plain.sin_port = mapped->sin6_port;
    std::memcpy(&plain.sin_addr, &mapped->sin6_addr.s6_addr[mapped_prefix_bytes], sizeof(in_addr));
    return Endpoint::of(reinterpret_cast<const sockaddr*>(&plain), sizeof plain);
}

tl::expected<Descriptor, int> udp_socket_at(const Endpoint& at, DatagramSocket::Port port) {
    Descriptor socket(::socket(at.family(), SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!socket.is_open()) return tl::unexpected(errno);
    const int is_shared = port == DatagramSocket::Port::shared ? 1 : 0;
    if (::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &is_shared, sizeof is_shared) != 0) {
        return tl::unexpected(errno);
    }
    const int no = 0;
    if (at.family() == AF_INET6 &&
        ::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no) != 0) {
        return tl::unexpected(errno);
    }
    if (::bind(socket.get(), at.get(), at.size()) != 0) return tl::unexpected(errno);
    return socket;
}

}  // namespace

tl::expected<DatagramSocket, int> DatagramSocket::open(const Endpoint& at, Port port) {
    auto socket = udp_socket_at(at, port);
    if (socket) {
        const Endpoint bound = own_end(*socket);
        return DatagramSocket(std::move(*socket), bound);
    }
    const bool lacks_ipv6 = socket.error() == EAFNOSUPPORT || socket.error() == EADDRNOTAVAIL;
    const auto ipv4 = lookup({"0.0.0.0", at.port()}, Names::numeric_only);
    if (lacks_ipv6 && at.family() == AF_INET6 && at.is_unspecified() && ipv4) return open(*ipv4);
    return tl::unexpected(socket.error());
}

int DatagramSocket::try_send(const Endpoint& to, ByteView bytes) const {
    const bool needs_mapping = bound_.family() == AF_INET6 && to.family() == AF_INET;
    const Endpoint target = needs_mapping ? mapped_to_ipv6(to) : to;
    const ssize_t count = ::sendto(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL,
                                   target.get(), target.size());
    return count < 0 ? errno : 0;
}

std::optional<Datagram> DatagramSocket::receive() const {
    Bytes bytes(datagram_bytes_max);
    sockaddr_storage from{};
    socklen_t size = sizeof from;
    auto* address = reinterpret_cast<sockaddr*>(&from);
    const ssize_t count = ::recvfrom(socket_.get(), bytes.data(), bytes.size(), 0, address, &size);
    if (count < 0) return std::nullopt;
    bytes.resize(static_cast<std::size_t>(count));
    return Datagram{without_mapping(Endpoint::of(address, size)), std::move(bytes)};
}

}  // namespace starling::io
