// The requests of include/starling/question.hpp.
#include "features/questions/calls.hpp"
#include "node/client/questions.hpp"
#include "node/kit/reserved.hpp"

namespace starling {

std::string HumanQuestion::task() const {
    const auto* vote = evidence.details["decision"].as<std::string>();
    const bool is_of_vote = vote != nullptr && evidence.source == EvidenceSource::mesh;
    return std::string(node::task_of_question(is_of_vote ? *vote : id));
}

std::string_view name_of(EvidenceSource source) {
    switch (source) {
        case EvidenceSource::asker:
            return "asker";
        case EvidenceSource::mesh:
            return "mesh";
        case EvidenceSource::withheld:
            return "withheld";
        case EvidenceSource::unknown:
            break;
    }
    return "unknown";
}

std::string_view name_of(QuestionState state) {
    switch (state) {
        case QuestionState::open:
            return "open";
        case QuestionState::answered:
            return "answered";
        case QuestionState::expired:
            return "expired";
        case QuestionState::withdrawn:
            return "withdrawn";
    }
    return "open";
}

namespace calls {

Request<HumanQuestion> ask_human(const QuestionRequest& request) {
    return detail::request_of(node::QuestionOpenAsk{request});
}

Stream<HumanQuestion> wait_for_answer(const std::string& id) {
    return detail::as_stream(detail::request_of(node::QuestionWaitAsk{id}));
}

Request<HumanQuestion> answer_question(const std::string& id, const QuestionReply& reply) {
    return detail::request_of(node::QuestionAnswerAsk{id, reply});
}

Request<HumanQuestion> withdraw_question(const std::string& id, const std::string& agent,
                                         const std::string& reason) {
    return detail::request_of(node::QuestionWithdrawAsk{id, agent, reason});
}

Request<HumanQuestion> find_question(const std::string& id) {
    return detail::request_of(node::QuestionFindAsk{id});
}

Request<QuestionPage> list_questions(const QuestionQuery& query) {
    return detail::request_of(node::QuestionListAsk{query});
}

}  // namespace calls
}  // namespace starling
