// Routes that ask one agent or several for an answer. An ask ends when its client disconnects,
// which cancels its tasks.
#include "features/asking/calls.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/read_into.hpp"
#include "server/routes/tasks/bids.hpp"

#include <optional>
#include <utility>

namespace starling::cli {
namespace {

// A fallback may be null, which read_into() would take for an absent field.
std::optional<Value> fallback_in(Fields& in) {
    Value fallback = in.value("fallback");
    return in.contains("fallback") ? std::optional(std::move(fallback)) : std::nullopt;
}

Value::Map answers_document(const AskAllResult& result) {
    Value::Map answers;
    for (const AgentAnswer& answer : result.answers) answers[answer.agent] = answer.value;
    Value::Map missing;
    for (const MissingAnswer& each : result.missing) missing[each.agent] = each.reason;
    Value::Map document{{"answers", std::move(answers)},
                        {"missing", std::move(missing)},
                        {"wanted", number_value(result.wanted)},
                        {"partial", result.partial},
                        {"reason", result.reason},
                        {"behind", result.behind}};
    if (result.merge_error) document["merge_error"] = document_of(*result.merge_error);
    if (!result.value) return document;
    document["value"] = *result.value;
    document["source"] = text_value(name_of(result.source));
    return document;
}

Value::Map answer_document(const AskResult& result) {
    return {{"value", result.value},
            {"source", text_value(name_of(result.source))},
            {"age_ms", shown("age", result.age)},
            {"agent", result.agent},
            {"reason", result.reason},
            {"behind", result.behind}};
}

void ask_one_agent(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string skill = in.required("skill");
    const Value payload = in.value("payload");
    AskOptions options;
    read_into(in, options, {{.field = "fallback", .is_elsewhere = true}});
    options.fallback = fallback_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_while_connected(node, calls::ask(skill, payload, options), exchange, answer_document);
}

void ask_several_agents(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string skill = in.required("skill");
    const Value payload = in.value("payload");
    AskAllOptions options;
    read_into(in, options, {{.field = "n", .min = 1}, {.field = "fallback", .is_elsewhere = true}});
    options.fallback = fallback_in(in);
    if (in.has("agents") && options.agents.empty())
        in.fault("agents", "agents is empty; omit it to ask all");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_while_connected(node, calls::ask_all(skill, payload, options), exchange,
                           answers_document);
}

std::vector<Field> ask_fields_and(std::initializer_list<Field> own) {
    std::vector<Field> fields{
        {"skill", "the skill that an agent needs", Field::text, Field::required},
        {"payload", "any JSON", Field::value},
        {"within_ms", "the time budget; default 1 min", Field::duration},
        {"parent", "the task whose handler asks; the ask gets less than that task has left"},
        require_field,
        prefer_field,
        {"id", "idempotency key: no agent answers the same ask twice"},
        {"agent", "the agent name to act as"},
        {"trace", "W3C trace id"}};
    fields.insert(fields.begin() + 3, own);
    return fields;
}

const std::vector<Route> ask_route_table{
    {"POST", "/v1/ask", needs(scope::work), "AskResult",
     "asks one agent that has a skill, within a time budget", ask_one_agent,
     ask_fields_and(
         {{"max_age_ms", "without a live answer, use a cached one of at most this age",
           Field::duration},
          {"fallback", "the value if there is neither a live nor a cached answer", Field::value}}),
     Answer::late},
    {"POST", "/v1/ask-all", needs(scope::work),
     "AskAllResult A partial result has the same status.",
     "asks several different agents, and merges their answers", ask_several_agents,
     ask_fields_and(
         {{"n", "how many agents to ask; without n and agents, all are asked", Field::number},
          {"agents", "the names of the agents to ask", Field::texts},
          {"merge", "first, majority, median, best, union or weighted"},
          {"field", "merge this field of each answer; for best, rank by it"},
          {"weights", "for weighted: an object from agent to weight", Field::value},
          {"fallback", "the value if merging gives none", Field::value}}),
     Answer::late},
};

}  // namespace

std::span<const Route> ask_routes() {
    return ask_route_table;
}

}  // namespace starling::cli
