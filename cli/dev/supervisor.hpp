// Keeps the processes of a mesh of `dev`: starts them, waits until they are ready, restarts them
// when asked, and ends them all.
//
//   start ──all /readyz are 200──> running ──signal or request──> ended
//
// routes() tells what its control socket answers.
//
// Invariants:
//   I1  No process and no socket outlives the supervisor, whatever ends it.
//   I2  A process that ends by itself stays ended until somebody asks for its restart.
//
// Not thread safe: the main thread makes, runs and destroys it.
#pragma once

#include "cli/dev/child.hpp"
#include "cli/dev/files.hpp"
#include "cli/local_nodes.hpp"
#include "cli/signals.hpp"
#include "cli/terminal.hpp"
#include "server/http/server.hpp"
#include "server/routes/routes.hpp"
#include <starling/error.hpp>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace starling::cli {

class Supervisor {
public:
    Supervisor(std::string name, DevFiles files, std::string sockets, Terminal& terminal);
    ~Supervisor();
    Supervisor(const Supervisor&) = delete;
    Supervisor& operator=(const Supervisor&) = delete;

    // Starts every node, waits until all are ready, and raises the level of an older mesh.
    // dev_failed names the node and its log.
    [[nodiscard]] Result<void> start(std::chrono::milliseconds timeout);

    // Opens the control socket, writes the pointer file, calls `up`, and goes on until a signal or
    // a request to stop comes.
    using Up = std::function<void(const DevMesh& mesh)>;
    [[nodiscard]] Result<Exit> run(const Signals& signals, const Up& up);

private:
    using Clock = std::chrono::steady_clock;

    struct Member {
        DevMember files;
        std::string socket;
        std::string log;
        Child child{};
        std::int64_t restarts = 0;
        std::optional<std::chrono::milliseconds> pause{};  // asked to restart, once it has ended
        std::optional<Clock::time_point> start_at{};
    };

    [[nodiscard]] Result<void> start(Member& member);
    [[nodiscard]] Result<void> wait_until_ready(Member& member, Clock::time_point deadline);
    [[nodiscard]] Error not_ready(const Member& member, const std::string& why) const;
    [[nodiscard]] DevMesh mesh() const;
    [[nodiscard]] std::vector<Route> routes();
    [[nodiscard]] Value::Map document() const;
    void restart(const HttpRequest& request, const Exchange& exchange);
    void restart(Member& member, const HttpRequest& request, const Exchange& exchange);
    void finish_upgrade();
    void reap();
    void start_due();
    void keep_sockets(HttpServer& server);
    void end_all();

    std::string name_;
    DevFiles files_;
    std::string sockets_;  // their directory
    Terminal& terminal_;
    std::vector<Member> members_;
    bool is_stopping_ = false;
};

}  // namespace starling::cli
