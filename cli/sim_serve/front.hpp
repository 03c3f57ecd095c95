// The production HTTP server and routes on a Unix socket, in front of one simulated process.
//
//      client ──socket──> HttpServer ──routes──> Node ──HostBackend──> sim::Host
//
// Invariants:
//   I1  It never waits, and starts no thread. Routes that would are refused with route_unknown.
//   I2  Its destructor closes the sockets without another byte, as the death of a process does.
//
// Not thread safe.
#pragma once

#include "cli/sim_serve/host_backend.hpp"
#include "server/http/server.hpp"
#include "server/routes/routes.hpp"
#include <starling/node.hpp>

#include <memory>
#include <optional>
#include <string>

namespace starling::cli {

class Front {
public:
    explicit Front(std::unique_ptr<HostBackend> backend);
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
    HostBackend* backend_;  // owned by the node
    Node node_;
    Served served_;
    std::optional<HttpServer> server_;
    Duration due_ = Duration::max();
};

}  // namespace starling::cli
