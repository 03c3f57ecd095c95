// The agents of the mesh, and how a client attaches one.
#include "server/documents/documents.hpp"
#include "server/routes/fields.hpp"
#include "server/routes/handlers.hpp"

#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

void list_agents(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.agents(after), exchange, shown_document);
}

// What models began ends with their session.
void attach_agent(const Served& served, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string agent = in.text("agent");
    const std::string session = in.text("session");
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto kept = std::make_shared<std::optional<Watch>>();
    auto watch = served.node->attach(agent, session);
    if (!watch) return exchange.fail(watch.error());
    *kept = std::move(*watch);
    exchange.begin_stream([kept, acts = served.acts, session] {
        kept->reset();
        if (!session.empty()) acts->end_session(session);
    });
}

const std::vector<Route> agent_route_table{
    {"GET",
     "/v1/agents",
     "agents that are attached to a node of the mesh, with their skills, a page at a time",
     list_agents,
     {{"after", "the `last` of the page before"}}},
    {"GET",
     "/v1/session",
     "attaches an agent for as long as the client listens; no events come",
     attach_agent,
     {{"agent", "who it is, for people"},
      {"session", "the same as in its /v1/serve; tells agents of one name apart"}},
     Answer::events},
};

}  // namespace

std::span<const Route> agent_routes() {
    return agent_route_table;
}

}  // namespace starling::cli
