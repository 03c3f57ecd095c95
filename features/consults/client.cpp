// The requests of a program that agents are consulted through.
#include "features/consults/calls.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Stream<Consultation> consultations(const ConsultOptions& options) {
    return detail::as_stream(detail::request_of(node::ConsultServeAsk{options}));
}

Request<Unit> answer_consultation(const std::string& id, const Value& answer) {
    return detail::request_of(node::ConsultAnswerAsk{id, answer}, detail::unit);
}

Request<Unit> fail_consultation(const std::string& id, const std::string& reason) {
    return detail::request_of(node::ConsultAnswerAsk{id, {}, true, reason}, detail::unit);
}

Request<Unit> retry_consultation(const std::string& id, const std::string& reason,
                                 std::chrono::nanoseconds after) {
    return detail::request_of(node::ConsultAnswerAsk{id, {}, true, reason, after}, detail::unit);
}

Request<Unit> drain_consultations(const std::string& session, const std::string& topic) {
    return detail::request_of(node::ConsultDrainAsk{session, topic}, detail::unit);
}

}  // namespace starling::calls
