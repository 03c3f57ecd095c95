// The overview of a mesh, and the stream of what changed in it.
#include "features/overview/calls.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"

#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

// In milliseconds, per cent or pieces.
Value gauge_figure(GaugeUnit unit, std::optional<std::uint64_t> figure) {
    if (!figure) return {};
    if (unit == GaugeUnit::count) return number_value(*figure);
    return static_cast<double>(*figure) / (unit == GaugeUnit::microseconds ? 1000.0 : 10'000.0);
}

Value fractional_ms(std::optional<std::chrono::nanoseconds> duration) {
    if (!duration) return {};
    return static_cast<double>(*duration / std::chrono::microseconds(1)) / 1000.0;
}

Value::Map gauge_document(const OverviewGauge& gauge) {
    const char* unit = gauge.unit == GaugeUnit::microseconds ? "ms" : "percent";
    Value::List history;
    for (const auto& point : gauge.history) history.push_back(gauge_figure(gauge.unit, point));
    return {{"unit", text_value(gauge.unit == GaugeUnit::count ? "count" : unit)},
            {"value", gauge_figure(gauge.unit, gauge.value)},
            {"target", gauge_figure(gauge.unit, gauge.target)},
            {"state", text_value(name_of(gauge.state))},
            {"samples", number_value(gauge.samples)},
            {"history", std::move(history)}};
}

// Gauges, nodes, agents and skills have fractions, which shown() does not make.
template <class Field>
Value overview_member(std::string_view name, const Field& field) {
    return shown(name, field);
}

Value overview_member(std::string_view /*name*/, const OverviewGauges& gauges) {
    Value::Map document;
    each_field(gauges, [&](std::string_view name, const OverviewGauge& gauge) {
        document[std::string(name)] = gauge_document(gauge);
    });
    return document;
}

Value overview_member(std::string_view /*name*/, const std::vector<OverviewNode>& nodes) {
    Value::List items;
    for (const OverviewNode& node : nodes) {
        Value::Map document = document_of(node);
        document["round_trip_ms"] = fractional_ms(node.round_trip);
        items.emplace_back(std::move(document));
    }
    return items;
}

Value overview_member(std::string_view /*name*/, const std::vector<OverviewAgent>& agents) {
    Value::List items;
    for (const OverviewAgent& agent : agents) {
        Value::Map document = document_of(agent);
        document.erase("actions_per_hour");
        const std::uint64_t tenths = (agent.actions_per_hour + 3) / 6;
        document["actions_per_minute"] = static_cast<double>(tenths) / 10.0;
        document["decision_p95_ms"] = fractional_ms(agent.decision_p95);
        items.emplace_back(std::move(document));
    }
    return items;
}

Value overview_member(std::string_view /*name*/, const std::vector<OverviewSkill>& skills) {
    Value::List items;
    for (const OverviewSkill& skill : skills) {
        Value::Map document = document_of(skill);
        document["duration_p50_ms"] = fractional_ms(skill.duration_p50);
        document["duration_p95_ms"] = fractional_ms(skill.duration_p95);
        document["duration_max_ms"] = fractional_ms(skill.duration_max);
        document["task_p50_ms"] = fractional_ms(skill.task_p50);
        document["task_p95_ms"] = fractional_ms(skill.task_p95);
        document["task_max_ms"] = fractional_ms(skill.task_max);
        items.emplace_back(std::move(document));
    }
    return items;
}

Value::Map overview_document(const Overview& overview) {
    Value::Map document;
    each_field(overview, [&]<class Field>(std::string_view name, const Field& field) {
        document[name == "at_ms" ? "at" : shown_name<Field>(name)] = overview_member(name, field);
    });
    return document;
}

void get_overview(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string text = in.text("window");
    const auto window = parse_duration(text.empty() ? "30m" : text);
    if (!window) {
        in.fault("window", "window must be a duration such as 30m, not '" +
                               printable(shortened(text, 80)) + "'");
    }
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::overview(window.value_or(std::chrono::milliseconds(0)))), exchange,
                overview_document);
}

Value::Map feed_document(const FeedItem& item) {
    return {{"topic", item.topic},
            {"at", time_value(item.at_ms)},
            {"count", number_value(item.count)},
            {"names", texts_value(item.names)},
            {"more", item.more}};
}

void stream_feed(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::vector<std::string> topics = in.texts("topics");
    if (const auto error = in.error()) return exchange.fail(*error);
    auto watch = node.follow(calls::feed(topics), [exchange](const Result<FeedItem>& item) {
        if (!item) return exchange.end_stream(item.error());
        exchange.push(item->topic == "beat" ? "beat" : "change", json_text(feed_document(*item)));
    });
    if (!watch) return exchange.fail(watch.error());
    exchange.begin_stream(
        [kept = std::make_shared<Watch>(std::move(*watch))]() mutable { kept.reset(); });
}

const std::vector<Route> overview_route_table{
    {"GET",
     "/v1/overview",
     needs(scope::read),
     "Overview",
     "returns the gauges, nodes, agents and skills of the whole mesh, and what needs attention",
     get_overview,
     {{"window", "the time that the figures cover, from 1m to 24h (default 30m)"}}},
    {"GET",
     "/v1/feed",
     needs(scope::read),
     "FeedStream",
     "streams which kinds of things changed, at most twice a second, and a beat every 5 s",
     stream_feed,
     {{"topics",
       "some of tasks, records, events, groups, questions, limits, agents, nodes, conflicts, votes "
       "and policy (default: all)",
       Field::texts}},
     Answer::events},
};

}  // namespace

std::span<const Route> overview_routes() {
    return overview_route_table;
}

}  // namespace starling::cli
