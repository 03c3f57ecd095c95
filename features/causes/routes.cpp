// Causes: `why`, the map of agents, the start of a trace and the audit (starling/cause.hpp).
#include "features/causes/calls.hpp"
#include "server/documents/fields.hpp"
#include "server/documents/otlp.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/cause.hpp>

#include <utility>

namespace starling::cli {
namespace {

template <class Row>
Value cause_rows_value(const std::vector<Row>& rows, Value::Map (*document)(const Row&)) {
    Value::List items;
    for (const Row& row : rows) items.emplace_back(document(row));
    return items;
}

Value::Map lacked_write_document(const LackedWrite& write) {
    return {{"step", write.step},
            {"node", write.node},
            {"node_name", write.node_name},
            {"version", write.version},
            {"key", write.key},
            {"agent", write.agent},
            {"detail", write.detail},
            {"at", time_value(write.at_us / 1000)}};
}

Value::Map cause_step_document(const CauseStep& step) {
    return {{"id", step.id},
            {"trace", step.trace},
            {"at", time_value(step.at_us / 1000)},
            {"at_us", number_value(step.at_us)},
            {"agent", step.agent},
            {"node", step.node},
            {"node_name", step.node_name},
            {"kind", text_value(name_of(step.kind))},
            {"what", step.what},
            {"subject", step.subject},
            {"name", step.name},
            {"others", texts_value(step.others)},
            {"reason", step.reason},
            {"detail", step.detail},
            {"causes", texts_value(step.causes)},
            {"main", step.main},
            {"behind", step.behind},
            {"lacked", cause_rows_value(step.lacked, lacked_write_document)},
            {"source", text_value(name_of(step.source))}};
}

Value::Map silent_member_document(const SilentMember& member) {
    return {{"node", member.node}, {"name", member.name}};
}

Value::Map explanation_document(const Explanation& story) {
    return {{"thing", story.thing},
            {"target", story.target},
            {"items", cause_rows_value(story.steps, cause_step_document)},
            {"complete", story.is_complete()},
            {"missing", texts_value(story.missing)},
            {"truncated", story.truncated},
            {"since_at", time_value(story.since_ms)},
            {"unanswered", cause_rows_value(story.unanswered, silent_member_document)}};
}

Value::Map influence_document(const Influence& influence) {
    return {{"from", influence.from},
            {"to", influence.to},
            {"kind", text_value(name_of(influence.kind))},
            {"name", influence.name},
            {"count", number_value(influence.count)},
            {"median_ms", static_cast<double>(influence.median_us) / 1000},
            {"max_ms", static_cast<double>(influence.max_us) / 1000}};
}

Value::Map agent_steps_document(const AgentSteps& agent) {
    return {{"agent", agent.agent}, {"steps", number_value(agent.steps)}};
}

Value::Map shared_records_document(const SharedRecords& shared) {
    return {{"agents", Value::List{Value(shared.first), Value(shared.second)}},
            {"count", number_value(shared.count)},
            {"keys", texts_value(shared.keys)}};
}

Value::Map cause_map_document(const CauseMap& map) {
    return {{"items", cause_rows_value(map.influences, influence_document)},
            {"agents", cause_rows_value(map.agents, agent_steps_document)},
            {"shared", cause_rows_value(map.shared, shared_records_document)},
            {"steps", number_value(map.steps)},
            {"since_at", time_value(map.since_ms)},
            {"truncated", map.truncated},
            {"unanswered", cause_rows_value(map.unanswered, silent_member_document)}};
}

Value::Map audited_chain_document(const AuditedChain& chain) {
    return {{"node", chain.node},
            {"node_name", chain.node_name},
            {"oldest", chain.oldest},
            {"head", chain.head},
            {"batches", number_value(chain.batches)},
            {"since_at", time_value(chain.since_ms)}};
}

Value::Map audit_document(const AuditReport& report) {
    return {{"ok", report.problems.empty()},
            {"node", report.node},
            {"batches", number_value(report.batches)},
            {"chains", cause_rows_value(report.chains, audited_chain_document)},
            {"steps", number_value(report.steps)},
            {"steps_since_at", time_value(report.steps_since_ms)},
            {"steps_bytes", number_value(report.steps_bytes)},
            {"problems", texts_value(report.problems)}};
}

Value::Map trace_context_document(const TraceContext& context) {
    return {{"trace", context.trace}, {"step", context.step}, {"traceparent", context.traceparent}};
}

void get_why(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    WhyQuery query{path_rest(request, "/v1/why/"), in.text("version")};
    query.limit = static_cast<std::uint32_t>(in.number("limit", query.limit, {1, 1000}));
    const std::string format = in.text("format");
    const bool is_otlp = format == "otlp";
    if (!is_otlp && !format.empty() && format != "json")
        in.fault("format", "format must be json or otlp");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::why(std::move(query))), exchange,
                [is_otlp](const Explanation& story) {
                    Value::Map document = explanation_document(story);
                    if (is_otlp) return otlp_document(Value(std::move(document)));
                    return document;
                });
}

void get_cause_map(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const MapQuery query{in.duration("window_ms", std::chrono::hours(1))};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::cause_map(query)), exchange, cause_map_document);
}

void post_trace(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const node::TraceBeginAsk ask{{in.text("agent"), in.required("reason"), in.text("trace")},
                                  in.text("step")};
    if (const auto error = in.error()) return exchange.fail(*error);
    // Only HTTP clients choose the id of the step, so the C++ call has no field for it.
    auto call = calls::begin_trace(ask.start);
    if (call.call) call.call->bytes = node::request_bytes(ask);
    answer_with(node.ask(std::move(call)), exchange, trace_context_document);
}

void get_audit(Node& node, const HttpRequest&, const Exchange& exchange) {
    answer_with(node.ask(calls::verify_audit()), exchange, audit_document);
}

const std::vector<Route> cause_route_table{
    {"GET",
     "/v1/why/{thing}",
     needs(scope::read),
     "Explanation|OtlpSpans",
     "returns the steps that led to a key, task, event, message, vote, reservation or trace",
     get_why,
     {{"version", "explain this write of a shared key instead of the newest"},
      {"format", "json (default), or otlp for OpenTelemetry spans in OTLP/JSON"},
      {"limit", "the maximum number of steps, up to 1000 (default 500)", Field::number}},
     Answer::late},
    {"GET",
     "/v1/map",
     needs(scope::read),
     "CauseMap",
     "returns which agents affect which, and which write the same keys without a rule",
     get_cause_map,
     {{"window_ms", "how far to look back (default one hour)", Field::duration}},
     Answer::late},
    {"POST",
     "/v1/traces",
     needs(scope::write | scope::work | scope::events),
     "TraceContext",
     "records the first step of a trace, and returns its traceparent",
     post_trace,
     {{"reason", "why the trace begins", Field::text, Field::required},
      {"agent", "the agent that begins it"},
      {"trace", "a traceparent or trace id to join"},
      {"step", "the id of the step, as 16 hexadecimal digits; a repeated request has no effect"}}},
    {"GET",
     "/v1/audit",
     needs(scope::read),
     "AuditReport",
     "verifies the signatures, hash chains and checksums of the node's stored history",
     get_audit,
     {},
     Answer::late},
};

}  // namespace

std::span<const Route> cause_routes() {
    return cause_route_table;
}

}  // namespace starling::cli
