// The requests of include/starling/group.hpp.
#include "node/calls/groups.hpp"
#include "node/client/questions.hpp"

namespace starling::node {

calls::Stream<GroupWork> stream_for(const GroupServeAsk& ask) {
    return detail::as_stream(detail::request_of(ask));
}

calls::Request<WorkReported> request_for(const GroupReportAsk& ask) {
    return detail::request_of(ask);
}

}  // namespace starling::node

namespace starling::calls {

Stream<GroupWork> serve_group(const GroupOptions& options) {
    return node::stream_for(node::GroupServeAsk{options});
}

Request<WorkReported> report(const WorkReport& report) {
    return node::request_for(node::GroupReportAsk{report});
}

Request<GroupChanged> drain_consumer(const std::string& consumer, const std::string& group) {
    return detail::request_of(node::GroupDrainAsk{consumer, group});
}

Request<GroupList> groups() {
    return detail::request_of(node::GroupsAsk{});
}

Request<GroupChanged> reset_group(const std::string& group, std::uint64_t since_ms) {
    return detail::request_of(node::GroupResetAsk{group, since_ms});
}

Request<GroupChanged> remove_group(const std::string& group) {
    return detail::request_of(node::GroupRemoveAsk{group});
}

Request<RejectedPage> dead_events(const std::string& after) {
    return detail::request_of(node::DeadEventsAsk{after});
}

Request<GroupChanged> requeue_events(const std::string& group) {
    return detail::request_of(node::GroupRequeueAsk{group});
}

Request<GroupChanged> requeue_event(const std::string& group, const std::string& place) {
    return detail::request_of(node::DeadEventAsk{group, place, true});
}

Request<GroupChanged> drop_dead_event(const std::string& group, const std::string& place) {
    return detail::request_of(node::DeadEventAsk{group, place, false});
}

Request<GroupChanged> finish_event(const std::string& group, const std::string& type,
                                   const std::string& place) {
    return detail::request_of(node::GroupFinishAsk{group, type, place});
}

}  // namespace starling::calls
