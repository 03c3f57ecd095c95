// Shared by the starling program and connect(): how clients find the nodes of this user, and
// the node's end of a connection. Nothing here is a stable interface.
//
//   starling node ──> RUNTIME/node-*.json ────┬──find_node()──> the path of a socket
//   starling dev  ──> RUNTIME/dev.json ───────┘
//
// RUNTIME is the user's runtime directory, or its subdirectory mesh-NAME if STARLING_DEV names a
// dev mesh. Each name therefore has its own sockets, and its nodes are found only under that name.
// A user who has no node, and selects none, gets that of the system service in /run/starling.
//
// A node is listed only while its socket accepts connections. Files in a directory that other users
// may enter are not read. Thread safe while the environment does not change.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

class Node;
class Value;

namespace detail {

inline constexpr std::string_view default_dev_name = "dev";

// Fails with bad_option unless the name has 1 to 32 letters, digits, - or _. The message says that
// it came from `option`.
[[nodiscard]] STARLING_EXPORT Result<void> check_dev_name(const std::string& name,
                                                          const std::string& option);

// Returns STARLING_DEV, or the default name. Error: bad_option.
[[nodiscard]] STARLING_EXPORT Result<std::string> selected_dev_name();

// Returns the directory for sockets, and creates it (0700) if needed. Errors: runtime_dir_unsafe,
// bad_option.
[[nodiscard]] STARLING_EXPORT Result<std::string> runtime_dir();

struct DevNode {
    std::string name;
    std::string socket;
    std::string address;  // host:port
};

// The contents of dev.json.
struct DevMesh {
    long pid = 0;
    std::string directory;
    std::string control;  // the socket of the supervisor
    std::vector<DevNode> nodes;
    std::string name{};
};

// Returns the selected mesh of `starling dev`, if it is running.
[[nodiscard]] STARLING_EXPORT std::optional<DevMesh> running_dev();

// Returns all running meshes of `starling dev`, sorted by name.
[[nodiscard]] STARLING_EXPORT std::vector<DevMesh> running_devs();

// The error for a dev mesh that is not running. It names those that are.
[[nodiscard]] STARLING_EXPORT Error dev_not_running(const std::string& name);

// Removes the files that killed nodes left behind.
STARLING_EXPORT void forget_killed_nodes();

// Returns the socket of the node that `wanted` selects, as ConnectOptions::node describes, without
// reading STARLING_NODE. Messages refer to `wanted` by the name `option`.
[[nodiscard]] STARLING_EXPORT Result<std::string> find_node(const std::string& wanted,
                                                            const std::string& option);

// Fails with version_mismatch unless this library can serve a client with this layout.
[[nodiscard]] STARLING_EXPORT Result<void> check_client_layout(const std::string& layout);

// Returns a second handle of an embedded node, whose handlers another thread runs.
[[nodiscard]] STARLING_EXPORT Node node_for_server(Node& node);

[[nodiscard]] STARLING_EXPORT bool has_closed(Node& node);

// The memory that an embedded node may use, in bytes. 0: there is no limit.
[[nodiscard]] STARLING_EXPORT std::uint64_t memory_limit(Node& node);

// Reserves memory of an embedded node for a large request, until the last copy of the pointer ends.
// Null: ask again soon. `stood` is how long the request has waited while no other one began.
// Errors: memory_low, value_too_long.
[[nodiscard]] STARLING_EXPORT Result<std::shared_ptr<void>> claim_memory(
    Node& node, std::uint64_t cost, std::chrono::nanoseconds stood);

// Closes an embedded node as if it had failed, so that its program learns the reason.
STARLING_EXPORT void close_because(Node& node, const Error& why);

// Writes a warning to the log of an embedded node. `event` is valid for ever.
STARLING_EXPORT void log_warning(Node& node, std::string_view event, const std::string& message);

// Takes ownership of a connected, non-blocking socket and serves the calls that arrive on it.
STARLING_EXPORT void serve_client(Node& node, int socket);

}  // namespace detail
}  // namespace starling
