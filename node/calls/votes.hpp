// The call that puts a motion to its electors (starling/vote.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/agreement.hpp"
#include <starling/vote.hpp>

#include <string_view>

namespace starling {

STARLING_DESCRIBE(Motion, question, options, electors, rules, data, id, agent, trace, timeout)

}  // namespace starling

namespace starling::node {

// The topic on which electors are consulted.
inline constexpr std::string_view vote_topic = "vote";

// Answered once, when the vote has closed. After it has opened, it waits through any outage.
struct VoteAsk {
    static constexpr Call call{230, Effect::kept, Repeat::again, Values::small, Causes::carried};
    using Answer = Decision;

    Motion motion;

    Footprint footprint() const {
        return {Target::vote(motion.id), Growth::steady, Actor::agent(motion.agent)};
    }

    std::string& trace_field() { return motion.trace; }
    STARLING_FIELDS(motion)
};

}  // namespace starling::node
