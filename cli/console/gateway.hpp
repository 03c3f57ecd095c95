// The loopback port of `starling console` and `starling dev`. It serves the page and the login
// itself, and relays the other requests to one node, or to the next when that one is gone.
//
//   browser ──> gateway ──> Unix socket of a local node, with the browser's console token
//                      └──> TLS port of a remote node, with the token of the connection string
//
// Invariants:
//   I1  A request to a Unix socket has an Origin header, so the node demands a console token and
//       does not take the browser for a local client.
//   I2  The browser never gets the token of a connection string. It gets a session of the gateway,
//       which allows only the routes of the console.
//   I3  A code is used up only by a login that succeeded.
//
// It serves in a thread of its own, so block signals first (cli/signals.hpp). Thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/console/relay.hpp"
#include "server/common/descriptor.hpp"
#include "server/http/client.hpp"
#include "server/http/server.hpp"
#include "server/routes/access/console_secrets.hpp"
#include "server/routes/routes.hpp"
#include <starling/error.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace starling::cli {

struct ConsoleOptions {
    std::string agent;
    bool read_only = false;
    std::uint16_t port = 0;  // 0: any free port
    // The Unix sockets of the nodes, or the path of one RemoteMesh. Any thread may call it.
    std::function<std::vector<std::string>()> nodes{};
};

// The value of --as, or else the name of the Unix user. Error: invalid.
[[nodiscard]] Result<std::string> console_viewer_name(const Invocation& call);

// Has a node sign the viewer's token, and returns the response of POST /v1/tokens.
[[nodiscard]] Result<Value> create_console_token(const HttpClient& client,
                                                 const ConsoleViewer& viewer);

class ConsoleGateway {
public:
    // Errors: those of console_missing() and listen_loopback(), and system_failed.
    [[nodiscard]] static Result<std::unique_ptr<ConsoleGateway>> open(ConsoleOptions options);

    explicit ConsoleGateway(ConsoleOptions options) : options_(std::move(options)) {}

    ConsoleGateway(const ConsoleGateway&) = delete;
    ConsoleGateway& operator=(const ConsoleGateway&) = delete;
    ~ConsoleGateway();

    // The address of the page with a new one-time code.
    [[nodiscard]] std::string link();

private:
    using Clock = std::chrono::steady_clock;

    void serve();
    void handle(const HttpRequest& request, const Exchange& exchange);
    [[nodiscard]] Result<Value> log_in(const HttpRequest& request);
    [[nodiscard]] Result<Value> new_login(const ConsoleViewer& viewer);
    [[nodiscard]] std::optional<Error> refusal_of(const Route& route,
                                                  const HttpRequest& request) const;
    [[nodiscard]] Result<void> relay(const Route& route, const HttpRequest& request,
                                     const Exchange& exchange);
    [[nodiscard]] Result<Wire> connect();
    void choose_node();

    const ConsoleOptions options_;
    std::unique_ptr<HttpServer> server_;
    Pipe stop_;  // the thread ends when `in` is closed
    std::thread thread_;
    std::string address_;
    bool is_remote_ = false;

    std::mutex codes_lock_;
    ConsoleSecrets codes_;  // guarded by codes_lock_

    // Only the gateway's thread uses these.
    ConsoleSecrets sessions_;
    std::list<Relay> relays_;
    std::string node_;
    Clock::time_point check_node_at_{};
};

}  // namespace starling::cli
