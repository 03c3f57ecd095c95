// Routes of programs that agents are consulted through (starling/consult.hpp).
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/consult.hpp>

#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view consultation_path = "/v1/consultations/";

void push_consultation(const Exchange& exchange, const Result<Consultation>& item) {
    if (!item) return exchange.end_stream(item.error());
    if (item->phase == ConsultPhase::ready) return exchange.push("ready", "{}");
    Value::Map document{{"id", item->id}};
    if (item->phase == ConsultPhase::withdrawn) {
        return exchange.push("withdrawn", json_text(document));
    }
    document.insert({{"data", item->data},
                     {"within_ms", ms_value(item->within)},
                     {"trace", item->trace},
                     {"traceparent", item->traceparent},
                     {"behind", item->behind}});
    exchange.push("asked", json_text(document));
}

void serve_consultations(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    ConsultOptions options{in.required("agent"), in.required("topic"), in.text("session")};
    options.slots = static_cast<std::uint32_t>(in.number("slots", options.slots, {1, 256}));
    if (const auto error = in.error()) return exchange.fail(*error);
    auto watch = node.follow(
        calls::consultations(options),
        [exchange](const Result<Consultation>& item) { push_consultation(exchange, item); });
    if (!watch) return exchange.fail(watch.error());
    const auto kept = std::make_shared<std::optional<Watch>>(std::move(*watch));
    exchange.begin_stream([kept] { kept->reset(); }, StreamUse::working);
}

void confirm_consult_call(Node& node, calls::Request<Unit> call, const Exchange& exchange) {
    answer_with(node.ask(std::move(call)), exchange, [](const Unit&) { return Value::Map{}; });
}

void submit_consult_answer(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Value answer = in.required_value("value");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string id = path_rest(request, consultation_path);
    confirm_consult_call(node, calls::answer_consultation(id, answer), exchange);
}

void submit_consult_failure(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string reason = in.text("reason");
    const bool retries = in.has("retry_after_ms");
    const auto after = in.duration("retry_after_ms", {});
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string id = path_rest(request, consultation_path, "/fail");
    auto report = retries ? calls::retry_consultation(id, reason, after)
                          : calls::fail_consultation(id, reason);
    confirm_consult_call(node, std::move(report), exchange);
}

void drain_consult_handler(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string session = in.required("session");
    const std::string topic = in.required("topic");
    if (const auto error = in.error()) return exchange.fail(*error);
    confirm_consult_call(node, calls::drain_consultations(session, topic), exchange);
}

const std::vector<Route> consult_route_table{
    {"GET",
     "/v1/consultations",
     needs(scope::work),
     "ConsultationStream",
     "streams an agent's requests for votes or about conflicts while the connection is open",
     serve_consultations,
     {{"agent", "the agent that is asked", Field::text, Field::required},
      {"topic", "vote or conflict", Field::text, Field::required},
      {"session", "distinguishes programs with the same agent name"},
      {"slots", "how many requests may be open at a time (default 16)", Field::number}},
     Answer::events},
    {"POST",
     "/v1/consultations/{consultation}",
     needs(scope::work),
     "Empty",
     "answers an `asked` event; only the first answer is accepted",
     submit_consult_answer,
     {{"value",
       "for a conflict, the key's new value, or null to pass; for a vote, an option or an object "
       "with `option`",
       Field::value, Field::required}}},
    {"POST",
     "/v1/consultations/{consultation}/fail",
     needs(scope::work),
     "Empty",
     "reports that the agent has no answer to an `asked` event",
     submit_consult_failure,
     {{"reason", "why, for people"},
      {"retry_after_ms",
       "ask again after this time, or after a backoff if that is longer, unless the request's "
       "time ends first",
       Field::duration}}},
    {"POST",
     "/v1/session/drain-consultations",
     needs(scope::work),
     "Empty",
     "stops new requests to a session's handler; it can still answer the open ones",
     drain_consult_handler,
     {{"session", "the same session as in /v1/consultations", Field::text, Field::required},
      {"topic", "the handler's topic", Field::text, Field::required}}},
};

}  // namespace

std::span<const Route> consult_routes() {
    return consult_route_table;
}

}  // namespace starling::cli
