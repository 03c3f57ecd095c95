// Tools of a model: schedules.
#include "server/tools/tools.hpp"

#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include <starling/schedule.hpp>

#include <utility>

namespace starling::cli {
namespace {

Value::Map shown_model_schedule(const ScheduleInfo& schedule) {
    const ScheduleSpec& spec = schedule.spec;
    Value::Map shown{{"name", spec.name},
                     {"skill", spec.skill},
                     {"paused", schedule.paused},
                     {"runs", number_value(schedule.runs)}};
    put_text(shown, "cron", spec.cron);
    put_text(shown, "tz", spec.zone.name);
    if (spec.cron.empty()) shown["every"] = duration_text(spec.every);
    if (schedule.next_ms != 0) shown["next_at"] = time_text(schedule.next_ms);
    put_text(shown, "last_task", schedule.last_task);
    put_text(shown, "last_error", schedule.error);
    return shown;
}

void list_model_schedules(ToolCall& call) {
    const std::string prefix = call.arguments.text("prefix");
    const std::string after = call.arguments.text("after");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::list_schedules(prefix, after)),
                     [](const SchedulePage& page) {
                         return shown_page(page, shown_each(page.schedules, shown_model_schedule));
                     });
}

void set_model_schedule(ToolCall& call) {
    Fields& in = call.arguments;
    ScheduleSpec spec{.name = in.required("name"),
                      .skill = in.required("skill"),
                      .payload = in.value("data"),
                      .cron = in.text("cron"),
                      .every = call.seconds("every_seconds"),
                      .agent = call.agent};
    const std::string zone_name = in.text("tz");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    auto zone = find_time_zone(zone_name);
    if (!zone) return call.answer.refuse(zone.error());
    spec.zone = std::move(*zone);
    call.answer.give(call.node.ask(calls::set_schedule(spec)), shown_model_schedule);
}

void pause_model_schedule(ToolCall& call) {
    const std::string name = call.arguments.required("name");
    const bool paused = call.arguments.flag("paused");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(
        call.node.ask(paused ? calls::pause_schedule(name) : calls::resume_schedule(name)),
        shown_model_schedule);
}

void remove_model_schedule(ToolCall& call) {
    const std::string name = call.arguments.required("name");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::remove_schedule(name)), [](const Unit&) {
        return Value::Map{{"removed", true}};
    });
}

const std::string model_schedule_members =
    "name skill paused:bool runs:int cron? tz? every? next_at? last_task? last_error?";
const ToolField schedule_name_argument{"name", "the schedule", Field::text, Field::required};

const std::vector<Tool> schedule_tool_table{
    {"schedule_list",
     "Lists the schedules that offer tasks regularly, with their next due times.",
     Tool::reads,
     list_model_schedules,
     "items:[(" + model_schedule_members + ")] more_after?",
     {{"prefix", "only names that begin with this"}, cursor_argument()}},
    {"schedule_set",
     "Creates or replaces a schedule, which offers a task at each due time until it is removed.",
     Tool::changes,
     set_model_schedule,
     model_schedule_members,
     {schedule_name_argument,
      {"skill", "the skill of its tasks", Field::text, Field::required},
      {"data", "any JSON: the input of each task", Field::value},
      {"cron", "five fields, such as 30 2 * * *"},
      {"tz", "the time zone of cron, such as Europe/Berlin; default UTC"},
      ranged("every_seconds", "instead of cron: a fixed interval", {1, 366ULL * 86'400})}},
    {"schedule_pause",
     "Pauses or resumes a schedule. It offers no task while it is paused.",
     Tool::changes,
     pause_model_schedule,
     model_schedule_members,
     {schedule_name_argument,
      {.name = "paused", .help = "false resumes it", .kind = Field::flag, .preset = true}}},
    {"schedule_remove",
     "Removes a schedule. The tasks that it has offered continue.",
     Tool::changes,
     remove_model_schedule,
     "removed:bool",
     {schedule_name_argument}},
};

}  // namespace

std::span<const Tool> schedule_tools() {
    return schedule_tool_table;
}

}  // namespace starling::cli
