// Consumer groups for the program that embeds a node.
#include "runtime/api/node_inside.hpp"

namespace starling {

Result<Watch> Node::serve_group(const GroupOptions& options, WorkHandler handler) {
    return inside_->follow(calls::serve_group(options), std::move(handler));
}

Pending<WorkReported> Node::report(const WorkReport& report) {
    return ask(calls::report(report));
}

Pending<GroupList> Node::groups() const {
    return ask(calls::groups());
}

Pending<GroupsUnseen> Node::seen_by(const SeenQuery& query) const {
    return ask(calls::seen_by(query));
}

Pending<GroupChanged> Node::reset_group(const std::string& group, std::uint64_t since_ms) {
    return ask(calls::reset_group(group, since_ms));
}

Pending<RejectedPage> Node::dead_events(const std::string& after) const {
    return ask(calls::dead_events(after));
}

Pending<GroupChanged> Node::requeue_events(const std::string& group) {
    return ask(calls::requeue_events(group));
}

}  // namespace starling
