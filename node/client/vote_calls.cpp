// The requests of askers and electors (starling/vote.hpp).
#include "features/consults/calls.hpp"
#include "node/calls/votes.hpp"
#include "node/client/questions.hpp"
#include "node/kit/vote_numbers.hpp"

#include <utility>

namespace starling {
namespace {

template <class T>
T vote_field(const Value& value) {
    const T* held = value.as<T>();
    return held == nullptr ? T{} : *held;
}

// Reads what elector_request() in node/services/votes/vote_views.cpp writes.
VoteRequest vote_request_of(Consultation item) {
    const Value& data = item.data;
    VoteRequest request{.phase = item.phase,
                        .id = std::move(item.id),
                        .decision = vote_field<std::string>(data["decision"]),
                        .question = vote_field<std::string>(data["question"]),
                        .data = data["data"],
                        .asker = vote_field<std::string>(data["asker"]),
                        .within = item.within,
                        .trace = std::move(item.trace),
                        .behind = item.behind};
    if (item.phase != ConsultPhase::asked) return request;
    request.round = static_cast<std::uint32_t>(vote_field<std::int64_t>(data["round"]));
    request.rounds = static_cast<std::uint32_t>(vote_field<std::int64_t>(data["rounds"]));
    for (const Value& option : vote_field<Value::List>(data["options"])) {
        request.options.push_back(vote_field<std::string>(option));
    }
    for (const Value& each : vote_field<Value::List>(data["previous"])) {
        const auto elector = vote_field<std::string>(each["elector"]);
        Vote vote{elector, vote_field<std::string>(each["option"]), elector,
                  vote_field<std::string>(each["reason"])};
        const auto confidence = node::vote_millionths(each["confidence"], 1);
        if (confidence) vote.confidence = node::vote_number(*confidence);
        vote.round = request.round - 1;
        request.previous.push_back(std::move(vote));
    }
    return request;
}

}  // namespace

std::string_view name_of(VoteWeight weight) {
    return weight == VoteWeight::confidence ? "confidence" : "equal";
}

namespace calls {

Stream<Decision> decide(const Motion& motion) {
    return detail::as_stream(detail::request_of(node::VoteAsk{motion}));
}

Stream<VoteRequest> vote_requests(const std::string& agent, std::uint32_t slots) {
    const node::ConsultServeAsk ask{{agent, std::string(node::vote_topic), {}, slots}};
    return detail::as_stream(detail::request_of(ask, &vote_request_of));
}

Request<Unit> cast_vote(const std::string& request, const VoteChoice& choice) {
    Value::Map answer{{"option", choice.option}, {"reason", choice.reason}};
    if (choice.confidence) answer["confidence"] = *choice.confidence;
    return answer_consultation(request, std::move(answer));
}

}  // namespace calls
}  // namespace starling
