// The costs of tasks (starling/task_cost.hpp).
#include "node/calls/costs.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"

#include <utility>
#include <vector>

namespace starling::cli {
namespace {

Value::Map cost_document(const TaskCost& cost) {
    Value::List amounts;
    for (const LimitCost& line : cost.limits) {
        amounts.emplace_back(Value::Map{{"agent", line.agent},
                                        {"limit", line.limit},
                                        {"settled", amount_value(line.settled)},
                                        {"unsettled", amount_value(line.unsettled)}});
    }
    Value::Map document = document_of(cost);
    document["limits"] = std::move(amounts);
    return document;
}

void get_task_cost(Node& node, const HttpRequest& request, const Exchange& exchange) {
    if (const auto error = Fields::of_query(request).error()) return exchange.fail(*error);
    answer_with(node.ask(calls::task_cost(path_rest(request, "/v1/tasks/", "/cost"))), exchange,
                cost_document);
}

void post_task_usage(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Award award{path_rest(request, "/v1/tasks/", "/usage"), in.required("epoch")};
    const ModelUsage usage{in.required("model"),          in.number("input_tokens", 0),
                           in.number("output_tokens", 0), in.number("cached_tokens", 0),
                           in.duration("took_ms", {}),    in.text("id")};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::report_usage(award, usage)), exchange, shown_document);
}

const std::vector<Route> cost_route_table{
    {"GET",
     "/v1/tasks/{task}/cost",
     needs(scope::read | scope::work),
     "TaskCost",
     "returns the tokens, amounts and time of a task with its subtasks, by agent and model",
     get_task_cost,
     {},
     Answer::late},
    {"POST",
     "/v1/tasks/{task}/usage",
     needs(scope::work),
     "Report If `counts` is false, the attempt is over.",
     "adds one request to a model to the cost of a task",
     post_task_usage,
     {epoch_field,
      {"model", "1 to 256 bytes", Field::text, Field::required},
      {"input_tokens", "as the provider reports them", Field::number},
      {"output_tokens", "as the provider reports them", Field::number},
      {"cached_tokens", "the part of the input that came from the provider's cache", Field::number},
      {"took_ms", "how long the request took", Field::duration},
      {"id", "a random text, which is the same only if this request is repeated"}}},
};

}  // namespace

std::span<const Route> cost_routes() {
    return cost_route_table;
}

}  // namespace starling::cli
