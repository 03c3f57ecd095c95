// The requests for the node and its mesh.
#include "node/calls/members.hpp"
#include "node/client/questions.hpp"
#include <starling/calls.hpp>

namespace starling::calls {

Request<Status> status() {
    return detail::request_of(node::StatusAsk{});
}

Request<Status> when_ready(std::chrono::nanoseconds timeout) {
    return detail::request_of(node::ReadyAsk{timeout});
}

Request<Metrics> metrics() {
    return detail::request_of(node::MetricsAsk{});
}

Request<MemberPage> members(const std::string& after, std::uint32_t max) {
    return detail::request_of(node::MembersAsk{after, max});
}

Stream<MemberEvent> watch_members() {
    return detail::as_stream(detail::request_of(node::MemberEventsAsk{}));
}

Stream<Unit> attach(const std::string& agent, const std::string& session) {
    return detail::as_stream(
        detail::request_of(node::AgentAttachAsk{agent, session}, detail::unit));
}

Request<AgentPage> agents(const std::string& after) {
    return detail::request_of(node::AgentsAsk{after});
}

Request<AgentPage> agents_of_skill(const std::string& skill, const std::string& after) {
    return detail::request_of(node::AgentsAsk{after, skill});
}

Request<Unit> drain() {
    return detail::request_of(node::DrainAsk{}, detail::unit);
}

Request<Unit> drain_to_stop(std::chrono::nanoseconds within) {
    return detail::request_of(node::StopAsk{within}, detail::unit);
}

Request<Unit> leave() {
    return detail::request_of(node::LeaveAsk{}, detail::unit);
}

// A certificate that is not hexadecimal is sent empty, so that the node refuses it by name.
Request<Unit> admit(const std::string& certificate, const std::vector<std::string>& addresses) {
    return detail::request_of(node::AdmitAsk{from_hex(certificate).value_or(Bytes{}), addresses},
                              detail::unit);
}

}  // namespace starling::calls
