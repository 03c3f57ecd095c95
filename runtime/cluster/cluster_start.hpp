// Starts a node from a cluster secret and a list of peers.
//
//   Options ──> take a place ──> found or join, unless DIR/mesh.json exists ──> DriverOptions
//
// Thread safe: a function of its arguments, the environment and the file system.
#pragma once

#include "runtime/cluster/greeter.hpp"
#include "runtime/driver/startup.hpp"
#include <starling/error.hpp>
#include <starling/options.hpp>

#include <optional>

namespace starling::io {

// Blocks until the node has a mesh file, and sets the directory, the addresses and the name in
// `driver`. A member of a mesh with a secret gets its port even if the options name no secret and
// no peers. For any other node without them, it returns nothing and changes nothing.
// Errors: those that Options::peers lists, and those of the identity and the journal.
[[nodiscard]] Result<std::optional<ClusterPort>> enter_cluster(const Options& options,
                                                               DriverOptions& driver);

}  // namespace starling::io
