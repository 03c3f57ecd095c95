#include "node/calls/events.hpp"
#include "node/calls/state.hpp"
#include "node/client/questions.hpp"
#include "node/kit/step_context.hpp"
#include <starling/calls.hpp>

namespace starling::calls {
namespace {

// Attributes that the stored event could not hold.
std::optional<Error> fault_in_attributes(const Publication& event) {
    const auto malformed = [](std::string message, std::string hint) {
        return Error{ErrorCode::invalid, "event_malformed", std::move(message), std::move(hint),
                     Changed::no};
    };
    if (event.attributes.is_null()) return std::nullopt;
    if (event.attributes.as<Value::Map>() == nullptr) {
        return malformed("attributes is not a map", R"(write it as {"partitionkey": "eu"})");
    }
    const Value stored = WriteStep::publish(event).value;
    for (const std::string name : {"data", "subject", "id"}) {
        if (event.attributes[name].is_null() || event.attributes[name] == stored[name]) continue;
        return malformed("the event has two values for " + name, "remove it from attributes");
    }
    return std::nullopt;
}

}  // namespace

Request<Published> publish(const Publication& event, const WriteOptions& options) {
    if (auto fault = fault_in_attributes(event)) {
        return detail::refused_request<Published>(std::move(*fault));
    }
    WriteOptions own = options;
    if (own.id.empty()) own.id = event.id;
    // A provisional id differs in each execution of a step, so it is no part of the event.
    const std::string id = node::is_provisional_id(event.id) ? std::string() : event.id;
    WriteStep step =
        id == event.id
            ? WriteStep::publish(event)
            : WriteStep::publish({event.type, event.data, event.subject, id, event.attributes});
    node::WriteAsk ask{{std::move(step)}, std::move(own)};
    return detail::request_of(std::move(ask), [id](const Written& written) {
        return Published{id.empty() ? written.version : id, written.copies, written.version};
    });
}

}  // namespace starling::calls
