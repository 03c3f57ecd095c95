// Calls that ask one agent or several for an answer within a time budget (starling/ask.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/ask.hpp>

namespace starling {

constexpr AnswerSource last_of(AnswerSource) {
    return AnswerSource::fallback;
}

constexpr AnswerMerge last_of(AnswerMerge) {
    return AnswerMerge::weighted;
}

STARLING_DESCRIBE(AskOptions, within, max_age, fallback, parent, require, prefer, id, agent, trace)
STARLING_DESCRIBE(AskResult, value, source, age, agent, reason, behind)
STARLING_DESCRIBE(AskAllOptions, n, agents, within, merge, field, weights, fallback, parent,
                  require, prefer, id, agent, trace)
STARLING_DESCRIBE(AgentAnswer, agent, value)
STARLING_DESCRIBE(MissingAnswer, agent, reason)
STARLING_DESCRIBE(AskAllResult, answers, missing, wanted, partial, reason, value, source,
                  merge_error, behind)

}  // namespace starling

namespace starling::node {

struct OneAnswerAsk {
    static constexpr Call call{295, Effect::kept, Repeat::again, Values::large, Causes::carried};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = AskResult;

    std::string skill;
    Value payload{};
    AskOptions options{};

    Footprint footprint() const {
        return {Target::none(), Growth::steady, Actor::agent(options.agent)};
    }

    std::string& trace_field() { return options.trace; }
    STARLING_FIELDS(skill, payload, options)
};

struct AllAnswersAsk {
    static constexpr Call call{296, Effect::kept, Repeat::again, Values::large, Causes::carried};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = AskAllResult;

    std::string skill;
    Value payload{};
    AskAllOptions options{};

    Footprint footprint() const {
        return {Target::none(), Growth::steady, Actor::agent(options.agent)};
    }

    std::string& trace_field() { return options.trace; }
    STARLING_FIELDS(skill, payload, options)
};

}  // namespace starling::node
