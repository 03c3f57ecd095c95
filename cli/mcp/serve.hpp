// The two transports of `starling mcp`.
//
// Both run until their client is done, or until a signal ends the process.  Not thread safe.
#pragma once

#include "cli/mcp/node_calls.hpp"
#include "cli/terminal.hpp"
#include "server/tools/tools.hpp"
#include <starling/error.hpp>

#include <string>

namespace starling::cli {

// The acting agent: the name of --as, else the client's name for itself.
struct McpOptions {
    std::string agent{};
    NodeCalls::Find find;  // the node's socket
    std::chrono::milliseconds patience{};
    bool allow_policy = false;  // the model may write the policy and contracts
    ToolChoice tools{};
};

// A message a line on standard input, a response a line on standard output and nothing else there.
// A message may have 1 MiB.  Ends with its input, and gives calls that are under way one second.
[[nodiscard]] Result<Exit> serve_stdio(const McpOptions& options, Terminal& terminal);

// Where this user's HTTP servers keep their token. Error: home_missing.
[[nodiscard]] Result<std::string> mcp_token_file();

// Streamable HTTP at http://ADDRESS/mcp, for programs of this machine: requests for other hosts and
// of web pages from elsewhere are refused (403), so that no page can reach it by a name that it
// points here.  At most 1,024 sessions: the oldest ends, and its client begins another.
// Clients of another Unix user must send the token of mcp_token_file() as a bearer token (401).
[[nodiscard]] Result<Exit> serve_http(const McpOptions& options, const std::string& address,
                                      Terminal& terminal);

}  // namespace starling::cli
