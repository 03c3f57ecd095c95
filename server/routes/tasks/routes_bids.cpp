// Routes that collect bids, and that answer a request for one.
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/tasks/bids.hpp"

namespace starling::cli {
namespace {

constexpr std::string_view bid_path = "/v1/bids/";

void collect_bids(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    TaskOffer task;
    task.skill = in.required("skill");
    task.payload = in.value("payload");
    task.require = in.text("require");
    task.prefer = in.value("prefer");
    task.bid_within = in.duration("bid_within_ms", {});
    task.agent = in.text("agent");
    task.trace = in.text("trace");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::bids(task)), exchange, [](const BidTable& table) {
        return Value::Map{{"items", shown("items", table.bids)},
                          {"omitted", number_value(table.omitted)}};
    });
}

// A malformed bid fails, so that the round does not wait for it and its table shows the cause.
void submit_bid(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Value given = in.required_value("bid");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string id = path_rest(request, bid_path);
    const auto bid = bid_from(given);
    if (bid) return answer_with(node.ask(calls::answer_bid(id, *bid)), exchange, shown_document);
    node.ask(calls::fail_bid(id, bid.error().message))
        .then([exchange, error = bid.error()](const Result<TaskReport>&) { exchange.fail(error); });
}

void report_failed_bid(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string reason = in.text("reason");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::fail_bid(path_rest(request, bid_path, "/fail"), reason)), exchange,
                shown_document);
}

Result<BidAnswer> bid_answer_in(const Value& item) {
    const auto* fields = item.as<Value::Map>();
    Fields in(fields == nullptr ? Value::Map{} : *fields);
    BidAnswer answer{in.required("request"), {}, in.flag("failed")};
    const Value given = in.required_value("bid");
    if (const auto error = in.error()) return tl::unexpected(*error);
    auto bid = bid_from(given);
    if (!bid) return tl::unexpected(bid.error());
    answer.bid = std::move(*bid);
    return answer;
}

void submit_bids(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Value given = in.required_value("items");
    const auto* items = given.as<Value::List>();
    if (items == nullptr) in.fault("items", "items must be a list of objects");
    if (items == nullptr || in.error()) return exchange.fail(*in.error());
    std::vector<BidAnswer> answers;
    for (const Value& item : *items) {
        auto answer = bid_answer_in(item);
        if (!answer) {
            answer.error().message.insert(0, "items[" + std::to_string(answers.size()) + "]: ");
            return exchange.fail(answer.error());
        }
        answers.push_back(std::move(*answer));
    }
    answer_with(node.ask(calls::answer_bids(answers)), exchange, shown_document);
}

const std::vector<Route> bid_route_table{
    {"POST",
     "/v1/bids",
     needs(scope::work),
     "BidTable",
     "collects the bids for a task without creating it",
     collect_bids,
     {{"skill", "the skill that a worker needs", Field::text, Field::required},
      {"payload", "any JSON", Field::value},
      require_field,
      prefer_field,
      bid_within_field,
      {"agent", "the agent name to act as"},
      {"trace", "W3C trace id"}},
     Answer::late},
    {"POST",
     "/v1/bids/{request}",
     needs(scope::work),
     "Report `counts` is false if the bid was late.",
     "answers a `bid` event of /v1/serve",
     submit_bid,
     {{"bid", "an object with any of cost, seconds, confidence, reason and declined", Field::value,
       Field::required}}},
    {"POST",
     "/v1/bids/{request}/fail",
     needs(scope::work),
     "Report `counts` is false if the report was late.",
     "reports that the worker could not compute a bid",
     report_failed_bid,
     {{"reason", "the error, for the table of bids"}}},
    {"POST",
     "/v1/bid-answers",
     needs(scope::work),
     "BidReceipts",
     "answers several `bid` events in one request",
     submit_bids,
     {{"items",
       "objects with `request` (the event's id), `bid` and optionally `failed`, for which the "
       "bid's reason is the error",
       Field::maps, Field::required}}},
};

}  // namespace

std::span<const Route> bid_routes() {
    return bid_route_table;
}

}  // namespace starling::cli
