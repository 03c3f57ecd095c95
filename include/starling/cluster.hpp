// Meshes that start from a shared secret and a list of peers.
//
//     auto node = starling::Node::open({.data_dir = "/var/lib/picker",
//                                       .secret_file = "cluster.secret",
//                                       .peers = "a:7847,b:7847,c:7847"});
//
// The functions of mesh.hpp that take a root key file also take the secret file. Thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/options.hpp>

#include <string>

namespace starling {

// Returns a new secret, one line without its end. Its holders can add nodes to the mesh and sign
// its policy, so store it with mode 0600.
[[nodiscard]] STARLING_EXPORT std::string make_cluster_secret();

// Returns a new secret, and creates the only mesh of that secret, with one member in `data_dir`.
// Errors: file_exists if the directory has a mesh, and those of the identity and the journal.
[[nodiscard]] STARLING_EXPORT Result<std::string> found_cluster(const std::string& data_dir);

// The directory that Node::open uses with these options: Options::data_dir, or the subdirectory of
// this task under Slurm. Error bad_peers.
[[nodiscard]] STARLING_EXPORT Result<std::string> node_directory(const Options& options);

namespace detail {

// What Node::open refuses in these options before it creates a file or contacts a peer.
[[nodiscard]] STARLING_EXPORT Result<void> check_options(const Options& options);

}  // namespace detail

}  // namespace starling
