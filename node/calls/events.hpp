// Calls about events.  They are published by a write (calls/state.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/members.hpp"
#include <starling/event.hpp>

namespace starling {

STARLING_DESCRIBE(Published, id, copies, version)
STARLING_DESCRIBE(CloudEvent, type, subject, id, data, attributes, node, agent, reason, trace,
                  published_ms, age, place, late, traceparent)
STARLING_DESCRIBE_LATER(EventQuery, (type, after, since_ms, max, wait, by_time, subject), newest)
STARLING_DESCRIBE(EventPage, events, last, more, gap)

}  // namespace starling

namespace starling::node {

// Answered with an EventPage, at the latest when its time to wait has passed.
struct EventsAsk {
    static constexpr Call call{146, Effect::none};
    using Answer = EventPage;

    EventQuery query;

    STARLING_FIELDS(query)
};

}  // namespace starling::node
