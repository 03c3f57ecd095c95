#include "server/console/page.hpp"
#include "server/local/door.hpp"
#include "server/routes/access/port.hpp"
#include "server/routes/access/remote_access.hpp"
#include "server/routes/routes.hpp"
#include <starling/local_nodes.hpp>
#include <starling/local_socket.hpp>

#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <exception>
#include <filesystem>
#include <memory>
#include <thread>
#include <utility>

namespace starling::cli {
namespace {

// A thread that starts meanwhile takes none of the program's signals.
class SignalsBlocked {
public:
    SignalsBlocked() {
        sigset_t all;
        sigfillset(&all);
        pthread_sigmask(SIG_SETMASK, &all, &before_);
    }

    SignalsBlocked(const SignalsBlocked&) = delete;
    SignalsBlocked& operator=(const SignalsBlocked&) = delete;

    ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

private:
    sigset_t before_{};
};

// A forked child of a killed program keeps its socket open, but never responds on it.
void remove_if_orphaned(const std::string& path) {
    const auto probe = connect_unix(path);
    ucred listener{};
    socklen_t size = sizeof listener;
    if (!probe || ::getsockopt(probe->get(), SOL_SOCKET, SO_PEERCRED, &listener, &size) != 0)
        return;
    if (listener.pid > 0 && ::kill(listener.pid, 0) != 0 && errno == ESRCH) ::unlink(path.c_str());
}

class EmbeddedServer {
public:
    explicit EmbeddedServer(Node& node) : node_(detail::node_for_server(node)) {
        served_.tokens = make_token_holders();
    }

    Result<void> start(const std::string& path) {
        const auto status = node_.status().wait();
        if (!status) return tl::unexpected(status.error());
        remove_if_orphaned(path);
        auto server =
            HttpServer::listen(path, [this](const HttpRequest& request, const Exchange& exchange) {
                if (asks_for_page(request)) return exchange.reply(page_response(request));
                if (request.is_remote) return dispatch_remote(served_, request, exchange);
                dispatch_on_socket(served_, request, exchange);
            });
        if (!server) return tl::unexpected(server.error());
        server_ = std::make_unique<HttpServer>(std::move(*server));
        server_->admit_web_pages();
        server_->stay_within(memory_of(node_));
        server_->watch(node_.event_fd(), [this] { node_.poll({}); });
        door_ = std::make_unique<Door>(*server_, LocalNode{status->name, status->id, path},
                                       [this](const std::string& message) { warn(message); });
        const SignalsBlocked blocked;
        thread_ = std::jthread([this](const std::stop_token& stop) { serve(stop); });
        return {};
    }

private:
    // The socket ends with a node that has closed by itself, so that clients look for another.
    void serve(const std::stop_token& stop) {
        pthread_setname_np(pthread_self(), "starling-http");
        try {
            while (!stop.stop_requested() && !detail::has_closed(node_)) {
                server_->turn(std::chrono::milliseconds{100});
                door_->look();
            }
        } catch (const std::exception& thrown) {  // the library never ends its process
            warn(std::string("the socket has closed: ") + thrown.what());
        }
        static_cast<void>(node_.close());
        door_.reset();
        server_.reset();
    }

    void warn(const std::string& message) {
        detail::log_warning(node_, "node.local_socket", message);
    }

    void on_left() {
        detail::close_because(
            node_, {ErrorCode::failed, "node_closed", "a client made the node leave its mesh",
                    "open the node again, unless it has left for ever"});
    }

    Node node_;
    Served served_{&node_, [this] { on_left(); }};
    std::unique_ptr<HttpServer> server_;
    std::unique_ptr<Door> door_;
    std::jthread thread_;
};

}  // namespace
}  // namespace starling::cli

starling::LocalServer starling::local_socket(std::string path) {
    return [path = std::move(path)](Node& node) -> Result<std::shared_ptr<void>> {
        // The program may change its directory.
        const Result<std::string> socket = path.empty() ? cli::default_socket_of(node.id())
                                                        : std::filesystem::absolute(path).string();
        if (!socket) return tl::unexpected(socket.error());
        const auto server = std::make_shared<cli::EmbeddedServer>(node);
        if (auto started = server->start(*socket); !started) return tl::unexpected(started.error());
        return server;
    };
}
