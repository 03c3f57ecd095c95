#include "node/calls/groups.hpp"
#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/events.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

constexpr std::string_view group_path = "/v1/groups/";
constexpr std::size_t joint_reports_max = 512;

void push_work(const Exchange& exchange, const GroupWork& work) {
    if (!work.id.empty()) return exchange.push("work", json_text(document_of(work)));
    if (work.stop.empty()) {
        return exchange.push("member", json_text(Value::Map{{"consumer", work.consumer}}));
    }
    exchange.push("stop", json_text(Value::Map{{"id", work.stop}, {"timed_out", work.timed_out}}));
}

// The client is a consumer of the group for as long as it listens.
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
    const node::GroupServeAsk ask{options, in.flag("prefetch")};
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto kept = std::make_shared<std::optional<Watch>>();
    auto watch = node.follow(node::stream_for(ask), [exchange](const Result<GroupWork>& work) {
        if (!work) return exchange.end_stream(work.error());
        push_work(exchange, *work);
    });
    if (!watch) return exchange.fail(watch.error());
    *kept = std::move(*watch);
    exchange.begin_stream([kept] { kept->reset(); }, StreamUse::working);
}

// Makes the same report about each delivery, and responds when all are answered.
void report_each(Node& node, node::GroupReportAsk ask, std::vector<std::string> ids,
                 const Exchange& exchange) {
    struct Joint {
        std::size_t awaited = 0;
        Result<WorkReported> result = WorkReported{true};
    };

    const auto joint = std::make_shared<Joint>(Joint{ids.size()});
    const auto on_answer = [joint, exchange](const Result<WorkReported>& answer) {
        if (joint->result && (!answer || !answer->counts)) joint->result = answer;
        if (--joint->awaited > 0) return;
        if (!joint->result) return exchange.fail(joint->result.error());
        exchange.reply(Value(shown_document(*joint->result)));
    };
    for (std::string& id : ids) {
        ask.report.id = std::move(id);
        node.ask(node::request_for(ask)).then(on_answer);
    }
}

void report_work(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    WorkReport report;
    read_into(in, report,
              {{.field = "id", .is_required = true}, {.field = "group", .is_elsewhere = true}});
    report.group = path_rest(request, group_path, "/report");
    const auto only_with = [&](WorkEnd end, const std::string& field, bool is_given) {
        if (!is_given || report.end == end) return;
        in.fault(field, field + " has no effect unless end is " + std::string(name_of(end)));
    };
    only_with(WorkEnd::done, "output", report.output.has_value());
    only_with(WorkEnd::done, "set", !report.set.is_null());
    if (!report.reason.empty() && report.end != WorkEnd::reject && report.end != WorkEnd::failed) {
        in.fault("reason", "reason has no effect unless end is reject or failed");
    }
    only_with(WorkEnd::retry, "after_ms", report.after.count() != 0);
    const bool is_unstarted = !in.flag("started", true);
    only_with(WorkEnd::released, "started", is_unstarted);
    std::vector<std::string> ids = in.texts("also");
    if (!ids.empty() && (report.output || !report.set.is_null())) {
        in.fault("also",
                 "also cannot be combined with output or set, which belong to one delivery");
    }
    if (ids.size() > joint_reports_max) {
        in.fault("also", "also has " + std::to_string(ids.size()) + " ids, expected at most 512");
    }
    if (const auto error = in.error()) return exchange.fail(*error);
    ids.insert(ids.begin(), report.id);
    report_each(node, {std::move(report), is_unstarted}, std::move(ids), exchange);
}

void drain_consumer(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string consumer = in.required("consumer");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string group = path_rest(request, group_path, "/drain");
    answer_with(node.ask(calls::drain_consumer(consumer, group)), exchange, shown_document);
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
    if (!since) in.fault("from", "from must be start or a time in the past, such as 10:00");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.reset_group(path_rest(request, group_path, "/reset"), *since), exchange,
                shown_document);
}

void requeue_events(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string group = path_rest(request, group_path, "/requeue");
    auto call = in.has("place") ? calls::requeue_event(group, in.required("place"))
                                : calls::requeue_events(group);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(std::move(call)), exchange, shown_document);
}

