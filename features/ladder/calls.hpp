// Calls about escalated conflicts (starling/conflict.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/state.hpp"
#include <starling/conflict.hpp>

#include <string>

namespace starling {

constexpr ConflictRung last_of(ConflictRung) {
    return ConflictRung::manual;
}

constexpr EscalationState last_of(EscalationState) {
    return EscalationState::unresolved;
}

// Escalation and Rival are part of a stored record (features/ladder/service/escalation.hpp).
STARLING_DESCRIBE(Escalation, id, key, values, rung, state, passed, question, value, taken, by,
                  reason, opened_ms, ended_ms)
STARLING_DESCRIBE(EscalationQuery, key, prefix, after)
STARLING_DESCRIBE(EscalationPage, escalations, more, last)
STARLING_DESCRIBE(ConflictChoice, take, value, agent, reason)

}  // namespace starling

namespace starling::node {

struct EscalationsAsk {
    static constexpr Call call{260, Effect::none};
    using Answer = EscalationPage;

    EscalationQuery query;

    STARLING_FIELDS(query)
};

struct ConflictResolveAsk {
    static constexpr Call call{261, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = Written;

    std::string key;
    ConflictChoice choice{};

    Footprint footprint() const { return {Target::record(key), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(key, choice)
};

}  // namespace starling::node
