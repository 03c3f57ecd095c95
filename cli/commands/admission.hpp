// Lets newcomers into a mesh that runs, with its root key: what `mesh admit` and `invite` share.
//
//   running_mesh_file ──> certify with the root key, here ──certificate──> the running node
//
// The root key is read here and goes nowhere.  Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "server/http/client.hpp"
#include <starling/error.hpp>
#include <starling/mesh.hpp>

#include <string>

namespace starling::cli {

inline constexpr Option secret_file_option{"secret-file", "FILE",
                                           "the cluster secret, instead of --root-key"};

// The path in --root-key, or else in --secret-file; empty if there is neither. The functions of
// starling/mesh.hpp take both kinds of file.
[[nodiscard]] std::string signing_file(const Invocation& call);

// The mesh file of the node that the client asks.
[[nodiscard]] Result<std::string> running_mesh_file(const HttpClient& client);

// Certifies the newcomer and tells the node.  Errors: those of certify() and of the node; when the
// node does not answer, it may have been told.
[[nodiscard]] Result<Admission> admit_through(const HttpClient& client, const MeshMember& newcomer,
                                              const std::string& root_key);

// The signing_file(); else the key of this mesh where `dev`, `mesh init` or a mesh of one keep
// it.  Errors: those of check_root_key(), missing_argument.
[[nodiscard]] Result<std::string> root_key_for(const Invocation& call,
                                               const std::string& mesh_file);

}  // namespace starling::cli
