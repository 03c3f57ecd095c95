#include "node/services/events/event_values.hpp"

#include "base/limits.hpp"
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

std::string text_or_empty(const Value& value) {
    const auto* text = value.as<std::string>();
    return text == nullptr ? std::string() : *text;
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
    const Value contents = detail::unpacked(event.contents);
    CloudEvent shown;
    shown.type = event.type;
    shown.subject = text_or_empty(contents["subject"]);
    shown.id = text_or_empty(contents["id"]);
    if (shown.id.empty()) shown.id = version_text(event.dot);
    shown.data = contents["data"];
    Value::Map map;
    if (const auto* known = contents.as<Value::Map>()) {
        for (const auto& [name, value] : *known) {
            const bool is_data = name == "data" && !value.is_null();
            if (!is_data && name != "subject" && name != "id") map.emplace(name, value);
        }
    }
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

bool fits(std::string_view pattern, std::string_view type) {
    if (!pattern.ends_with('*')) return pattern == type;
    pattern.remove_suffix(1);
    const bool is_own = type.starts_with(reserved_prefix) && !pattern.starts_with(reserved_prefix);
    return !is_own && type.starts_with(pattern);
}

}  // namespace starling::node
