// Features (starling/feature.hpp): reading their values, and serving them.
#include "features/derived/calls.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"

#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view feature_path = "/v1/features/";
constexpr std::string_view computation_path = "/v1/computations/";

void list_features(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::features(after)), exchange, shown_document);
}

void list_feature_values(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::feature_values(path_rest(request, feature_path, "/values"), after)),
                exchange, shown_document);
}

// The node is always asked for a stale value, because the error carries it as `current`.
void get_feature_value(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    FeatureQuery query{path_rest(request, feature_path, "/value"), {}};
    read_into(in, query,
              {{.field = "name", .is_elsewhere = true}, {.field = "subject", .is_required = true}});
    if (const auto error = in.error()) return exchange.fail(*error);
    const bool or_stale = std::exchange(query.or_stale, true);
    const auto kept = std::make_shared<std::optional<Watch>>();
    const auto respond = [exchange, or_stale](const Result<FeatureValue>& value) {
        if (!value) {
            exchange.fail(value.error());
        } else if (value->stale && !or_stale) {
            const Error error{ErrorCode::not_found, "feature_unserved", value->why, "",
                              Changed::no};
            refuse(exchange, error, document_of(*value));
        } else {
            exchange.reply(Value(document_of(*value)));
        }
    };
    auto watch = node.follow(calls::await_feature(query), respond);
    if (!watch) return exchange.fail(watch.error());
    *kept = std::move(*watch);
    exchange.when_abandoned([kept] { kept->reset(); });
}

void delete_feature(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.ask(calls::remove_feature(path_rest(request, feature_path))), exchange,
                shown_document);
}

void delete_feature_value(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = request.body.empty() ? Fields::of_query(request) : Fields::of_body(request);
    const std::string subject = in.required("subject");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string name = path_rest(request, feature_path, "/value");
    answer_with(node.ask(calls::remove_feature_value(name, subject)), exchange, shown_document);
}

void push_feature_work(const Exchange& exchange, const Result<FeatureWork>& work) {
    if (!work) return exchange.end_stream(work.error());
    if (work->phase == FeaturePhase::ready) return exchange.push("ready", "{}");
    Value::Map document{{"id", work->id}};
    if (work->phase == FeaturePhase::cancel) return exchange.push("cancel", json_text(document));
    document.insert({{"subject", work->subject},
                     {"trace", work->trace},
                     {"traceparent", work->traceparent},
                     {"behind", work->behind}});
    exchange.push("compute", json_text(document));
}

void stream_feature_work(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    FeatureServer server{path_rest(request, feature_path, "/serve")};
    read_into(in, server,
              {{.field = "name", .is_elsewhere = true},
               {.field = "version", .min = 1},
               {.field = "fingerprint", .is_required = true},
               {.field = "slots", .min = 1, .max = 256}});
    if (const auto error = in.error()) return exchange.fail(*error);
    auto watch = node.follow(
        calls::serve_feature(server),
        [exchange](const Result<FeatureWork>& work) { push_feature_work(exchange, work); });
    if (!watch) return exchange.fail(watch.error());
    const auto kept = std::make_shared<std::optional<Watch>>(std::move(*watch));
    exchange.begin_stream([kept] { kept->reset(); }, StreamUse::working);
}

void drain_feature_server(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string session = in.required("session");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::drain_feature(path_rest(request, feature_path, "/drain"), session)),
                exchange, [](const Unit&) { return Value::Map{}; });
}

void submit_computation(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Value value = in.required_value("value");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string id = path_rest(request, computation_path, "/finish");
    answer_with(node.ask(calls::finish_computation(id, value)), exchange, shown_document);
}

void submit_computation_failure(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string reason = in.text("reason");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string id = path_rest(request, computation_path, "/fail");
    answer_with(node.ask(calls::fail_computation(id, reason)), exchange, shown_document);
}

constexpr Field feature_subject_field{"subject", "what the value is about, such as a customer id",
                                      Field::text, Field::required};
constexpr Field feature_cursor_field{"after", "pagination cursor: the `last` of the previous page"};

const std::vector<Route> feature_route_table{
    {"GET",
     "/v1/features",
     needs(scope::read | scope::work),
     "FeaturePage",
     "lists features, paginated",
     list_features,
     {feature_cursor_field}},
    {"DELETE", "/v1/features/{feature}", needs(scope::admin), "FeatureRemoved",
     "removes a feature and its values, and ends its servers", delete_feature},
    {"GET",
     "/v1/features/{feature}/value",
     needs(scope::read | scope::work),
     "FeatureValue",
     "returns the value of a feature, which is computed if none is young enough",
     get_feature_value,
     {feature_subject_field,
      {"max_age_ms", "how old the value may be (default any age)", Field::duration},
      {"within_ms", "how long to wait without a server (default 2000)", Field::duration},
      {"or_stale", "without a server, return the last value instead of an error", Field::flag},
      {"parent", "the id of the computation that makes this request"},
      {"trace", "W3C trace id"}},
     Answer::late},
    {"DELETE",
     "/v1/features/{feature}/value",
     needs(scope::admin),
     "FeatureRemoved",
     "removes one value, so that the next request computes it again",
     delete_feature_value,
     {feature_subject_field}},
    {"GET",
     "/v1/features/{feature}/values",
     needs(scope::read),
     "FeatureValuePage",
     "lists the stored values of a feature, paginated",
     list_feature_values,
     {feature_cursor_field}},
    {"GET",
     "/v1/features/{feature}/serve",
     needs(scope::work),
     "FeatureStream",
     "defines a feature, and streams its computations while the connection is open",
     stream_feature_work,
     {{"fingerprint", "identifies the code; equal for all servers of a version", Field::text,
       Field::required},
      {"version", "the version of the definition (default 1)", Field::number},
      {"agent", "the agent that computes the values"},
      {"session", "names this server in /drain"},
      {"slots", "how many computations run at a time (default 16)", Field::number},
      {"limit_ms", "the timeout of a computation (default none)", Field::duration}},
     Answer::events},
    {"POST",
     "/v1/features/{feature}/drain",
     needs(scope::work),
     "Empty",
     "stops new computations for a server, which can still report the running ones",
     drain_feature_server,
     {{"session", "the same session as in /serve", Field::text, Field::required}}},
    {"POST",
     "/v1/computations/{computation}/finish",
     needs(scope::work),
     "Report",
     "reports the value for a `compute` event",
     submit_computation,
     {{"value", "any JSON, at most 60 KiB", Field::value, Field::required}}},
    {"POST",
     "/v1/computations/{computation}/fail",
     needs(scope::work),
     "Report",
     "reports that a computation failed, or has stopped after a `cancel` event",
     submit_computation_failure,
     {{"reason", "the error, which every waiting request receives"}}},
};

}  // namespace

std::span<const Route> feature_routes() {
    return feature_route_table;
}

}  // namespace starling::cli
