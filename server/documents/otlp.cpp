#include "server/documents/otlp.hpp"

#include "server/common/json.hpp"
#include "server/documents/fields.hpp"
#include <starling/version.hpp>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

namespace starling::cli {
namespace {

struct OtlpSpan {
    std::string trace{};
    std::string parent{};
    Value::List links{};
    std::int64_t end_us = 0;
};

using OtlpSpans = std::map<std::string, OtlpSpan>;  // by step id

// A cause that is not among the steps is taken for a span of the same trace in another system.
void connect_span(OtlpSpan& span, const Value& step, const OtlpSpans& spans) {
    for (const Value& cause : list_at(step, "causes")) {
        const auto* id = cause.as<std::string>();
        if (id == nullptr) continue;
        const auto known = spans.find(*id);
        const std::string& trace = known == spans.end() ? span.trace : known->second.trace;
        if (span.parent.empty() && trace == span.trace)
            span.parent = *id;
        else
            span.links.emplace_back(Value::Map{{"traceId", trace}, {"spanId", *id}});
    }
}

OtlpSpans spans_of_steps(const Value::List& steps) {
    OtlpSpans spans;
    for (const Value& step : steps) {
        spans[text_at(step, "id")] = {.trace = text_at(step, "trace"),
                                      .end_us = number_at(step, "at_us")};
    }
    // Causes come first, so a span has its final end when this loop reaches it.
    for (auto step = steps.rbegin(); step != steps.rend(); ++step) {
        OtlpSpan& span = spans[text_at(*step, "id")];
        connect_span(span, *step, spans);
        const auto parent = spans.find(span.parent);
        if (parent == spans.end()) continue;
        parent->second.end_us = std::max(parent->second.end_us, span.end_us);
    }
    return spans;
}

Value otlp_attribute(const std::string& key, const char* type, const Value& value) {
    return Value::Map{{"key", key}, {"value", Value::Map{{type, value}}}};
}

Value::List span_attributes(const Value& step) {
    Value::List attributes;
    for (const char* field : {"kind", "subject", "name", "reason", "detail"}) {
        const std::string text = text_at(step, field);
        if (text.empty()) continue;
        attributes.push_back(otlp_attribute(std::string("starling.") + field, "stringValue", text));
    }
    if (flag_at(step, "behind")) {
        attributes.push_back(otlp_attribute("starling.behind", "boolValue", true));
    }
    return attributes;
}

std::int64_t span_kind_of(const std::string& kind) {
    constexpr std::int64_t internal = 1;
    constexpr std::int64_t producer = 4;
    constexpr std::int64_t consumer = 5;
    if (kind == "offer" || kind == "publish" || kind == "send") return producer;
    return kind == "attempt" || kind == "handle" || kind == "receive" ? consumer : internal;
}

Value span_document(const Value& step, const OtlpSpan& span) {
    constexpr std::int64_t status_error = 2;
    const std::string kind = text_at(step, "kind");
    const std::string reason = text_at(step, "reason");
    const auto nanoseconds = [](std::int64_t us) { return std::to_string(us) + "000"; };
    Value::Map document{
        {"traceId", span.trace},
        {"spanId", text_at(step, "id")},
        {"name", kind == "trace" && !reason.empty() ? reason : text_at(step, "what")},
        {"kind", span_kind_of(kind)},
        {"startTimeUnixNano", nanoseconds(number_at(step, "at_us"))},
        {"endTimeUnixNano", nanoseconds(span.end_us)},
        {"attributes", span_attributes(step)}};
    if (!span.parent.empty()) document["parentSpanId"] = span.parent;
    if (!span.links.empty()) document["links"] = span.links;
    if (kind == "failure") {
        document["status"] = Value::Map{{"code", status_error}, {"message", reason}};
    }
    return document;
}

Value resource_spans(const std::string& agent, const std::string& node, Value::List spans) {
    const Value::List attributes{
        otlp_attribute("service.name", "stringValue", agent.empty() ? "starling" : agent),
        otlp_attribute("service.instance.id", "stringValue", node)};
    const Value::Map scope{{"name", "starling"}, {"version", std::string(version())}};
    Value::List scopes;
    scopes.emplace_back(Value::Map{{"scope", scope}, {"spans", std::move(spans)}});
    return Value::Map{{"resource", Value::Map{{"attributes", attributes}}},
                      {"scopeSpans", std::move(scopes)}};
}

}  // namespace

Value::Map otlp_document(const Value& explanation) {
    const Value::List& steps = list_at(explanation, "items");
    const OtlpSpans spans = spans_of_steps(steps);
    std::map<std::pair<std::string, std::string>, Value::List> by_resource;
    for (const Value& step : steps) {
        const std::string name = text_at(step, "node_name");
        const std::pair resource{text_at(step, "agent"),
                                 name.empty() ? text_at(step, "node") : name};
        by_resource[resource].push_back(span_document(step, spans.at(text_at(step, "id"))));
    }
    Value::List resources;
    for (auto& [resource, own] : by_resource) {
        resources.push_back(resource_spans(resource.first, resource.second, std::move(own)));
    }
    return {{"resourceSpans", std::move(resources)}};
}

}  // namespace starling::cli
