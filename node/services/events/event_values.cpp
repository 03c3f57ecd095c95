#include "node/services/events/event_values.hpp"

#include "base/codec.hpp"
#include "base/limits.hpp"
#include "base/value_codec.hpp"
#include "crdt/operation.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/state/state_values.hpp"

#include <string>
#include <utility>

namespace starling::node {
namespace {

Result<void> malformed(std::string message) {
    return failure(ErrorCode::invalid, "event_malformed", std::move(message),
                   "give the event a type such as log.raw and data; subject and id are optional");
}

std::string text_or_empty(Reader& in) {
    if (in.shape() == Shape::text) return std::string(in.text());
    in.skip();
    return {};
}

// Decodes each attribute into its place, so that the data is not copied. Returns false if the
// contents are not a map.
bool read_contents(ByteView contents, CloudEvent& event, Value::Map& attributes) {
    Decoder decoder;
    Reader fields = decoder.parse(contents).map(limits::codec_items);
    while (fields.remaining() > 0) {
        const std::string_view name = fields.text();
        if (name == "subject") {
            event.subject = text_or_empty(fields);
        } else if (name == "id") {
            event.id = text_or_empty(fields);
        } else if (name == "data" && fields.shape() != Shape::nil) {
            event.data = decode_value(fields);
        } else {
            attributes.insert_or_assign(std::string(name), decode_value(fields));
        }
    }
    return fields.ok();
}

}  // namespace

Result<void> check_event(std::string_view type, const Value& contents) {
    if (!crdt::is_key(type) || type.find('*') != std::string_view::npos) {
        return malformed("'" + std::string(type) + "' is not a valid event type");
    }
    const auto* map = contents.as<Value::Map>();
    if (map == nullptr) return malformed("the event is not a map of attributes");
    for (const std::string_view name : {"subject", "id"}) {
        const auto found = map->find(name);
        if (found == map->end()) continue;
        const auto* text = found->second.as<std::string>();
        if (text == nullptr || text->empty() || text->size() > limits::name_bytes) {
            return malformed(std::string(name) + " must be a string of 1 to 256 bytes");
        }
    }
    return {};
}

CloudEvent event_of(const crdt::StoredEvent& event, std::uint64_t number, WallTime now) {
    CloudEvent shown;
    Value::Map map;
    if (!read_contents(event.contents, shown, map)) {
        shown = {};
        map.clear();
    }
    shown.type = event.type;
    if (shown.id.empty()) shown.id = version_text(event.dot);
    // Subscribers skip an event with this attribute, so only this node may set it.
    if (auto foreign = map.extract("brokencontract")) {
        map["origbrokencontract"] = std::move(foreign.mapped());
    }
    shown.attributes = std::move(map);
    shown.node = event.dot.origin.node.hex();
    shown.agent = event.agent;
    shown.reason = event.reason;
    shown.trace = plain_trace(event.trace);
    shown.traceparent = traceparent_of(step_of_write(event.trace, event.dot));
    shown.published_ms = event.time.ms();
    shown.age = age_of(event.time, now);
    shown.place = std::to_string(number + 1);
    return shown;
}

std::optional<CloudEvent> event_for(const EventQuery& query, const crdt::StoredEvent& event,
                                    std::uint64_t number, const StandingRules& rules,
                                    WallTime now) {
    if (!fits(query.type, event.type)) return std::nullopt;
    if (query.since_ms && event.time.ms() < *query.since_ms) return std::nullopt;
    CloudEvent shown = event_of(event, number, now);
    if (!query.subject.empty() && shown.subject != query.subject) return std::nullopt;
    if (const auto fault = rules.fault_in(Governed::events, shown.type, shown.data)) {
        Value::Map attributes = *shown.attributes.as<Value::Map>();
        attributes["brokencontract"] = fault->message;
        shown.attributes = std::move(attributes);
    }
    return shown;
}

bool fits(std::string_view pattern, std::string_view type) {
    if (!pattern.ends_with('*')) return pattern == type;
    pattern.remove_suffix(1);
    const bool is_own = type.starts_with(reserved_prefix) && !pattern.starts_with(reserved_prefix);
    return !is_own && type.starts_with(pattern);
}

}  // namespace starling::node
