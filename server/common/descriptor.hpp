// Pipes, Unix sockets and loopback TCP sockets, each owned by a Descriptor.
//
// Not thread safe.
#pragma once

#include "base/descriptor.hpp"
#include <starling/error.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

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

// The node at `path` closed the connection before its answer; the request may have been done.
[[nodiscard]] Error connection_lost(const std::string& path);

// Listens on a new Unix socket of mode 0600; makes its directory (0700) when it is missing and
// replaces a socket that nobody listens on.  socket_path_too_long, socket_in_use: nothing changed.
[[nodiscard]] Result<Descriptor> listen_unix(const std::string& path);

// A listener on a loopback address, and the address it has: "127.0.0.1:7900".
struct LoopbackListener {
    Descriptor fd;
    std::string address;
};

// Listens on HOST:PORT, where HOST is 127.x.y.z, [::1] or localhost; port 0 takes a free one.
// address_not_local: others could reach it; bad_address, address_in_use: nothing changed.
[[nodiscard]] Result<LoopbackListener> listen_loopback(const std::string& address);

// The user id that owns the other end of a loopback TCP connection. Nothing if the peer has closed
// its socket or /proc/net/tcp cannot be read: callers must treat that as another user.
[[nodiscard]] std::optional<std::uint32_t> loopback_peer_user(int socket);

// node_unreachable names the path and the cause.  The socket is non-blocking.
[[nodiscard]] Result<Descriptor> connect_unix(const std::string& path);

}  // namespace starling::cli
