// Opens a connection to the Unix socket of a node, and upgrades it from HTTP to frames.
//
//   POST /v1/connect {"layout": HASH} ──> 101, then frames (frame_socket.hpp) | an error as JSON
//
// A child of fork() finds these sockets closed, so it cannot keep its parent's leases and tasks
// alive. Thread safe.
#pragma once

#include "base/moment.hpp"
#include "runtime/os/descriptor.hpp"
#include <starling/error.hpp>

#include <memory>
#include <string>

namespace starling::io {

// Returns a non-blocking socket. Errors: socket_path_too_long, node_unreachable.
[[nodiscard]] Result<std::shared_ptr<Descriptor>> dial_node(const std::string& path);

// Errors: version_mismatch, timed_out, connection_lost, answer_malformed, or the node's refusal.
[[nodiscard]] Result<void> upgrade_to_frames(const Descriptor& socket, const std::string& path,
                                             BootTime deadline);

[[nodiscard]] Error handshake_timed_out(const std::string& path);

}  // namespace starling::io
