// The requests that choose between a proposed decision, a vote and a question.
#include "node/core/serving.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/agreement/agreement_service.hpp"
#include "node/services/questions/question_service.hpp"
#include "node/services/votes/vote_service.hpp"

#include <string>

namespace starling::node {
namespace {

// Clients see proposed decisions and votes as one kind. The vote service asks for the former.
bool is_from_client(const Serving& request) {
    return request.turn.context != nullptr;
}

}  // namespace

// A proposal must not hide a vote of the same name. Without electors, the voters are its electors.
void on(const Serving& request, const DecideProposeAsk& ask) {
    if (request.parts.the<VoteService>().has_vote(ask.proposal.name)) {
        const Error taken{ErrorCode::conflict, "id_differs",
                          "the name '" + ask.proposal.name + "' is the id of a vote",
                          "propose the decision under another name", Changed::no};
        return request.turn.out.answer(request.call, Failed{taken});
    }
    DecideProposeAsk named = ask;
    if (named.proposal.electors.empty()) {
        for (const NodeId& voter : request.parts.quorum.registers().voter_nodes()) {
            named.proposal.electors.push_back(voter.hex());
        }
    }
    request.parts.the<AgreementService>().on(request.call, named, request.turn);
}

void on(const Serving& request, const QuestionOpenAsk& ask) {
    if (is_from_client(request) && is_question_of_wait(ask.request.id)) {
        return refuse(request, "question_malformed",
                      "the id is reserved for a question of a task's wait", "choose another id");
    }
    request.parts.the<QuestionService>().on(request.call, ask, request.turn);
}

void on(const Serving& request, const DecideShowAsk& ask) {
    const auto& [parts, call, turn] = request;
    if (is_from_client(request)) return parts.the<VoteService>().show(call, ask, turn);
    parts.the<AgreementService>().on(call, ask, turn);
}

void on(const Serving& request, const DecideListAsk& ask) {
    const auto& [parts, call, turn] = request;
    if (is_from_client(request)) return parts.the<VoteService>().list(call, ask);
    parts.the<AgreementService>().on(call, ask, turn);
}

void on(const Serving& request, const DecideVoteAsk& ask) {
    const auto& [parts, call, turn] = request;
    VoteService& votes = parts.the<VoteService>();
    if (is_from_client(request) && votes.has_vote(ask.name)) return votes.cast(call, ask);
    parts.the<AgreementService>().on(call, ask, turn);
}

}  // namespace starling::node