void drop_dead_event(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string place = in.required("place");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::drop_dead_event(path_rest(request, group_path, "/drop"), place)),
                exchange, shown_document);
}

void remove_group(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.ask(calls::remove_group(path_rest(request, group_path))), exchange,
                shown_document);
}

const std::vector<Route> group_route_table{
    {"GET",
     "/v1/groups",
     needs(scope::read | scope::events | scope::metrics),
     "GroupList",
     "lists consumer groups and their progress",
     list_groups,
     {},
     Answer::late},
    {"GET",
     "/v1/dead-events",
     needs(scope::read | scope::events),
     "DeadEventPage",
     "lists events that consumer groups rejected, paginated",
     list_dead_events,
     {{"after", "pagination cursor: the `last` of the previous page"}},
     Answer::late},
    {"GET",
     "/v1/groups/{group}/serve",
     needs(scope::events),
     "ConsumerStream",
     "joins a consumer group and streams the events to handle",
     serve_group,
     {{"type", "an event type, or a pattern such as log.*", Field::text, Field::required},
      {"agent", "the consuming agent"},
      {"out", "the type of the events that the group emits"},
      {"batch", "number of events per batch", Field::number},
      {"slots", "number of concurrent batches", Field::number},
      {"from", "where a new group starts: start, now or a time such as 10:00"},
      {"limit_ms", "handler timeout, which is a failed attempt (default none)", Field::duration},
      {"max_attempts", "dead-letter an event after this many failures (default 8; 0: never)",
       Field::number},
      {"backoff_ms", "delay after the first failure; it doubles (default 200)", Field::duration},
      {"ordered", "if false, spread events without a subject over all consumers", Field::flag},
      {"grace_ms", "how long a stopped handler may take to report before its events move",
       Field::duration},
      {"prefetch",
       "also send up to 64 events beyond `slots`, to be started in order; the node does so only "
       "while the consumer reports each delivery within 50 ms, and never with `limit_ms`",
       Field::flag}},
     Answer::events},
    {"POST",
     "/v1/groups/{group}/report",
     needs(scope::events),
     "Report `counts` is false if the events were reassigned.",
     "reports the outcome of a delivery",
     report_work,
     {{"id", "the id of the delivery", Field::text, Field::required},
      {"end", "done, retry, reject, failed or released"},
      {"output", "with done: the data of the event to emit", Field::value},
      {"set", "with done: shared keys and values to commit together with the checkpoint",
       Field::value},
      {"reason", "with reject or failed: the reason"},
      {"after_ms", "with retry: the minimum delay before redelivery", Field::duration},
      {"started", "with released: false if no handler saw the events, so `attempt` stays",
       Field::flag},
      {"also", "up to 512 more ids with the same outcome; `counts` is then true if it is for all",
       Field::texts}},
     Answer::late},
    {"POST",
     "/v1/groups/{group}/drain",
     needs(scope::events),
     "GroupChanged",
     "stops new deliveries to a consumer, so that it can disconnect cleanly",
     drain_consumer,
     {{"consumer", "the id from the stream's `member` event", Field::text, Field::required}},
     Answer::late},
    {"POST",
     "/v1/groups/{group}/reset",
     needs(scope::admin),
     "GroupChanged",
     "replays events to the group; its output is published as new events",
     reset_group,
     {{"from", "where to replay from: start, or a time such as 10:00", Field::text,
       Field::required}},
     Answer::late},
    {"POST",
     "/v1/groups/{group}/requeue",
     needs(scope::admin),
     "GroupChanged",
     "redelivers the group's dead letters",
     requeue_events,
     {{"place", "only the event at this offset, as this node lists it"}},
     Answer::late},
    {"POST",
     "/v1/groups/{group}/drop",
     needs(scope::admin),
     "GroupChanged",
     "discards one dead letter of the group",
     drop_dead_event,
     {{"place", "the offset of the event, as this node lists it", Field::text, Field::required}},
     Answer::late},
    {"DELETE",
     "/v1/groups/{group}",
     needs(scope::admin),
     "GroupChanged",
     "deletes a group that has no consumers",
     remove_group,
     {},
     Answer::late},
};

}  // namespace

std::span<const Route> group_routes() {
    return group_route_table;
}

}  // namespace starling::cli
