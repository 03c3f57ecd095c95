// Consumer groups for the program that embeds a node.
#include "node/calls/groups.hpp"
#include "runtime/api/node_inside.hpp"

namespace starling {
namespace {

WorkReport failed_work(const GroupWork& work, std::string why) {
    constexpr std::uint32_t attempts_max = 8;
    if (work.attempt >= attempts_max)
        return {.id = work.id, .end = WorkEnd::reject, .reason = std::move(why)};
    return {.id = work.id,
            .end = WorkEnd::retry,
            .after = std::chrono::milliseconds(100U << work.attempt)};
}

}  // namespace

Result<Watch> Node::on(const GroupOptions& options, GroupHandler handler, ErrorHandler refused) {
    const std::weak_ptr<Inside> weak = inside_;
    const auto tell = [weak, refused](const WorkReport& report) {
        const auto inside = weak.lock();
        if (!inside) return;
        inside->ask(node::GroupReportAsk{report})
            .then([=, id = report.id](const Result<WorkReported>& told) {
                if (told) return;
                const auto open = weak.lock();
                if (open &&
                    told.error().code == ErrorCode::invalid) {  // no attempt would fare better
                    const WorkReport unfit{
                        .id = id, .end = WorkEnd::reject, .reason = told.error().message};
                    static_cast<void>(open->ask(node::GroupReportAsk{unfit}));
                }
                if (refused) refused(told.error());
            });
    };
    return serve_group(options, [tell, refused = std::move(refused),
                                 handler = std::move(handler)](const Result<GroupWork>& work) {
        if (!work && refused) refused(work.error());
        if (!work || work->id.empty()) return;
        try {
            WorkReport report = handler(*work);
            report.id = work->id;
            tell(report);
        } catch (const std::exception& error) {
            tell(failed_work(*work, error.what()));
            throw;
        } catch (...) {
            tell(failed_work(*work, "its handler threw"));
            throw;
        }
    });
}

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
