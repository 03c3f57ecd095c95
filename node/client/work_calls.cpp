// The requests for tasks.
#include "node/calls/work.hpp"
#include "node/client/questions.hpp"
#include <starling/calls.hpp>

#include <array>

namespace starling {

std::string_view name_of(IfDead choice) {
    constexpr auto names =
        std::to_array<std::string_view>({"restart", "resume", "keep", "default"});
    return names.at(static_cast<std::size_t>(choice));
}

}  // namespace starling

namespace starling::calls {

Request<TaskInfo> offer(const TaskOffer& task) {
    return detail::request_of(node::TaskOfferAsk{task, false});
}

Stream<TaskInfo> offer_and_wait(const TaskOffer& task, std::chrono::nanoseconds wait) {
    return detail::as_stream(detail::request_of(node::TaskOfferAsk{task, true, wait}));
}

Request<TaskReport> finish(const Award& award, const Value& result) {
    return detail::request_of(node::TaskFinishAsk{award, result});
}

Request<TaskReport> fail(const Award& award, const std::string& reason, bool retry) {
    return detail::request_of(node::TaskFailAsk{award, reason, retry});
}

Request<TaskReport> fail(const Award& award, const std::string& reason,
                         std::chrono::nanoseconds retry_after) {
    return detail::request_of(node::TaskFailAsk{award, reason, true, retry_after});
}

Request<TaskReport> progress(const Award& award, const std::string& note) {
    return detail::request_of(node::TaskProgressAsk{award, note});
}

Request<TaskInfo> task(const std::string& id) {
    return detail::request_of(node::TaskShowAsk{id});
}

Request<TaskInfo> cancel(const std::string& id, const std::string& reason) {
    return detail::request_of(node::TaskCancelAsk{id, reason});
}

Request<TaskPage> dead_letters(const std::string& after, std::uint32_t max) {
    return detail::request_of(node::DeadLetterListAsk{after, max});
}

Request<TaskInfo> dead_letter(const std::string& id) {
    return detail::request_of(node::DeadLetterShowAsk{id});
}

Request<TaskInfo> requeue_dead_letter(const std::string& id) {
    return detail::request_of(node::DeadLetterRequeueAsk{id});
}

Request<TaskInfo> drop_dead_letter(const std::string& id) {
    return detail::request_of(node::DeadLetterDropAsk{id});
}

}  // namespace starling::calls
