// The Model Context Protocol between a model's program and the running node; no transport here.
//
//   text ──read_message──> McpMessage ──McpServer::take──> NodeCalls ──> a response, once
//
// Two generations of clients are served: those that begin with `initialize` (2024-11-05 to
// 2025-11-25), and those that say their version with each request (2026-07-28).
//
// Invariants:
//   I1  Each request gets one response, unless it is dropped; a notification gets none.
//   I2  What goes wrong with a tool is a result with isError, which the model reads.  A protocol
//       error tells that the client broke the protocol.
//   I3  Nothing is remembered from one request to the next.
//
// Not thread safe.
#pragma once

#include "cli/mcp/lock_tickets.hpp"
#include "cli/mcp/node_calls.hpp"
#include "server/tools/tools.hpp"
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

namespace starling::cli {

inline constexpr std::string_view mcp_latest = "2026-07-28";            // without a handshake
inline constexpr std::string_view mcp_latest_handshake = "2025-11-25";  // with one

enum class RpcCode : std::int64_t {
    parse_error = -32700,
    invalid_request = -32600,
    method_unknown = -32601,
    invalid_params = -32602,
    header_mismatch = -32020,
    version_unsupported = -32022,
};

struct McpMessage {
    enum Kind : std::uint8_t {
        request,
        notification,
        response,  // of the client to a request that nobody made
        broken,    // `refusal` is the answer
    };

    Kind kind = broken;
    Value id{};  // a text or a whole number
    std::string method{};
    Value params{};
    Value::Map refusal{};
};

// One message, as one of both transports carries it.
[[nodiscard]] McpMessage read_message(std::string_view text);

// The version that the request says it speaks; empty: its client began with a handshake.
[[nodiscard]] std::string version_in(const McpMessage& message);

// The version that a handshake ends with.
[[nodiscard]] std::string_view agreed_version(std::string_view wished);
[[nodiscard]] bool is_handshake_version(std::string_view version);

// The name that the client gave itself, in `initialize` or in any request of 2026-07-28.
[[nodiscard]] std::string client_in(const McpMessage& message);

[[nodiscard]] Value::Map rpc_error(const Value& id, RpcCode code, std::string message,
                                   Value data = {});

// The code of an error response; nothing when the response is a result.
[[nodiscard]] std::optional<std::int64_t> error_code_of(const Value::Map& response);

// The model, as the node lists it.
struct McpAgent {
    std::string name{};
    std::string session{};      // empty: it is not attached
    bool allow_policy = false;  // it may write the policy and contracts
    std::string traceparent{};  // the header of its request, for a call whose _meta has none
    std::shared_ptr<LockTickets> locks{};  // of its session
};

class McpServer {
public:
    using Reply = std::function<void(Value::Map response)>;

    explicit McpServer(NodeCalls& node, ToolChoice tools = {})
        : node_(&node), tools_(std::move(tools)) {}

    // Answers a request, at once or later, in the name of this agent.  The result names the call of
    // the node for NodeCalls::drop; 0: it is answered already.
    std::uint64_t take(const McpMessage& request, const McpAgent& agent, const Reply& reply);

private:
    std::uint64_t list_tools(const McpMessage& request, const Reply& reply);
    std::uint64_t call_tool(const McpMessage& request, const McpAgent& agent, const Reply& reply);

    NodeCalls* node_;
    ToolChoice tools_;
};

}  // namespace starling::cli
