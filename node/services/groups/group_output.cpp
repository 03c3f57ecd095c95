#include "node/services/groups/group_output.hpp"

#include "base/hash.hpp"
#include "base/value_codec.hpp"

#include <string>
#include <utility>

namespace starling::node {

GroupOutput output_of(const Value& data, const HandledEvents& handled, const GroupOptions& options,
                      WallTime now) {
    Hasher id("starling/v1/output-id");
    id.add(handled.group).add(handled.reset);
    Value::Map contents{{"source", "/groups/" + std::string(handled.group)}};
    std::optional<std::string> subject;
    std::string trace;
    for (const auto& event : handled.events) {
        if (!event) continue;
        id.add(std::string_view(event->type)).add(std::string_view(event->id));
        // Two producers may use the same id. The ids of outputs are unique already.
        const auto* source = event->attributes["source"].as<std::string>();
        if (source != nullptr && !source->starts_with("/groups/"))
            id.add(std::string_view(*source));
        const bool is_same = subject.value_or(event->subject) == event->subject;
        subject = is_same ? event->subject : "";
        if (trace.empty()) trace = event->trace;
        if (handled.events.size() == 1) contents["causationid"] = event->id;
    }
    contents["id"] = id.finish().hex().substr(0, 32);
    if (subject && !subject->empty()) contents["subject"] = *subject;
    if (!data.is_null()) contents["data"] = data;
    return {options.out, value_bytes(Value(std::move(contents))), options.agent, std::move(trace),
            wall_ms(now)};
}

}  // namespace starling::node
