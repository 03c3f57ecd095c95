// Events as CloudEvents 1.0: the JSON of one. server/routes/events/cloud_events.hpp reads them.
//
//   CloudEvent ──envelope_of──> {"specversion": "1.0", "id": .., "source": .., "type": .., ..}
//
// Pure functions, thread safe.
#pragma once

#include "node/calls/groups.hpp"
#include <starling/event.hpp>
#include <starling/value.hpp>

#include <string>

namespace starling::cli {

// With extensions of ours: `agent`, `reason`, `traceparent` or `trace`, and `place`.
[[nodiscard]] Value::Map envelope_of(const CloudEvent& event);
[[nodiscard]] Value::Map document_of(const EventPage& page);
[[nodiscard]] Value::Map document_of(const GroupWork& work);

// A line for people.
[[nodiscard]] std::string event_text(const Value& envelope);

}  // namespace starling::cli
