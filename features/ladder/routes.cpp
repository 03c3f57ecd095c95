// Escalated conflicts, and resolving a conflict by hand (starling/conflict.hpp).
#include "features/ladder/calls.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"

namespace starling::cli {
namespace {

void list_escalations(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const EscalationQuery query{in.text("key"), in.text("prefix"), in.text("after")};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::escalations(query)), exchange, shown_document);
}

void post_resolution(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    ConflictChoice choice{in.text("take"), {}, in.text("agent"), in.text("reason")};
    if (const Value value = in.value("value"); !value.is_null()) choice.value = value;
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string key = path_rest(request, "/v1/resolutions/");
    answer_with(node.ask(calls::resolve_conflict(key, choice)), exchange, shown_document);
}

const std::vector<Route> conflict_route_table{
    {"GET",
     "/v1/escalations",
     needs(scope::read | scope::write),
     "EscalationPage",
     "lists escalated conflicts with their rung or their end, paginated",
     list_escalations,
     {{"key", "only those of this key"},
      {"prefix", "only those of keys with this prefix"},
      {"after", "pagination cursor: the `last` of the previous page"}}},
    {"POST",
     "/v1/resolutions/{key}",
     needs(scope::write),
     "Written",
     "replaces the concurrent values of a key, and ends their escalation",
     post_resolution,
     {{"take", "the version of the concurrent value, delete or type to keep"},
      {"value", "a new value, instead of `take`", Field::value},
      {"agent", "the agent name to act as"},
      {"reason", "a human-readable reason"}},
     Answer::late},
};

}  // namespace

std::span<const Route> conflict_routes() {
    return conflict_route_table;
}

}  // namespace starling::cli
