// The tools of a model, for programs that talk to one.
#include "server/routes/deciding/resumed_locks.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/tools/tools.hpp"

namespace starling::cli {
namespace {

constexpr std::string_view tools_path = "/v1/tools/";

ToolChoice tool_choice_in(Fields& in) {
    return {in.texts("groups"), in.texts("skills"), in.flag("read_only")};
}

void list_tools(const Served& served, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const ToolChoice choice = tool_choice_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    if (const auto error = choice.fault()) return exchange.fail(*error);
    if (choice.skills.empty()) return exchange.reply(Value(tools_document(choice)));
    find_skill_tools(*served.node, choice.skills, true, [choice, exchange](const auto& found) {
        if (!found) return exchange.fail(found.error());
        exchange.reply(Value(tools_document(choice, *found)));
    });
}

void use_tool(const Served& served, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const ToolRequest asked{path_rest(request, tools_path),
                            in.value("arguments"),
                            in.text("agent"),
                            in.text("trace"),
                            in.text("session"),
                            in.flag("allow_policy"),
                            tool_choice_in(in)};
    const std::vector<std::string> locks = in.texts("locks");
    if (const auto error = in.error()) return exchange.fail(*error);
    if (const auto error = asked.choice.fault()) return exchange.fail(*error);
    resume_model_locks(served, asked.agent, asked.session, locks);
    call_tool(served, asked, exchange);
}

constexpr Field tool_groups_field{
    "groups",
    "groups of tools, single tools, `default` or `all`; with `skills` the default is none",
    Field::texts};
constexpr Field tool_skills_field{"skills", "skills that each become a tool", Field::texts};
constexpr Field tool_read_only_field{"read_only", "only tools that change nothing", Field::flag};

const std::vector<Route> tool_route_table{
    {"GET",
     "/v1/tools",
     needs(scope::any),
     "ToolList",
     "lists the MCP tools with their descriptions and JSON schemas",
     list_tools,
     {tool_groups_field, tool_skills_field, tool_read_only_field}},
    {"POST",
     "/v1/tools/{tool}",
     needs(scope::any),
     "ToolResult",
     "calls a tool; returns text for the model, and whether it is an error",
     use_tool,
     {{"arguments", "an object that matches the tool's schema", Field::value},
      {"agent", "the agent name to act as"},
      {"trace", "W3C trace id or traceparent"},
      {"session", "the session from /v1/session, if the client has one"},
      {"locks", "as in /v1/session, for a call that precedes its reopening", Field::texts},
      {"allow_policy", "let the call write the policy and contracts (default false)", Field::flag},
      tool_groups_field,
      tool_skills_field,
      tool_read_only_field},
     Answer::late},
};

}  // namespace

std::span<const Route> tool_routes() {
    return tool_route_table;
}

}  // namespace starling::cli
