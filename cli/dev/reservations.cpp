#include "cli/dev/reservations.hpp"

#include "server/common/descriptor.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <arpa/inet.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstddef>
#include <thread>

namespace starling::cli {
namespace {

// Linux gives 32768 and above to outgoing connections.
constexpr unsigned first_dev_port = 20'000;
constexpr unsigned dev_ports = 12'000;
constexpr auto dev_lock_patience = std::chrono::seconds(1);

bool can_listen_on(std::uint16_t port) {
    const Descriptor fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const int yes = 1;
    ::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return ::bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 &&
           ::listen(fd.get(), 1) == 0;
}

// The previous holder of a lock may have removed the directory.
bool is_still_linked(const Descriptor& directory) {
    struct stat found {};

    return ::fstat(directory.get(), &found) == 0 && found.st_nlink > 0;
}

}  // namespace

// An abstract socket name has the scope of a port: all users of one network namespace.
std::optional<ReservedPort> reserve_port(std::uint16_t port) {
    Descriptor fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const std::string name = fmt::format("starling-dev-port-{}", port);
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    name.copy(&address.sun_path[1], name.size());
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
    const bool is_taken =
        ::bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), size) != 0 &&
        errno == EADDRINUSE;
    if (is_taken || !can_listen_on(port)) return std::nullopt;
    return ReservedPort{port, std::move(fd)};
}

Result<ReservedPort> reserve_any_port() {
    const auto start = static_cast<unsigned>(::getpid()) * 16U % dev_ports;
    for (unsigned i = 0; i < dev_ports; ++i) {
        const auto port = static_cast<std::uint16_t>(first_dev_port + (start + i) % dev_ports);
        if (auto reserved = reserve_port(port)) return std::move(*reserved);
    }
    return tl::unexpected(system_error("bind", "127.0.0.1", EADDRINUSE));
}

bool is_free(std::uint16_t port) {
    return reserve_port(port).has_value();
}

Result<Descriptor> lock_dev_directory(const std::string& path) {
    const auto deadline = std::chrono::steady_clock::now() + dev_lock_patience;
    while (std::chrono::steady_clock::now() < deadline) {
        if (auto made = make_private_directories(path); !made) return tl::unexpected(made.error());
        Descriptor directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
        if (!directory.is_open()) return tl::unexpected(system_error("open", path, errno));
        // Some network file systems cannot lock a directory. The journals have locks of their own.
        const bool is_taken =
            ::flock(directory.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
        if (!is_taken && is_still_linked(directory)) return directory;
        std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return failure(ErrorCode::failed, "dev_running", "another dev mesh is using " + printable(path),
                   "starling dev ls; give each mesh its own --name and --dir");
}

}  // namespace starling::cli
