// The tools of a model, for programs that talk to one.
#include "server/routes/fields.hpp"
#include "server/routes/handlers.hpp"
#include "server/tools/tools.hpp"

namespace starling::cli {
namespace {

constexpr std::string_view tools_path = "/v1/tools/";

void list_tools(const Served&, const HttpRequest&, const Exchange& exchange) {
    exchange.reply(Value(tools_document()));
}

void use_tool(const Served& served, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const ToolRequest asked{path_rest(request, tools_path),
                            in.value("arguments"),
                            in.text("agent"),
                            in.text("trace"),
                            in.text("session"),
                            in.flag("allow_policy")};
    if (const auto error = in.error()) return exchange.fail(*error);
    call_tool(served, asked, exchange);
}

const std::vector<Route> tool_route_table{
    {"GET", "/v1/tools", "lists the MCP tools with their descriptions and JSON schemas",
     list_tools},
    {"POST",
     "/v1/tools/{tool}",
     "calls a tool; returns text for the model, and whether it is an error",
     use_tool,
     {{"arguments", "an object that matches the tool's schema", Field::value},
      {"agent", "the agent name to act as"},
      {"trace", "W3C trace id or traceparent"},
      {"session", "the session from /v1/session, if the client has one"},
      {"allow_policy", "let the call write the policy and contracts (default false)", Field::flag}},
     Answer::late},
};

}  // namespace

std::span<const Route> tool_routes() {
    return tool_route_table;
}

}  // namespace starling::cli
