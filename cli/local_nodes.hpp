// Announces a dev mesh, and finds the node of a command (include/starling/local_nodes.hpp).
//
// Thread safe while the environment does not change.
#pragma once

#include "cli/command.hpp"
#include <starling/error.hpp>
#include <starling/local_nodes.hpp>

#include <string>

namespace starling::cli {

using detail::DevMesh;
using detail::DevNode;
using detail::forget_killed_nodes;
using detail::running_dev;

[[nodiscard]] Result<std::string> write_pointer(const DevMesh& mesh);  // its path

// The socket that --node or STARLING_NODE names: unix:PATH, a path, a name, the number of a node of
// dev, or the beginning of an id.  Without any: the first node of dev, else the one that runs.
// With a connection string, the path of a RemoteMesh.
[[nodiscard]] Result<std::string> node_socket(const Invocation& call);

}  // namespace starling::cli
