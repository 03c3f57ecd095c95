#include "node/calls/groups.hpp"
#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/events.hpp"
#include "server/routes/fields.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/read_into.hpp"

#include <memory>
#include <optional>

namespace starling::cli {
namespace {

constexpr std::string_view group_path = "/v1/groups/";

// A member of the group for as long as the client listens.  Events: `member`, once it is one;
// `work`; `error`.
void serve_group(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    GroupOptions options;
    read_into(in, options,
              {{.field = "group", .is_elsewhere = true},
               {.field = "batch", .min = 1, .max = 256},
               {.field = "slots", .min = 1, .max = 256},
               {.field = "since_ms", .is_elsewhere = true}});
    options.group = path_rest(request, group_path, "/serve");
    options.since_ms = moment_in(in, "from");
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto kept = std::make_shared<std::optional<Watch>>();
    auto watch = node.serve_group(options, [exchange](const Result<GroupWork>& work) {
        if (!work) return exchange.end_stream(work.error());
        if (work->id.empty()) return exchange.push("member", "{}");
        exchange.push("work", json_text(document_of(*work)));
    });
    if (!watch) return exchange.fail(watch.error());
    *kept = std::move(*watch);
    exchange.begin_stream([kept] { kept->reset(); });
}

void report_work(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    WorkReport report;
    read_into(in, report, {{.field = "id", .is_required = true}, {.field = "end"}});
    const auto only_with = [&](WorkEnd end, const std::string& field, bool is_given) {
        if (!is_given || report.end == end) return;
        in.fault(field + " has no effect unless end is " + std::string(name_of(end)));
    };
    only_with(WorkEnd::done, "output", report.output.has_value());
    only_with(WorkEnd::done, "set", !report.set.is_null());
    only_with(WorkEnd::reject, "reason", !report.reason.empty());
    only_with(WorkEnd::retry, "after_ms", report.after.count() != 0);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.report(report), exchange, shown_document);
}

void list_groups(Node& node, const HttpRequest& /*request*/, const Exchange& exchange) {
    answer_with(node.groups(), exchange, [](const GroupList& list) {
        return Value::Map{{"items", shown("groups", list.groups)}};
    });
}

void list_dead_events(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.dead_events(after), exchange, [](const RejectedPage& page) {
        Value::List items;
        for (const RejectedEvent& each : page.events) {
            items.emplace_back(Value::Map{{"group", each.group},
                                          {"reason", text_or_null(each.reason)},
                                          {"event", envelope_of(each.event)}});
        }
        return Value::Map{{"items", std::move(items)}, {"last", page.last}, {"more", page.more}};
    });
}

void reset_group(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    static_cast<void>(in.required("from"));
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto since = moment_in(in, "from");
    if (!since) in.fault("from is no time in the past");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.reset_group(path_rest(request, group_path, "/reset"), *since), exchange,
                shown_document);
}

void requeue_events(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.requeue_events(path_rest(request, group_path, "/requeue")), exchange,
                shown_document);
}

const std::vector<Route> group_route_table{
    {"GET",
     "/v1/groups",
     "lists consumer groups and their progress",
     list_groups,
     {},
     Answer::late},
    {"GET",
     "/v1/dead-events",
     "lists events that consumer groups rejected, paginated",
     list_dead_events,
     {{"after", "pagination cursor: the `last` of the previous page"}},
     Answer::late},
    {"GET",
     "/v1/groups/{group}/serve",
     "joins a consumer group and streams the events to handle",
     serve_group,
     {{"type", "an event type, or a pattern such as log.*", Field::text, Field::required},
      {"agent", "the consuming agent"},
      {"out", "the type of the events that the group emits"},
      {"batch", "number of events per batch", Field::number},
      {"slots", "number of concurrent batches", Field::number},
      {"from", "where a new group starts: start, now or a time such as 10:00"},
      {"limit_ms", "handler timeout", Field::duration}},
     Answer::events},
    {"POST",
     "/v1/groups/{group}/report",
     "acknowledges, retries or rejects a delivery",
     report_work,
     {{"id", "the id of the delivery", Field::text, Field::required},
      {"end", "done, retry or reject"},
      {"output", "with done: the data of the event to emit", Field::value},
      {"set", "with done: shared keys and values to commit together with the checkpoint",
       Field::value},
      {"reason", "with reject: the reason"},
      {"after_ms", "with retry: the minimum delay before redelivery", Field::duration}},
     Answer::late},
    {"POST",
     "/v1/groups/{group}/reset",
     "replays events to the group; its output is published as new events",
     reset_group,
     {{"from", "where to replay from: start, or a time such as 10:00", Field::text,
       Field::required}},
     Answer::late},
    {"POST",
     "/v1/groups/{group}/requeue",
     "redelivers the events that the group rejected",
     requeue_events,
     {},
     Answer::late},
};

}  // namespace

std::span<const Route> group_routes() {
    return group_route_table;
}

}  // namespace starling::cli
