// The way in for programs of this machine: a node's socket, and the word by which commands find it.
//
//   made ──look()──> there ──a login ends, somebody cleans up──> gone ──look()──> there again
//
// The system takes the directory of a login away when its last session ends, with the sockets of
// what still runs.  The node makes its socket anew, elsewhere if that directory cannot be made.
//
// Not thread safe.
#pragma once

#include "server/http/server.hpp"
#include "server/local/announcement.hpp"

#include <chrono>
#include <functional>
#include <optional>
#include <string>

namespace starling::cli {

// The path in the runtime directory at which the node with this id listens by default.
[[nodiscard]] Result<std::string> default_socket_of(const std::string& id);

// Makes the socket of a server anew where it was, or in the runtime directory of now.
[[nodiscard]] Result<void> listen_again(HttpServer& server);

class Door {
public:
    using Warn = std::function<void(const std::string& message)>;
    using Reopen = std::function<Result<void>(HttpServer& server)>;

    // Announces the node, whose socket the server has. The server outlives the door.
    Door(HttpServer& server, LocalNode node, Warn warn, Reopen reopen = cli::listen_again);

    // Makes good what vanished; looks once a second at most.
    void look();

private:
    void announce();
    void listen_again();

    HttpServer& server_;
    LocalNode node_;
    Warn warn_;
    Reopen reopen_;
    std::optional<Announcement> announced_;
    std::chrono::steady_clock::time_point looked_{};
    bool is_told_ = false;  // that it cannot be made good
};

}  // namespace starling::cli
