// Uses a node that already runs on this machine, without becoming a member of its mesh.
//
//   auto node = starling::connect();                  the node that `starling status` would ask
//   auto written = node->set("greeting", "hello").wait();
//
// The result is an ordinary Node (node.hpp), which also runs agents (run_agent.hpp). It differs
// from an embedded one in these ways:
//
//   - close() only disconnects. The node then ends this program's streams: it releases the leases
//     that they hold, and gives their tasks and events to other workers. It does the same when the
//     program dies.
//   - drain(), leave(), backup() and disturb() fail. Error: owner_only.
//   - The Node does not reconnect. When the connection ends, the open calls and streams get its
//     cause, later calls fail with node_closed, and run() returns. Errors: connection_lost (the
//     node stopped or died), lagged (64 MiB of responses were queued for a paused program).
//   - A child of fork() does not inherit the connection. It may call connect() itself.
//
// Thread safe while the environment does not change.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/node.hpp>

#include <chrono>
#include <functional>
#include <string>

namespace starling {

struct ConnectOptions {
    // As --node of the command line: a name, the start of an id, the number of a node of
    // `starling dev`, or unix:PATH. Empty: STARLING_NODE, or else the first node of `starling dev`,
    // or else the only node that this user runs.
    std::string node{};

    // How long the node may take to accept the connection.
    std::chrono::milliseconds timeout = std::chrono::seconds(5);

    // Called at most once, on the connection's thread, if the connection ends before close(). It
    // may call the Node, and its exceptions are ignored.
    std::function<void(const Error& why)> on_closed{};
};

// The node must be at least as new as the library. Errors: no_node, several_nodes,
// node_not_found, dev_not_running, address_unsupported, node_unreachable, version_mismatch,
// too_many_connections, timed_out.
[[nodiscard]] STARLING_EXPORT Result<Node> connect(ConnectOptions options = {});

}  // namespace starling
