// The way in for programs of this machine: a node's socket, and the word by which commands find it.
//
//   made ──look()──> there ──a login ends, somebody cleans up──> gone ──look()──> there again
//
// The system takes the directory of a login away when its last session ends, with the sockets of
// what still runs.  The node makes its socket anew, elsewhere if that directory cannot be made.
//
// Not thread safe.
#pragma once

#include "cli/local_nodes.hpp"
#include "cli/socket_group.hpp"
#include "cli/terminal.hpp"
#include "server/http/server.hpp"

#include <chrono>
#include <optional>

namespace starling::cli {

// Makes the socket of a server anew where it was, or in the runtime directory of now.
[[nodiscard]] Result<void> listen_again(HttpServer& server);

class Door {
public:
    // Announces the node, whose socket the server has.  All outlive the door.
    Door(HttpServer& server, LocalNode node, Terminal& terminal, SocketGroup group = {});

    // Makes good what vanished; looks once a second at most.
    void look();

private:
    void announce();
    void listen_again();

    HttpServer& server_;
    LocalNode node_;
    Terminal& terminal_;
    SocketGroup group_;
    std::optional<Announcement> announced_;
    std::chrono::steady_clock::time_point looked_{};
    bool is_told_ = false;  // that it cannot be made good
};

}  // namespace starling::cli
