// The calls about tasks and bids, and the program's side of a bid function.
#include "node/client/bidder.hpp"
#include "node/client/questions.hpp"

#include <exception>

namespace starling {

std::optional<node::BidAnswerAsk> detail::run_bidder(const ServeOptions& options,
                                                     const BidRequest& request) {
    try {
        if (options.bidder) return node::BidAnswerAsk{request.id, options.bidder(request)};
        if (options.on_bid_request) options.on_bid_request(request);
        return std::nullopt;
    } catch (const std::exception& exception) {
        const std::string what = exception.what();
        return node::BidAnswerAsk{request.id, {.reason = "the bid function threw: " + what}, true};
    } catch (...) {
        return node::BidAnswerAsk{request.id, {.reason = "the bid function threw"}, true};
    }
}

namespace calls {

Request<BidTable> bids(const TaskOffer& task) {
    return detail::request_of(node::BidsAsk{task});
}

Request<TaskReport> answer_bid(const std::string& request, const Bid& bid) {
    return detail::request_of(node::BidAnswerAsk{request, bid});
}

Request<TaskReport> fail_bid(const std::string& request, const std::string& reason) {
    return detail::request_of(node::BidAnswerAsk{request, {.reason = reason}, true});
}

Request<BidReceipts> answer_bids(const std::vector<BidAnswer>& answers) {
    return detail::request_of(node::BidAnswersAsk{answers});
}

Request<TaskReport> decline_task(const Award& award, const std::string& reason) {
    return detail::request_of(node::TaskDeclineAsk{award, reason});
}

Request<TaskReport> hand_back(const Award& award) {
    return detail::request_of(node::TaskHandBackAsk{award});
}

Request<TaskReport> drain_workers(const std::string& session, const std::string& skill) {
    return detail::request_of(node::WorkersDrainAsk{session, skill});
}

Request<TaskInfo> task_result(const std::string& id, std::chrono::nanoseconds wait) {
    return detail::request_of(node::TaskWatchAsk{id, false, wait});
}

Request<TaskInfo> task_result(const std::string& id, std::chrono::nanoseconds wait,
                              const std::string& within) {
    return detail::request_of(node::TaskWatchAsk{id, false, wait, within});
}

Stream<TaskInfo> watch_task(const std::string& id) {
    return detail::as_stream(detail::request_of(node::TaskWatchAsk{id, true}));
}

}  // namespace calls
}  // namespace starling
