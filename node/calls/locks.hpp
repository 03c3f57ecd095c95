// Calls for acts, and what the calls for claims share with them.
//
// Values, thread safe.
#pragma once

#include "node/calls/state.hpp"
#include <starling/act.hpp>

#include <algorithm>
#include <string>

namespace starling {

constexpr LockPhase last_of(LockPhase) {
    return LockPhase::released;
}

STARLING_DESCRIBE(ActOptions, agent, what, trace, wait, timeout, fields, id, fence)
STARLING_DESCRIBE(ActState, phase, id, fence, remaining, record, unfinished, owners, refusal,
                  traceparent)
STARLING_DESCRIBE_LATER(ActEnd, (changes, merge, failed, timeout), write_id)

}  // namespace starling

namespace starling::node {

// A lock runs on while its answer waits to be read, so as_of() computes the remaining time.
template <class State>
struct LockAnswer {
    State state;
    Duration until{};  // by the boot-time clock of this machine

    [[nodiscard]] State as_of(BootTime now) const {
        State seen = state;
        seen.remaining = std::max(until - Duration(now.time_since_epoch()), Duration{0});
        return seen;
    }

    STARLING_FIELDS(state, until)
};

using ActAnswer = LockAnswer<ActState>;

// A stream (starling/lock.hpp).
struct ActAsk {
    static constexpr Call call{195, Effect::kept, Repeat::again, Values::small, Causes::carried};
    using Answer = ActAnswer;

    std::string key;
    ActOptions options{};

    Footprint footprint() const {
        return {Target::record(key), Growth::steady, Actor::agent(options.agent)};
    }

    std::string& trace_field() { return options.trace; }
    STARLING_FIELDS(key, options)
};

struct ActEndAsk {
    static constexpr Call call{196, Effect::kept, Repeat::once, Values::small, Causes::none};
    using Answer = Written;

    std::string key;
    std::string id;
    ActEnd end{};

    Footprint footprint() const { return {Target::record(key), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(key, id, end)
};

}  // namespace starling::node
