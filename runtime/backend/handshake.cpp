#include "runtime/backend/handshake.hpp"

#include "node/calls/layouts.hpp"
#include "runtime/os/tcp_stream.hpp"
#include <starling/local_nodes.hpp>
#include <starling/value.hpp>
#include <starling/version.hpp>

#include <fmt/format.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>
#include <mutex>
#include <set>
#include <system_error>

namespace starling::io {
namespace {

constexpr std::size_t node_path_bytes = 100;
constexpr std::size_t handshake_response_bytes = 16 * 1024;
constexpr std::string_view same_version_hint =
    "upgrade the node, or build the program with the library of the node's version";

struct DialledSockets {
    std::mutex lock;
    std::set<Descriptor*> open;
};

// Never destroyed, because a connection may outlive the static objects.
DialledSockets& dialled_sockets() {
    static DialledSockets* const all = new DialledSockets;
    return *all;
}

void close_dialled_sockets() {
    for (Descriptor* each : dialled_sockets().open) *each = Descriptor();
    dialled_sockets().lock.unlock();
}

std::shared_ptr<Descriptor> socket_closed_in_children() {
    DialledSockets& all = dialled_sockets();
    [[maybe_unused]] static const int registered =
        pthread_atfork([] { dialled_sockets().lock.lock(); },
                       [] { dialled_sockets().lock.unlock(); }, close_dialled_sockets);
    std::shared_ptr<Descriptor> socket(new Descriptor, [&all](Descriptor* done) {
        const std::scoped_lock held(all.lock);
        all.open.erase(done);
        delete done;
    });
    const std::scoped_lock held(all.lock);
    all.open.insert(socket.get());
    *socket = Descriptor(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    return socket;
}

Error refusal_of_upgrade(const Value& problem, const std::string& path) {
    const auto text = [&problem](std::string_view key) {
        const auto* found = problem[key].as<std::string>();
        return found == nullptr ? std::string() : *found;
    };
    const std::string name = text("name");
    if (name.empty()) {
        return {ErrorCode::failed, "answer_malformed",
                "the server at unix:" + path + " is not a Starling node",
                "use the path that starling node printed", Changed::no};
    }
    return {name == "too_many_connections" ? ErrorCode::overloaded : ErrorCode::failed, name,
            text("message"), text("hint"), Changed::no};
}

struct HandshakeResponse {
    std::string head;
    Value document{};  // null if the response has none
};

// Reads one byte at a time, because frames follow the response 101 at once.
Result<HandshakeResponse> ask_over_http(const Descriptor& socket, const std::string& path,
                                        BootTime deadline, const std::string& request) {
    // If this fails, the node has already refused the connection, and the response says why.
    static_cast<void>(::send(socket.get(), request.data(), request.size(), MSG_NOSIGNAL));
    std::string head;
    std::string body;
    while (head.size() + body.size() < handshake_response_bytes) {
        char byte = 0;
        const auto count = ::recv(socket.get(), &byte, 1, 0);
        if (count < 0 && errno == EAGAIN) {
            if (wait_for(socket, POLLIN, deadline)) continue;
            return tl::unexpected(handshake_timed_out(path));
        }
        if (count <= 0) break;
        if (!head.ends_with("\r\n\r\n")) {
            head += byte;
            if (head.ends_with("\r\n\r\n") && head.starts_with("HTTP/1.1 101 ")) break;
            continue;
        }
        body += byte;
        if (byte != '}') continue;
        if (auto document = Value::from_json(body)) return HandshakeResponse{head, *document};
    }
    if (!head.empty()) return HandshakeResponse{head};
    return failure(ErrorCode::unknown, "connection_lost",
                   "the node at unix:" + path + " closed the connection without a response",
                   "check that it is running: starling status");
}

}  // namespace

Result<std::shared_ptr<Descriptor>> dial_node(const std::string& path) {
    if (path.empty() || path.size() > node_path_bytes) {
        return failure(ErrorCode::invalid, "socket_path_too_long",
                       fmt::format("the socket path {} has {} bytes, expected 1 to {}", path,
                                   path.size(), node_path_bytes),
                       "use the path that starling node printed");
    }
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path.copy(address.sun_path, path.size());
    auto socket = socket_closed_in_children();
    const auto* raw = reinterpret_cast<const sockaddr*>(&address);
    if (socket->is_open() && ::connect(socket->get(), raw, sizeof address) == 0) return socket;
    const int cause = errno;
    const bool is_absent = cause == ENOENT || cause == ECONNREFUSED;
    return failure(
        ErrorCode::failed, "node_unreachable",
        fmt::format("cannot connect to unix:{}: {}", path, std::system_category().message(cause)),
        is_absent ? "start a mesh with starling dev, or one node with starling node"
                  : "check the socket with ls -l " + path);
}

Error handshake_timed_out(const std::string& path) {
    return {ErrorCode::unknown, "timed_out",
            "the node at unix:" + path + " did not accept the connection in time",
            "check whether its process is paused, or raise ConnectOptions::timeout", Changed::no};
}

Result<void> upgrade_to_frames(const Descriptor& socket, const std::string& path,
                               BootTime deadline) {
    const std::string body =
        Value(Value::Map{{"layout", std::string(node::call_layouts.back())}}).json();
    const auto response = ask_over_http(
        socket, path, deadline,
        fmt::format(
            "POST /v1/connect HTTP/1.1\r\nHost: starling\r\nConnection: Upgrade\r\n"
            "Upgrade: starling\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{}",
            body.size(), body));
    if (!response) return tl::unexpected(response.error());
    if (response->head.starts_with("HTTP/1.1 101 ")) return {};
    return tl::unexpected(refusal_of_upgrade(response->document, path));
}

}  // namespace starling::io

namespace starling {

Result<void> detail::check_client_layout(const std::string& layout) {
    if (std::ranges::count(node::call_layouts, layout) > 0) return {};
    return failure(ErrorCode::failed, "version_mismatch",
                   fmt::format("the client was built from another version than the node, which is "
                               "{} (call layout {}, expected {})",
                               version(), Value(layout).json(), node::call_layouts.back()),
                   std::string(io::same_version_hint));
}

}  // namespace starling
