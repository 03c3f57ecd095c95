#include "cli/sim_serve/front.hpp"

#include "runtime/api/node_inside.hpp"
#include "server/routes/access/remote_access.hpp"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace starling::cli {
namespace {

// These need threads, the real driver or a process that can exit.
constexpr auto unsimulated_paths = std::to_array<std::string_view>(
    {"/v1/sql", "/v1/tools/sql", "/v1/connect", "/v1/backup", "/v1/disturb", "/v1/leave"});

void dispatch_simulated(const Served& served, const HttpRequest& request,
                        const Exchange& exchange) {
    if (std::ranges::find(unsimulated_paths, request.path) == unsimulated_paths.end()) {
        return dispatch_on_socket(served, request, exchange);
    }
    exchange.fail({ErrorCode::not_found, "route_unknown",
                   "a simulated node does not serve " + request.path,
                   "test this call on a real mesh", Changed::no});
}

}  // namespace

Front::Front(std::unique_ptr<HostBackend> backend)
    : backend_(backend.get()),
      node_(detail::NodeAccess::node_on(std::move(backend), std::make_shared<detail::Inbox>())) {
    served_.node = &node_;
    served_.tokens = make_token_holders();
    served_.long_bodies = nullptr;
}

// What the server's connections own must not reach a host that has crashed.
Front::~Front() {
    static_cast<void>(backend_->close({}));
}

Result<void> Front::listen(const std::string& path) {
    auto server =
        HttpServer::listen(path, [this](const HttpRequest& request, const Exchange& exchange) {
            dispatch_simulated(served_, request, exchange);
        });
    if (!server) return tl::unexpected(server.error());
    server_.emplace(std::move(*server));
    // Only then: with nothing to run, poll() would wait for the kernel to reach the virtual time.
    server_->watch(node_.event_fd(), [this] { node_.poll(std::chrono::milliseconds{0}); });
    return {};
}

// A turn that only looks for stalled connections matters to clients if it closes one. Its
// heartbeats can be read later.
bool Front::serve(Duration now) {
    constexpr std::chrono::milliseconds at_once{0};
    const std::size_t connections = server_->connections();
    bool has_worked = false;
    auto idle = server_->idle_for();
    while (idle == at_once || due_ <= now) {
        has_worked = has_worked || idle == at_once;
        due_ = Duration::max();
        server_->turn(at_once);
        idle = server_->idle_for();
    }
    if (idle) due_ = std::min<Duration>(due_, now + *idle);
    backend_->pass_on_ends();
    return has_worked || server_->connections() != connections;
}

}  // namespace starling::cli
