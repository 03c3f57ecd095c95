#include "server/documents/events.hpp"

#include "base/base64.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t traceparent_bytes = 55;

// A published attribute whose name the envelope needs is kept with the prefix "orig".
void make_room(Value::Map& map, const std::string& name) {
    if (auto published = map.extract(name)) map["orig" + name] = std::move(published.mapped());
}

void set_own(Value::Map& map, const std::string& name, const std::string& text) {
    if (text.empty()) return;
    if (map.contains(name) && map.at(name) != Value(text)) make_room(map, name);
    map[name] = text;
}

std::string source_of(const CloudEvent& event) {
    if (!event.agent.empty()) return "/agents/" + percent_encoded(event.agent);
    return "/nodes/" + event.node.substr(0, 12);
}

}  // namespace

Value::Map envelope_of(const CloudEvent& event) {
    Value::Map map{{"specversion", "1.0"},
                   {"source", source_of(event)},
                   {"time", time_text(event.published_ms)}};
    if (const auto* attributes = event.attributes.as<Value::Map>()) {
        for (const auto& [name, value] : *attributes) {
            if (!value.is_null() || name == "data") map.insert_or_assign(name, value);
        }
    }
    for (const char* name : {"place", "late", "data_base64"}) make_room(map, name);
    map["id"] = event.id;
    map["place"] = event.place;
    if (event.late) map["late"] = true;
    set_own(map, "type", event.type);
    set_own(map, "subject", event.subject);
    set_own(map, "agent", event.agent);
    set_own(map, "reason", event.reason);
    set_own(map, event.trace.size() == traceparent_bytes ? "traceparent" : "trace", event.trace);
    if (!event.traceparent.empty()) map.try_emplace("traceparent", event.traceparent);
    if (const auto* bytes = event.data.as<Value::Bytes>()) {
        map["data_base64"] = base64_text(*bytes);
    } else if (!event.data.is_null()) {
        map["data"] = event.data;
    }
    return map;
}

Value::Map document_of(const EventPage& page) {
    Value::List items;
    for (const CloudEvent& event : page.events) items.emplace_back(envelope_of(event));
    return {
        {"items", std::move(items)}, {"last", page.last}, {"more", page.more}, {"gap", page.gap}};
}

Value::Map document_of(const GroupWork& work) {
    Value::List events;
    for (const CloudEvent& event : work.events) events.emplace_back(envelope_of(event));
    return {{"id", work.id},
            {"events", std::move(events)},
            {"attempt", number_value(work.attempt)},
            {"failures", number_value(work.failures)},
            {"traceparent", work.traceparent}};
}

std::string event_text(const Value& envelope) {
    const std::string subject = text_at(envelope, "subject");
    const auto* encoded = at(envelope, "data_base64").as<std::string>();
    const auto bytes = encoded == nullptr ? std::nullopt : base64_bytes(*encoded);
    const std::string data = value_line(bytes ? Value(*bytes) : at(envelope, "data"));
    return fmt::format("{}  {}{}  {}", printable(text_at(envelope, "time")),
                       printable(text_at(envelope, "type")),
                       subject.empty() ? "" : " " + printable(subject), data);
}

}  // namespace starling::cli
