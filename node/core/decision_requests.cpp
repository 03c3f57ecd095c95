// The requests that choose between a proposed decision, a vote and a question, and the reads that
// could reveal a sealed vote.
#include "features/questions/service/question_service.hpp"
#include "node/core/serving.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/agreement/agreement_service.hpp"
#include "node/services/votes/sealed_votes.hpp"
#include "node/services/votes/vote_service.hpp"

#include <algorithm>
#include <optional>
#include <string>

namespace starling::node {
namespace {

// Clients see proposed decisions and votes as one kind. The vote service asks for the former.
bool is_from_client(const Serving& request) {
    return request.turn.context != nullptr;
}

template <class Ask>
bool concerns_votes(const Ask& ask) {
    const auto is_vote = [](const std::string& key) { return key.starts_with(vote_prefix); };
    if constexpr (std::same_as<Ask, GetManyAsk>) {
        return std::ranges::any_of(ask.keys, is_vote);
    } else if constexpr (std::same_as<Ask, PrefixesAsk>) {
        return may_list_votes(ask.query.prefix);
    } else if constexpr (OneOfAsks<Ask, ListAsk, WatchAsk>) {
        return may_list_votes(ask.prefix);
    } else if constexpr (OneOfAsks<Ask, RegisterGetAsk, RegisterWatchAsk>) {
        return is_vote(ask.name);
    } else {
        return is_vote(ask.key);
    }
}

template <class Ask>
std::optional<Error> screen_votes(const Ask& ask, typename Ask::Answer& read) {
    if constexpr (std::same_as<Ask, WatchAsk>) {
        hide_sealed_vote(read.entry);
    } else if constexpr (OneOfAsks<Ask, ListAsk, PrefixesAsk>) {
        std::ranges::for_each(read.entries, hide_sealed_vote);
    } else if constexpr (OneOfAsks<Ask, RegisterGetAsk, RegisterWatchAsk>) {
        if (is_sealed_vote(ask.name, read.value.value_or(Value()))) return vote_sealed(ask.name);
    } else {
        for (const Entry& entry : read.entries) {
            if (is_sealed_vote(entry)) return vote_sealed(entry.key);
        }
    }
    return std::nullopt;
}

}  // namespace

template <MayReadVotes Ask>
bool serve_read_of_votes(const Serving& request, const Ask& ask) {
    if (!concerns_votes(ask)) return false;
    VoteService& votes = request.parts.the<VoteService>();
    if constexpr (std::same_as<Ask, HistoryAsk>) {
        // The earlier versions of a closed vote are no secret, so the present one decides.
        if (!votes.is_sealed(ask.key, request.turn)) return false;
        refuse_with(request, vote_sealed(ask.key));
    } else {
        votes.read_screened(request.call, ask,
                            [ask](typename Ask::Answer& read) { return screen_votes(ask, read); });
    }
    return true;
}

template bool serve_read_of_votes(const Serving&, const GetAsk&);
template bool serve_read_of_votes(const Serving&, const LatestAsk&);
template bool serve_read_of_votes(const Serving&, const GetManyAsk&);
template bool serve_read_of_votes(const Serving&, const HistoryAsk&);
template bool serve_read_of_votes(const Serving&, const ListAsk&);
template bool serve_read_of_votes(const Serving&, const PrefixesAsk&);
template bool serve_read_of_votes(const Serving&, const WatchAsk&);
template bool serve_read_of_votes(const Serving&, const RegisterGetAsk&);
template bool serve_read_of_votes(const Serving&, const RegisterWatchAsk&);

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
    for (const QuestionKey& cited : ask.request.evidence.keys) {
        if (request.parts.the<VoteService>().is_sealed(cited.key, request.turn))
            return refuse_with(request, vote_sealed(cited.key));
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
