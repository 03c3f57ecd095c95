// Consumer groups for the program that embeds a node.
#include "node/calls/groups.hpp"
#include "runtime/api/node_inside.hpp"

namespace starling {

Result<Watch> Node::serve_group(const GroupOptions& options, WorkHandler handler) {
    return inside_->follow(node::GroupServeAsk{options}, std::move(handler));
}

Pending<WorkReported> Node::report(const WorkReport& report) {
    return inside_->ask(node::GroupReportAsk{report});
}

Pending<GroupList> Node::groups() const {
    return inside_->ask(node::GroupsAsk{});
}

Pending<GroupsUnseen> Node::seen_by(const SeenQuery& query) const {
    return inside_->ask(node::GroupSeenAsk{query.groups, WriteStep::publish(query.event).value,
                                           query.version, query.within});
}

Pending<GroupChanged> Node::reset_group(const std::string& group, std::uint64_t since_ms) {
    return inside_->ask(node::GroupResetAsk{group, since_ms});
}

Pending<RejectedPage> Node::dead_events(const std::string& after) const {
    return inside_->ask(node::DeadEventsAsk{after});
}

Pending<GroupChanged> Node::requeue_events(const std::string& group) {
    return inside_->ask(node::GroupRequeueAsk{group});
}

}  // namespace starling
