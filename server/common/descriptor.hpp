// Pipes, Unix sockets and TCP sockets, each owned by a Descriptor.
//
// Not thread safe.
#pragma once

#include "base/descriptor.hpp"
#include <starling/error.hpp>

#include <sys/socket.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {

// Tells a file from another one that has its path.
struct FileMark {
    std::uint64_t device = 0;
    std::uint64_t number = 0;

    friend bool operator==(const FileMark&, const FileMark&) = default;
};

// Nothing when nothing lies there.
[[nodiscard]] std::optional<FileMark> mark_of(const std::string& path);

struct Pipe {
    Descriptor out;  // to read from
    Descriptor in;   // to write to
};

// Nothing when there is none to be had; errno says why.
[[nodiscard]] std::optional<Pipe> make_pipe();

// The error of a failed system call: "bind /run/x.sock: Permission denied".
[[nodiscard]] Error system_error(const std::string& call, const std::string& what, int number);

// Error: socket_path_too_long.
[[nodiscard]] Result<void> check_socket_path(const std::string& path);

// Listens on a new Unix socket of mode 0600; makes its directory (0700) when it is missing and
// replaces a socket that nobody listens on.  socket_path_too_long, socket_in_use: nothing changed.
[[nodiscard]] Result<Descriptor> listen_unix(const std::string& path);

// A TCP listener, and the address it has: "127.0.0.1:7900".
struct TcpListener {
    Descriptor fd;
    std::string address;
};

// Listens on HOST:PORT, where HOST is 127.x.y.z, [::1] or localhost; port 0 takes a free one.
// address_not_local: others could reach it; bad_address, address_in_use: nothing changed.
[[nodiscard]] Result<TcpListener> listen_loopback(const std::string& address);

struct SocketAddress {
    sockaddr_storage storage{};
    socklen_t size = 0;

    [[nodiscard]] const sockaddr* get() const {
        return reinterpret_cast<const sockaddr*>(&storage);
    }
};

// The addresses of HOST:PORT, at least one. It may wait for a name server. Error: bad_address.
[[nodiscard]] Result<std::vector<SocketAddress>> resolve_address(const std::string& address);

// Listens on any HOST:PORT, for a server with TLS. Errors: bad_address, address_in_use.
[[nodiscard]] Result<TcpListener> listen_anywhere(const std::string& address);

// The user id that owns the other end of a loopback TCP connection. Nothing if the peer has closed
// its socket or /proc/net/tcp cannot be read: callers must treat that as another user.
[[nodiscard]] std::optional<std::uint32_t> loopback_peer_user(int socket);

// Sends without waiting. Returns the number of bytes, or nothing once the connection is over.
[[nodiscard]] std::optional<std::size_t> send_some(int socket, std::string_view bytes);

// node_unreachable names the path and the cause.  The socket is non-blocking.
[[nodiscard]] Result<Descriptor> connect_unix(const std::string& path);

}  // namespace starling::cli
