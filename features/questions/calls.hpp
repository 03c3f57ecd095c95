// Calls about questions for humans (starling/question.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/state.hpp"
#include <starling/question.hpp>

#include <string>

namespace starling {

constexpr QuestionState last_of(QuestionState) {
    return QuestionState::withdrawn;
}

constexpr EvidenceSource last_of(EvidenceSource) {
    return EvidenceSource::withheld;
}

STARLING_DESCRIBE(QuestionVote, agent, option, reason, confidence)
STARLING_DESCRIBE_LATER(QuestionKey, (key, version, value), source)
STARLING_DESCRIBE_LATER(QuestionEvidence, (votes, keys, rivals, details), source)
STARLING_DESCRIBE(QuestionRequest, id, text, options, default_answer, within, to, agent, evidence)
STARLING_DESCRIBE(QuestionReply, answer, agent, reason)
STARLING_DESCRIBE(HumanQuestion, id, text, options, default_answer, to, agent, evidence, asked_ms,
                  until_ms, state, answer, by, reason, ended_ms, draft, behind)
STARLING_DESCRIBE_LATER(QuestionQuery, (all, to, after, max, prefix, states, newest), by_deadline)
STARLING_DESCRIBE(QuestionPage, questions, more, last, open)

}  // namespace starling

namespace starling::node {

// Answered with the question as it stands, which may have ended if its id was used before.
struct QuestionOpenAsk {
    static constexpr Call call{218, Effect::kept, Repeat::once, Values::small, Causes::none};
    using Answer = HumanQuestion;

    QuestionRequest request;
    std::string traceparent{};  // from a service; a client passes its cause in the context

    Footprint footprint() const {
        return {Target::none(), Growth::steady, Actor::agent(request.agent)};
    }
    STARLING_FIELDS(request, traceparent)
};

// Answered once, when the question has ended. It waits through the loss of a quorum.
struct QuestionWaitAsk {
    static constexpr Call call{219, Effect::none};
    using Answer = HumanQuestion;

    std::string id;

    STARLING_FIELDS(id)
};

struct QuestionAnswerAsk {
    static constexpr Call call{220, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = HumanQuestion;

    std::string id;
    QuestionReply reply{};

    Footprint footprint() const {
        return {Target::none(), Growth::steady, Actor::agent(reply.agent)};
    }
    STARLING_FIELDS(id, reply)
};

struct QuestionWithdrawAsk {
    static constexpr Call call{221, Effect::some, Repeat::again, Values::small, Causes::none};
    using Answer = HumanQuestion;

    std::string id;
    std::string agent{};
    std::string reason{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(id, agent, reason)
};

struct QuestionFindAsk {
    static constexpr Call call{222, Effect::none};
    using Answer = HumanQuestion;

    std::string id;

    STARLING_FIELDS(id)
};

struct QuestionListAsk {
    static constexpr Call call{223, Effect::none};
    using Answer = QuestionPage;

    QuestionQuery query;

    STARLING_FIELDS(query)
};

}  // namespace starling::node
