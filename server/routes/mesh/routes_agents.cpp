// The agents of the mesh, and how a client attaches one.
#include "server/documents/documents.hpp"
#include "server/routes/deciding/resumed_locks.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/calls.hpp>

#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

void list_agents(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string after = in.text("after");
    const std::string skill = in.text("skill");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::agents_of_skill(skill, after)), exchange, shown_document);
}

// What models began ends with their session.
void attach_agent(const Served& served, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string agent = in.text("agent");
    const std::string session = in.text("session");
    const std::vector<std::string> locks = in.texts("locks");
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto kept = std::make_shared<std::optional<Watch>>();
    auto watch =
        served.node->follow(calls::attach(agent, session), [exchange](const Result<Unit>& item) {
            if (!item) exchange.end_stream(item.error());
        });
    if (!watch) return exchange.fail(watch.error());
    *kept = std::move(*watch);
    resume_model_locks(served, agent, session, locks);
    exchange.begin_stream(
        [kept, acts = served.acts, session] {
            kept->reset();
            if (!session.empty()) acts->end_session(session);
        },
        StreamUse::working);
}

void drain_session(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string session = in.required("session");
    const std::string skill = in.text("skill");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::drain_workers(session, skill)), exchange, shown_document);
}

const std::vector<Route> agent_route_table{
    {"GET",
     "/v1/agents",
     needs(scope::read | scope::work),
     "AgentPage",
     "lists connected agents and their skills, paginated",
     list_agents,
     {{"after", "pagination cursor: the `last` of the previous page"},
      {"skill", "only agents that serve this skill, with its schema"}}},
    {"GET",
     "/v1/session",
     needs(scope::any),
     "SessionStream",
     "registers an agent while the connection is open; sends no events",
     attach_agent,
     {{"agent", "the agent name to display"},
      {"session", "the same session as in /v1/serve; distinguishes agents with the same name"},
      {"locks",
       "the `lock` of each tool result whose lock is still held, to resume it after a node restart",
       Field::texts}},
     Answer::events},
    {"POST",
     "/v1/session/drain",
     needs(scope::work),
     "Report `counts` is false if no worker matches.",
     "begins a clean stop: the session's workers get no new tasks, and may disconnect at no cost",
     drain_session,
     {{"session", "the same session as in /v1/serve", Field::text, Field::required},
      {"skill", "drain only the streams of the session that serve this skill"}}},
};

}  // namespace

std::span<const Route> agent_routes() {
    return agent_route_table;
}

}  // namespace starling::cli
