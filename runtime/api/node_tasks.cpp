#include "node/calls/work.hpp"
#include "node/client/bidder.hpp"
#include "runtime/api/assigned.hpp"
#include "runtime/api/node_inside.hpp"
#include "runtime/api/task_handling.hpp"
#include "runtime/api/worker_build.hpp"

namespace starling {

Pending<TaskInfo> Node::offer(const TaskOffer& task) {
    return ask(calls::offer(task));
}

AwaitedTask Node::offer_and_wait(const TaskOffer& task) {
    return offer_and_wait(task, {});
}

AwaitedTask Node::offer_and_wait(const TaskOffer& task, Time wait) {
    auto [asked, read] = calls::offer_and_wait(task, wait);
    if (!asked) {
        return {inside_->fail<TaskInfo>(asked.error()), inside_->fail<TaskInfo>(asked.error())};
    }
    auto acknowledged = std::make_shared<detail::Call>(inside_->shared_inbox(), true);
    auto finished = std::make_shared<detail::Call>(inside_->shared_inbox(), true);
    const auto taken = [acknowledged, finished](ByteView body, bool last) {
        acknowledged->answer(body);  // does nothing the second time
        if (last || body.empty()) finished->answer(body);
    };
    if (inside_->call(std::move(asked->bytes), taken).value == 0) {
        acknowledged->fail(inside_->refused());
        finished->fail(inside_->refused());
    }
    return {{std::move(acknowledged), read}, {std::move(finished), read}};
}

Result<Watch> Node::serve(const ServeOptions& options, TaskHandler handler, ErrorHandler refused,
                          StopHandler stopped) {
    const detail::SendCall send = std::bind_front(&Inside::call, inside_);
    const auto request = detail::serve_request(detail::with_own_build(options, send));
    if (!request) return tl::unexpected<Error>(request.error());
    const auto report = [self = std::weak_ptr(inside_),
                         inbox = inside_->shared_inbox()](calls::Request<TaskReport> call) {
        const auto inside = self.lock();
        if (!inside) return detail::failed_call<TaskReport>(inbox, detail::node_closed());
        return inside->ask(std::move(call));
    };
    const auto marks = std::make_shared<detail::StopMarks>();
    auto read = [handler = std::move(handler), refused = std::move(refused),
                 stopped = std::move(stopped), report, marks, options,
                 backend = std::weak_ptr(detail::NodeAccess::backend_of(*this)),
                 inbox = inside_->shared_inbox()](ByteView bytes) -> std::optional<NodeEvent> {
        if (bytes.empty()) marks->clear();
        Decoder decoder;
        auto told = node::answer_from<node::AssignmentNews>(decoder, bytes);
        if (!told) {
            if (refused) refused(told.error());
            return std::nullopt;
        }
        if (told->bid_request) {
            const auto answer = detail::run_bidder(options, *told->bid_request);
            if (answer) static_cast<void>(report(detail::request_of(*answer)));
            return std::nullopt;
        }
        if (told->stop != TaskStop::none) {
            if (stopped) stopped(told->assignment.award, told->stop);
            return std::nullopt;
        }
        const TraceScope scope({told->assignment.traceparent, options.agent});
        auto mark = marks->take(told->assignment.award);
        const Duration grace =
            options.grace > Duration{} ? options.grace : std::chrono::seconds{30};
        detail::TaskHandling::run(
            handler,
            Task(std::make_unique<detail::Assigned>(detail::Assigned{
                {std::move(told->assignment)}, inbox, report, mark, {backend, mark, grace}})));
        return std::nullopt;  // delivered
    };
    // With a handler, so that items are read in poll(); it has nothing left to do.
    return inside_->subscribe(
        node::request_bytes(*request), std::move(read), [](const NodeEvent&) {},
        [marks](ByteView item) { marks->hear(item); });
}

Pending<TaskReport> Node::finish(const Award& award, const Value& result) {
    return ask(calls::finish(award, result));
}

Pending<TaskReport> Node::fail(const Award& award, const std::string& reason, bool retry) {
    return ask(calls::fail(award, reason, retry));
}

Pending<TaskReport> Node::fail(const Award& award, const std::string& reason, Time retry_after) {
    return ask(calls::fail(award, reason, retry_after));
}

Pending<TaskReport> Node::progress(const Award& award, const std::string& note) {
    return ask(calls::progress(award, note));
}

Pending<TaskInfo> Node::task(const std::string& id) const {
    return ask(calls::task(id));
}

Pending<TaskPage> Node::tasks(const TaskQuery& query) const {
    return ask(calls::tasks(query));
}

Pending<TaskPage> Node::dead_letters(const std::string& after, std::uint32_t max) const {
    return ask(calls::dead_letters(after, max));
}

Pending<TaskInfo> Node::dead_letter(const std::string& id) const {
    return ask(calls::dead_letter(id));
}

Pending<TaskInfo> Node::requeue_dead_letter(const std::string& id) {
    return ask(calls::requeue_dead_letter(id));
}

Pending<TaskInfo> Node::drop_dead_letter(const std::string& id) {
    return ask(calls::drop_dead_letter(id));
}

Pending<TaskInfo> Node::cancel(const std::string& id, const std::string& reason) {
    return ask(calls::cancel(id, reason));
}

}  // namespace starling
