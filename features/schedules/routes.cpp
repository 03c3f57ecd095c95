// Schedules (starling/schedule.hpp).
#include "features/schedules/calls.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/read_into.hpp"
#include "server/routes/tasks/bids.hpp"

#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view schedules_path = "/v1/schedules/";

// The definition and the state in one object, under the names of the request's fields.
Value::Map schedule_document(const ScheduleInfo& schedule) {
    const ScheduleSpec& spec = schedule.spec;
    Value::Map document = document_of(schedule);
    document.erase("spec");
    document.merge(document_of(spec));
    document.erase("zone");
    const bool has_cron = !spec.cron.empty();
    const std::string& zone = spec.zone.name.empty() ? spec.zone.rule : spec.zone.name;
    document["cron"] = text_or_null(spec.cron);
    document["tz"] = has_cron ? text_value(zone.empty() ? "UTC" : zone) : Value();
    if (has_cron) document["every_ms"] = Value();
    document["last_task"] = text_or_null(schedule.last_task);
    document["error"] = text_or_null(schedule.error);
    return document;
}

void get_schedules(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string prefix = in.text("prefix");
    const std::string after = in.text("after");
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto show = [](const SchedulePage& page) {
        Value::List items;
        for (const ScheduleInfo& each : page.schedules) items.emplace_back(schedule_document(each));
        return Value::Map{
            {"items", std::move(items)}, {"more", page.more}, {"last", text_or_null(page.last)}};
    };
    answer_with(node.ask(calls::list_schedules(prefix, after)), exchange, show);
}

void get_schedule(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.ask(calls::find_schedule(path_rest(request, schedules_path))), exchange,
                schedule_document);
}

void post_schedule(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    ScheduleSpec spec{.name = path_rest(request, schedules_path), .skill = {}};
    read_into(in, spec,
              {{.field = "name", .is_elsewhere = true},
               {.field = "zone", .is_elsewhere = true},
               {.field = "skill", .is_required = true},
               {.field = "priority", .max = 9},
               {.field = "attempts", .max = limits::task_failures}});
    const std::string zone_name = in.text("tz");
    if (const auto error = in.error()) return exchange.fail(*error);
    auto zone = find_time_zone(zone_name);
    if (!zone) return exchange.fail(zone.error());
    spec.zone = std::move(*zone);
    answer_with(node.ask(calls::set_schedule(spec)), exchange, schedule_document);
}

void delete_schedule(Node& node, const HttpRequest& request, const Exchange& exchange) {
    const std::string name = path_rest(request, schedules_path);
    answer_with(node.ask(calls::remove_schedule(name)), exchange, [name](const Unit&) {
        return Value::Map{{"name", name}};
    });
}

void post_schedule_pause(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.ask(calls::pause_schedule(path_rest(request, schedules_path, "/pause"))),
                exchange, schedule_document);
}

void post_schedule_resume(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.ask(calls::resume_schedule(path_rest(request, schedules_path, "/resume"))),
                exchange, schedule_document);
}

void post_schedule_run(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.ask(calls::run_schedule(path_rest(request, schedules_path, "/run"))), exchange,
                shown_document);
}

const std::vector<Route> schedule_route_table{
    {"GET",
     "/v1/schedules",
     needs(scope::read),
     "SchedulePage",
     "lists the schedules, from this node's replica",
     get_schedules,
     {{"prefix", "only schedules whose names start with this"},
      {"after", "the cursor of the previous page"}}},
    {"GET",
     "/v1/schedules/{schedule}",
     needs(scope::read | scope::work),
     "Schedule",
     "returns a schedule",
     get_schedule,
     {},
     Answer::late},
    {"POST",
     "/v1/schedules/{schedule}",
     needs(scope::write),
     "Schedule",
     "creates a schedule, or replaces its definition",
     post_schedule,
     {{"skill", "the skill that a worker needs", Field::text, Field::required},
      {"payload", "any JSON, up to 32 KiB", Field::value},
      {"cron", "a cron expression of five fields, such as 30 2 * * *"},
      {"tz", "the time zone of cron, such as Europe/Berlin; default UTC"},
      {"every_ms", "instead of cron: an interval of whole seconds", Field::duration},
      {"overlap", "skip (the default) or allow a task while the previous one is unfinished"},
      {"catch_up_ms", "after an outage, run the latest due time if it is younger; default 1 h",
       Field::duration},
      {"deadline_ms", "dead-letter a task that is unfinished after this time", Field::duration},
      {"run_limit_ms", "timeout for each attempt", Field::duration},
      {"priority", "0 to 9; 9 is the highest", Field::number},
      {"attempts", "dead-letter a task after this many failures", Field::number},
      require_field,
      prefer_field,
      {"agent", "the agent in whose name the tasks are offered"}},
     Answer::late},
    {"DELETE",
     "/v1/schedules/{schedule}",
     needs(scope::write),
     "RemovedSchedule",
     "removes a schedule; its tasks go on",
     delete_schedule,
     {},
     Answer::late},
    {"POST",
     "/v1/schedules/{schedule}/pause",
     needs(scope::write),
     "Schedule",
     "stops a schedule from offering tasks",
     post_schedule_pause,
     {},
     Answer::late},
    {"POST",
     "/v1/schedules/{schedule}/resume",
     needs(scope::write),
     "Schedule",
     "continues a paused schedule with its next due time",
     post_schedule_resume,
     {},
     Answer::late},
    {"POST",
     "/v1/schedules/{schedule}/run",
     needs(scope::write),
     "Task",
     "offers one more task of a schedule now",
     post_schedule_run,
     {},
     Answer::late},
};

}  // namespace

std::span<const Route> schedule_routes() {
    return schedule_route_table;
}

}  // namespace starling::cli
