#include "node/services/events/event_identity.hpp"

#include "base/characters.hpp"
#include "base/hash.hpp"
#include "base/value_codec.hpp"
#include "node/services/state/state_operations.hpp"

#include <vector>

namespace starling::node {

bool is_sourced_event(const WriteAsk& ask) {
    if (ask.steps.size() != 1 || ask.steps.front().action != WriteAction::publish) return false;
    const Value& contents = ask.steps.front().value;
    return !contents["source"].is_null() && contents["id"] == Value(ask.options.id);
}

Result<std::string> sourced_id(const WriteAsk& ask, crdt::Store& store, Moment now) {
    const WriteStep& step = ask.steps.front();
    const std::vector<crdt::Operation> operations{operation_of(step)};
    const auto repeat_of = [&](const std::string& id) {
        crdt::WriteInfo info;
        info.idempotency_key = id;
        return store.known_write(operations, info, now);
    };
    // Earlier releases wrote the event under its bare id. Equal contents imply an equal source.
    const auto earlier = repeat_of(ask.options.id);
    if (earlier && *earlier) return ask.options.id;
    const Value& source = step.value["source"];
    std::string id = Hasher("starling/v1/event-id")
                         .add(ByteView(value_bytes(source)))
                         .add(std::string_view(ask.options.id))
                         .finish()
                         .hex()
                         .substr(0, 32);
    const auto known = repeat_of(id);
    if (known || known.error().name != "id_differs") return id;
    const auto* text = source.as<std::string>();
    return failure(ErrorCode::conflict, "id_differs",
                   "the source " + (text == nullptr ? std::string() : printable(*text) + " ") +
                       "already published another '" + step.key + "' event with the id \"" +
                       ask.options.id + "\"",
                   "use a new id for each event of a source");
}

}  // namespace starling::node
