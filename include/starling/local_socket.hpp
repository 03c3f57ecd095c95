// Lets the command line, the console, Python and starling::connect() use an embedded node.
//
//     auto node = starling::Node::open({.data_dir = "ann", .serve = starling::local_socket()});
//
// Link with starling::server. A thread of the node serves the socket until the node closes, so
// clients do not depend on the program's handlers. Only the program's user has access.
//
// If a client makes the node leave, it closes, and Options::on_closed gets node_closed.
// Node::open fails if the socket is in use or cannot be created. Thread safe.
#pragma once

#include <starling/options.hpp>

#include <string>

namespace starling {

// The socket is in the user's runtime directory, unless `path` names another place. Clients find
// the node in both cases.
[[nodiscard]] LocalServer local_socket(std::string path = {});

}  // namespace starling
