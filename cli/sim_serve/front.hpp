// The production HTTP server and routes on a Unix socket, in front of one simulated process.
//
//      client ──socket──> HttpServer ──routes──> Node ──HostBackend──> sim::Host
//
// Invariants:
//   I1  It never waits, and only SQL queries have threads, which run in turns. Routes that need
//       more are refused with route_unknown.
//   I2  Its destructor closes the sockets without another byte, as the death of a process does.
//
// Not thread safe.
#pragma once

#include "cli/sim_serve/host_backend.hpp"
#include "cli/sim_serve/lockstep_threads.hpp"
#include "server/http/server.hpp"
#include "server/routes/routes.hpp"
#include <starling/node.hpp>

#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace starling::cli {

class Front {
public:
    // POST /simulation/backup calls `keep_disk` when the disk holds all that a backup would.
    Front(std::unique_ptr<HostBackend> backend, std::function<void()> keep_disk);
    Front(const Front&) = delete;
    Front& operator=(const Front&) = delete;
    ~Front();

    // Errors as those of HttpServer::listen.
    [[nodiscard]] Result<void> listen(const std::string& path);

    // Serves until nothing is left to do. Returns whether a client may have something to read.
    // The process's clocks must show `now`.
    [[nodiscard]] bool serve(Duration now);

    // When serve() has something to do although neither a client nor the host has acted.
    [[nodiscard]] Duration due() const { return due_; }

    [[nodiscard]] HostBackend& backend() const { return *backend_; }

private:
    void dispatch(const HttpRequest& request, const Exchange& exchange);
    void back_up(const Exchange& exchange);
    void finish_backup(CallId call, bool is_complete, const Exchange& exchange);

    HostBackend* backend_;  // owned by the node
    std::function<void()> keep_disk_;
    Node node_;
    LockstepThreads queries_;  // outlives the server, whose end stops them
    Served served_;
    std::optional<HttpServer> server_;
    Duration due_ = Duration::max();
};

}  // namespace starling::cli
