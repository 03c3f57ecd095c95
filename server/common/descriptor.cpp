#include "server/common/descriptor.hpp"

#include "server/common/connection_string.hpp"
#include "server/common/words.hpp"

#include <arpa/inet.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <optional>
#include <sstream>
#include <system_error>

namespace starling::cli {
namespace {

// sockaddr_un holds 108 bytes on Linux and 104 elsewhere.
constexpr std::size_t socket_path_max = 100;

Result<sockaddr_un> address_of(const std::string& path) {
    if (path.empty() || path.size() > socket_path_max) {
        return failure(ErrorCode::invalid, "socket_path_too_long",
                       fmt::format("the socket path {} has {} bytes, the limit is {}", path,
                                   path.size(), socket_path_max),
                       "choose a shorter path (--http unix:PATH), or set XDG_RUNTIME_DIR");
    }
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    return address;
}

Result<Descriptor> unix_socket() {
    Descriptor fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd.is_open()) return tl::unexpected(system_error("socket", "AF_UNIX", errno));
    return fd;
}

bool connects(int fd, const sockaddr_un& address) {
    return ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

// Removes what an earlier process left at the path.
std::optional<Error> clear_path(const std::string& path) {
    struct stat found {};

    if (::lstat(path.c_str(), &found) != 0) return std::nullopt;
    if (!S_ISSOCK(found.st_mode)) {
        return Error{ErrorCode::conflict, "file_exists", path + " exists and is not a socket",
                     "choose another path", Changed::no};
    }
    if (connect_unix(path)) {
        return Error{ErrorCode::failed, "socket_in_use", "another process is listening on " + path,
                     "starling --node unix:" + path + " status", Changed::no};
    }
    if (::unlink(path.c_str()) == 0) return std::nullopt;
    return system_error("unlink", path, errno);
}

std::optional<Error> make_parent(const std::string& path) {
    const auto parent = std::filesystem::path(path).parent_path();
    std::error_code cause;
    if (parent.empty() || std::filesystem::exists(parent, cause)) return std::nullopt;
    std::filesystem::create_directories(parent.parent_path(), cause);
    if (::mkdir(parent.c_str(), 0700) == 0 || errno == EEXIST) return std::nullopt;
    return system_error("mkdir", parent.string(), errno);
}

std::optional<SocketAddress> loopback_of(std::string host, std::uint16_t port) {
    constexpr std::uint32_t first_byte = 127;
    SocketAddress found;
    auto* v4 = reinterpret_cast<sockaddr_in*>(&found.storage);
    auto* v6 = reinterpret_cast<sockaddr_in6*>(&found.storage);
    if (host == "localhost") host = "127.0.0.1";
    if (::inet_pton(AF_INET, host.c_str(), &v4->sin_addr) == 1) {
        v4->sin_family = AF_INET;
        v4->sin_port = htons(port);
        found.size = sizeof *v4;
        if (ntohl(v4->sin_addr.s_addr) >> 24U == first_byte) return found;
    }
    if (host != "[::1]") return std::nullopt;
    found = {};
    v6->sin6_family = AF_INET6;
    v6->sin6_addr = in6addr_loopback;
    v6->sin6_port = htons(port);
    found.size = sizeof *v6;
    return found;
}

std::uint16_t port_of(const SocketAddress& where) {
    const auto* v4 = reinterpret_cast<const sockaddr_in*>(&where.storage);
    const auto* v6 = reinterpret_cast<const sockaddr_in6*>(&where.storage);
    return ntohs(where.storage.ss_family == AF_INET ? v4->sin_port : v6->sin6_port);
}

Error no_free_port(const std::string& host) {
    return {ErrorCode::failed, "address_in_use", host + " has no free port",
            "close some connections, or widen the range net.ipv4.ip_local_port_range", Changed::no};
}

Result<TcpListener> listen_at(SocketAddress where, const std::string& address) {
    Descriptor fd(::socket(where.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd.is_open()) return tl::unexpected(system_error("socket", address, errno));
    const std::string host = address.substr(0, address.rfind(':'));
    const int yes = 1;
    ::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (::bind(fd.get(), where.get(), where.size) != 0 || ::listen(fd.get(), SOMAXCONN) != 0) {
        if (errno != EADDRINUSE) return tl::unexpected(system_error("bind", address, errno));
        if (port_of(where) == 0) return tl::unexpected(no_free_port(host));
        return failure(ErrorCode::failed, "address_in_use", "another process listens on " + address,
                       "choose another port, or 0");
    }
    ::getsockname(fd.get(), reinterpret_cast<sockaddr*>(&where.storage), &where.size);
    return TcpListener{std::move(fd), fmt::format("{}:{}", host, port_of(where))};
}

constexpr int table_reads_max = 3;  // a read can miss a row while other sockets come and go

// One end of a connection as each table spells it: 32-bit words in host order, then the port.
struct TableAddress {
    std::string v4;  // empty for an IPv6 address
    std::string v6;  // an IPv4 address is mapped, as for a client with a dual-stack socket
};

TableAddress table_address(const sockaddr_storage& address) {
    std::array<std::uint32_t, 4> words{0, 0, htonl(0xffff), 0};
    std::uint16_t port = 0;
    TableAddress spelled;
    if (address.ss_family == AF_INET) {
        const auto* v4 = reinterpret_cast<const sockaddr_in*>(&address);
        words[3] = v4->sin_addr.s_addr;
        port = ntohs(v4->sin_port);
        spelled.v4 = fmt::format("{:08X}:{:04X}", words[3], port);
    } else {
        const auto* v6 = reinterpret_cast<const sockaddr_in6*>(&address);
        std::memcpy(words.data(), &v6->sin6_addr, sizeof words);
        port = ntohs(v6->sin6_port);
    }
    spelled.v6 = fmt::format("{:08X}{:08X}{:08X}{:08X}:{:04X}", words[0], words[1], words[2],
                             words[3], port);
    return spelled;
}

// Columns: slot, local address, remote address, state, queues, timer, retransmits, uid, timeout,
// inode.
std::optional<std::uint32_t> owner_in(const char* path, const std::string& local,
                                      const std::string& remote) {
    if (local.empty()) return std::nullopt;
    const std::string ends = fmt::format(": {} {} ", local, remote);
    std::ifstream table(path);
    for (std::string row; std::getline(table, row);) {
        const std::size_t found = row.find(ends);
        if (found == std::string::npos) continue;
        std::istringstream columns(row.substr(found + ends.size()));
        std::string skipped;
        std::uint32_t user = 0;
        std::uint64_t inode = 0;
        columns >> skipped >> skipped >> skipped >> skipped >> user >> skipped >> inode;
        // A socket that its process has closed has no inode, and is listed as root's.
        if (columns && inode != 0) return user;
    }
    return std::nullopt;
}

}  // namespace

std::optional<FileMark> mark_of(const std::string& path) {
    struct stat found {};

    if (::lstat(path.c_str(), &found) != 0) return std::nullopt;
    return FileMark{found.st_dev, found.st_ino};
}

std::optional<Pipe> make_pipe() {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return std::nullopt;
    return Pipe{Descriptor(ends[0]), Descriptor(ends[1])};
}

Error system_error(const std::string& call, const std::string& what, int number) {
    return Error{ErrorCode::failed, "system_failed",
                 fmt::format("{} {}: {}", call, what, std::system_category().message(number)), "",
                 Changed::no};
}

Result<void> check_socket_path(const std::string& path) {
    return address_of(path).map([](const sockaddr_un& /*address*/) {});
}

Result<Descriptor> listen_unix(const std::string& path) {
    const auto address = address_of(path);
    if (!address) return tl::unexpected(address.error());
    if (auto error = make_parent(path)) return tl::unexpected(*error);
    if (auto error = clear_path(path)) return tl::unexpected(*error);
    auto fd = unix_socket();
    if (!fd) return fd;
    if (::bind(fd->get(), reinterpret_cast<const sockaddr*>(&*address), sizeof *address) != 0) {
        return tl::unexpected(system_error("bind", path, errno));
    }
    if (::chmod(path.c_str(), 0600) != 0 || ::listen(fd->get(), SOMAXCONN) != 0) {
        return tl::unexpected(system_error("listen", path, errno));
    }
    return fd;
}

Result<TcpListener> listen_loopback(const std::string& address) {
    const std::size_t colon = std::min(address.rfind(':'), address.size());
    const std::string host = address.substr(0, colon);
    const auto port =
        parse_number(std::string_view(address).substr(std::min(colon + 1, address.size())));
    if (host.empty() || !port || *port > UINT16_MAX) {
        return failure(ErrorCode::invalid, "bad_address",
                       printable(address) + " is not a valid address: expected HOST:PORT",
                       "127.0.0.1:7900");
    }
    auto where = loopback_of(host, static_cast<std::uint16_t>(*port));
    if (!where) {
        return failure(
            ErrorCode::invalid, "address_not_local",
            printable(address) + " is not a loopback address, so other machines could reach it",
            fmt::format("127.0.0.1:{}", *port));
    }
    return listen_at(*where, address);
}

Result<std::vector<SocketAddress>> resolve_address(const std::string& address) {
    const HostAndPort parts = host_and_port(address).value_or(HostAndPort{});
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* first = nullptr;
    const std::string port = std::to_string(parts.port);
    const int cause = ::getaddrinfo(parts.host.c_str(), port.c_str(), &hints, &first);
    if (cause != 0) {
        return failure(
            ErrorCode::invalid, "bad_address",
            fmt::format("cannot resolve {}: {}", printable(address), ::gai_strerror(cause)),
            "check the host name");
    }
    std::vector<SocketAddress> found;
    for (const addrinfo* each = first; each != nullptr; each = each->ai_next) {
        found.push_back({{}, each->ai_addrlen});
        std::memcpy(&found.back().storage, each->ai_addr, each->ai_addrlen);
    }
    ::freeaddrinfo(first);
    return found;
}

Result<TcpListener> listen_anywhere(const std::string& address) {
    const auto found = resolve_address(address);
    if (!found) return tl::unexpected(found.error());
    return listen_at(found->front(), address);
}

// TCP has no SO_PEERCRED, so the peer is looked up in the socket tables of the kernel.
std::optional<std::uint32_t> loopback_peer_user(int socket) {
    sockaddr_storage own{};
    sockaddr_storage peer{};
    socklen_t own_size = sizeof own;
    socklen_t peer_size = sizeof peer;
    if (::getsockname(socket, reinterpret_cast<sockaddr*>(&own), &own_size) != 0 ||
        ::getpeername(socket, reinterpret_cast<sockaddr*>(&peer), &peer_size) != 0 ||
        (own.ss_family != AF_INET && own.ss_family != AF_INET6)) {
        return std::nullopt;
    }
    const TableAddress server = table_address(own);
    const TableAddress client = table_address(peer);
    for (int read = 0; read < table_reads_max; ++read) {
        if (const auto user = owner_in("/proc/net/tcp", client.v4, server.v4)) return user;
        if (const auto user = owner_in("/proc/net/tcp6", client.v6, server.v6)) return user;
    }
    return std::nullopt;
}

std::optional<std::size_t> send_some(int socket, std::string_view bytes) {
    const auto count = ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (count >= 0) return static_cast<std::size_t>(count);
    return errno == EAGAIN || errno == EINTR ? std::optional<std::size_t>(0) : std::nullopt;
}

Result<Descriptor> connect_unix(const std::string& path) {
    const auto address = address_of(path);
    if (!address) return tl::unexpected(address.error());
    auto fd = unix_socket();
    if (!fd) return fd;
    if (connects(fd->get(), *address)) return fd;
    const int cause = errno;
    const bool nobody = cause == ENOENT || cause == ECONNREFUSED;
    return failure(
        ErrorCode::failed, "node_unreachable",
        fmt::format("no node is listening on unix:{}: {}", path,
                    std::system_category().message(cause)),
        nobody ? "starling dev starts a mesh; starling node starts one node" : "ls -l " + path);
}

}  // namespace starling::cli
