#include "cli/sim_serve/front.hpp"

#include "node/calls/recovery.hpp"
#include "node/client/questions.hpp"
#include "runtime/api/node_inside.hpp"
#include "server/routes/access/remote_access.hpp"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace starling::cli {
namespace {

// These need files, the real driver or a process that can exit.
constexpr auto unsimulated_paths =
    std::to_array<std::string_view>({"/v1/connect", "/v1/backup", "/v1/disturb", "/v1/leave"});

constexpr std::chrono::milliseconds unsynced_disk_polled_every{1};

}  // namespace

Front::Front(std::unique_ptr<HostBackend> backend, std::function<void()> keep_disk)
    : backend_(backend.get()),
      keep_disk_(std::move(keep_disk)),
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
            dispatch(request, exchange);
        });
    if (!server) return tl::unexpected(server.error());
    server_.emplace(std::move(*server));
    // Only then: with nothing to run, poll() would wait for the kernel to reach the virtual time.
    server_->watch(node_.event_fd(), [this] { node_.poll(std::chrono::milliseconds{0}); });
    return {};
}

void Front::dispatch(const HttpRequest& request, const Exchange& exchange) {
    if (request.path == "/simulation/backup") return back_up(exchange);
    if (std::ranges::find(unsimulated_paths, request.path) == unsimulated_paths.end()) {
        return dispatch_on_socket(served_, request, exchange);
    }
    exchange.fail({ErrorCode::not_found, "route_unknown",
                   "a simulated node does not serve " + request.path,
                   "test this call on a real mesh", Changed::no});
}

// The node keeps the data of the other voters on its disk until the call ends.
void Front::back_up(const Exchange& exchange) {
    const auto call = std::make_shared<CallId>();
    const auto on_prepared = [this, call, exchange](ByteView body, bool /*last*/) {
        const auto prepared = detail::decoded_answer<node::BackupPrepared>(body);
        exchange.later(unsynced_disk_polled_every, [this, call, exchange, prepared] {
            if (!prepared) return exchange.fail(prepared.error());
            finish_backup(*call, prepared->is_complete, exchange);
        });
    };
    *call = backend_->call(node::request_bytes(node::BackupPrepareAsk{}), on_prepared);
    if (*call == CallId{}) exchange.fail(backend_->refused());
}

void Front::finish_backup(CallId call, bool is_complete, const Exchange& exchange) {
    if (!backend_->has_synced()) {
        return exchange.later(unsynced_disk_polled_every, [this, call, is_complete, exchange] {
            finish_backup(call, is_complete, exchange);
        });
    }
    keep_disk_();
    backend_->end_call(call);
    exchange.reply(Value(Value::Map{{"complete", is_complete}}));
}

// A turn that only looks for stalled connections matters to clients if it closes one. Its
// heartbeats can be read later.
bool Front::serve(Duration now) {
    constexpr std::chrono::milliseconds at_once{0};
    const std::size_t connections = server_->connections();
    const SqlThreads::Scope scope(queries_);
    bool has_worked = false;
    queries_.take_turns();
    auto idle = server_->idle_for();
    while (idle == at_once || due_ <= now) {
        has_worked = has_worked || idle == at_once;
        due_ = Duration::max();
        server_->turn(at_once);
        queries_.take_turns();
        idle = server_->idle_for();
    }
    if (idle) due_ = std::min<Duration>(due_, now + *idle);
    backend_->pass_on_ends();
    return has_worked || server_->connections() != connections;
}

}  // namespace starling::cli
