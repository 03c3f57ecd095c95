// Schedules: set, ls, show, pause, resume, run, rm, next.
#include "cli/commands.hpp"

#include "base/limits.hpp"
#include "cli/client/asking.hpp"
#include "cli/client/bid_options.hpp"
#include "cli/client/values.hpp"
#include "server/common/json.hpp"
#include "server/common/moments.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"
#include <starling/schedule.hpp>

#include <fmt/format.h>

#include <chrono>
#include <utility>

namespace starling::cli {
namespace {

constexpr Option schedule_zone_option{"tz", "ZONE",
                                      "the time zone, such as Europe/Berlin (default UTC)"};

std::string schedule_target(const Invocation& call, std::string_view action = {}) {
    return "/v1/schedules/" + percent_encoded(call.words[0]) + std::string(action);
}

// "2027-03-28T01:00:00Z" of a time in a document, or "-" for null.
std::string due_time_text(const Value& time) {
    const auto* text = time.as<std::string>();
    return text == nullptr ? "-" : text->substr(0, text->find('.')) + 'Z';
}

// "30 2 * * * Europe/Berlin", or "every 90s" in the form that --every takes.
std::string schedule_times_text(const Value& schedule) {
    if (!at(schedule, "cron").is_null())
        return printable(text_at(schedule, "cron") + ' ' + text_at(schedule, "tz"));
    const std::int64_t seconds = number_at(schedule, "every_ms") / 1000;
    for (const auto& [size, unit] : {std::pair{86'400, 'd'}, {3600, 'h'}, {60, 'm'}}) {
        if (seconds % size == 0) return fmt::format("every {}{}", seconds / size, unit);
    }
    return fmt::format("every {}s", seconds);
}

std::string schedule_next_text(const Value& schedule) {
    return flag_at(schedule, "paused") ? "paused" : due_time_text(at(schedule, "next_at"));
}

std::string schedule_line(const Value& schedule) {
    return fmt::format("{}  {}  {}  {}{}", printable(text_at(schedule, "name")),
                       printable(text_at(schedule, "skill")), schedule_times_text(schedule),
                       flag_at(schedule, "paused") ? "" : "next ", schedule_next_text(schedule));
}

std::string schedule_page_text(const Value& schedule) {
    std::string text = schedule_line(schedule) + '\n';
    const auto catch_up = number_at(schedule, "catch_up_ms");
    text += fmt::format("  overlap {}, catch up {}\n", text_at(schedule, "overlap"),
                        catch_up == 0 ? "0s" : age_at(schedule, "catch_up_ms"));
    text += fmt::format("  {} runs, {} skipped, {} missed\n", number_at(schedule, "runs"),
                        number_at(schedule, "skipped"), number_at(schedule, "missed"));
    for (const auto& [label, field] :
         {std::pair{"set by", "agent"}, {"last task", "last_task"}, {"error", "error"}}) {
        const std::string value = text_at(schedule, field);
        if (!value.empty()) text += fmt::format("  {} {}\n", label, printable(value));
    }
    const Value& payload = at(schedule, "payload");
    if (payload.is_null()) return text;
    return text + "  payload " + shortened(printable(json_text(payload)), 60) + '\n';
}

std::string schedules_text(const Value& list) {
    std::vector<std::vector<std::string>> rows{
        {"SCHEDULE", "SKILL", "WHEN", "NEXT", "LAST", "RUNS", "SKIPPED", "MISSED"}};
    for (const Value& each : list_at(list, "items")) {
        rows.push_back({printable(text_at(each, "name")), printable(text_at(each, "skill")),
                        schedule_times_text(each), schedule_next_text(each),
                        due_time_text(at(each, "last_at")), json_text(at(each, "runs")),
                        json_text(at(each, "skipped")), json_text(at(each, "missed"))});
    }
    return rows.size() == 1 ? std::string("no schedules\n") : table_text(rows);
}

Result<Value::Map> schedule_fields(const Invocation& call) {
    Value::Map body{{"skill", call.words[1]},          {"cron", call.text("cron")},
                    {"tz", call.text("tz")},           {"overlap", call.text("overlap")},
                    {"require", call.text("require")}, {"agent", call.text("as")}};
    const std::string payload = call.words.size() > 2 ? call.words[2] : "null";
    const std::pair<const char*, Result<Value>> parsed[]{
        {"payload", value_of_word(call, payload, payload_options)},
        {"prefer", preference_of(call)},
        {"every_ms", duration_of(call, "every")},
        {"catch_up_ms", duration_of(call, "catch-up")},
        {"deadline_ms", duration_of(call, "within")},
        {"run_limit_ms", duration_of(call, "run-limit")}};
    for (const auto& [field, value] : parsed) {
        if (!value) return tl::unexpected(value.error());
        body[field] = *value;
    }
    for (const char* option : {"priority", "attempts"}) {
        if (!call.has(option)) continue;
        const auto number = std::string_view(option) == "priority"
                                ? call.number(option, 0, 9)
                                : call.number(option, 1, limits::task_failures);
        if (!number) return tl::unexpected(number.error());
        body[option] = number_value(*number);
    }
    return body;
}

Result<Exit> schedule_set(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto body = schedule_fields(call);
    if (!body) return tl::unexpected(body.error());
    return print(client->post(schedule_target(call), *body), terminal, schedule_line);
}

Result<Exit> schedule_list(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string prefix = call.words.empty() ? "" : call.words[0];
    const auto items = all_pages(*client, [&](const std::string& after) {
        return "/v1/schedules" + query_of({{"prefix", prefix}, {"after", after}});
    });
    if (!items) return tl::unexpected(items.error());
    return print(Value(Value::Map{{"items", *items}}), terminal, schedules_text);
}

Result<Exit> schedule_show(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->get(schedule_target(call)), terminal, schedule_page_text);
}

Result<Exit> schedule_pause_or_resume(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto* action = call.command->name == "schedule pause" ? "/pause" : "/resume";
    return print(client->post(schedule_target(call, action), Value::Map{}), terminal,
                 schedule_line);
}

Result<Exit> schedule_run(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->post(schedule_target(call, "/run"), Value::Map{}), terminal,
                 [](const Value& task) { return text_at(task, "id") + "  acknowledged"; });
}

Result<Exit> schedule_remove(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->remove(schedule_target(call), Value::Map{}), terminal,
                 [](const Value& gone) { return printable(text_at(gone, "name")) + "  removed"; });
}

Result<Exit> schedule_next(const Invocation& call, Terminal& terminal) {
    const auto count = call.number("count", 1, 10'000);
    if (!count) return tl::unexpected(count.error());
    const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
    const auto now = static_cast<std::uint64_t>(since_1970 / std::chrono::milliseconds(1));
    const auto from = call.has("from") ? parse_moment(call.text("from"), now) : now;
    if (!from) {
        return failure(ErrorCode::invalid, "bad_option",
                       fmt::format("--from: must be a time such as {}", moment_forms),
                       "starling help schedule next");
    }
    const auto zone = find_time_zone(call.text("tz"));
    if (!zone) return tl::unexpected(zone.error());
    const auto times = due_times({.cron = call.words[0], .zone = *zone}, *from,
                                 static_cast<std::uint32_t>(*count));
    if (!times) return tl::unexpected(times.error());
    Value::List items;
    std::string text;
    for (const std::uint64_t time : *times) {
        items.emplace_back(Value::Map{{"due_at", time_value(time)}});
        text += due_time_text(time_value(time)) + '\n';
    }
    terminal.result({{"items", std::move(items)}}, [&] { return text; });
    return Exit::ok;
}

const std::vector<Command> schedule_table{
    {.name = "schedule set",
     .group = "work",
     .summary = "offer a task at the times of a cron expression or an interval",
     .usage = "NAME SKILL [PAYLOAD]",
     .options = options_and(
         {{"cron", "EXPRESSION", "minute, hour, day of the month, month and day of the week"},
          schedule_zone_option,
          {"every", "TIME", "instead of --cron: an interval of whole seconds"},
          {"overlap", "skip|allow", "what to do while the previous task is unfinished", "skip"},
          {"catch-up", "TIME", "after an outage, run the latest due time up to this age", "1h"},
          {"require", "CONDITION", "only workers whose labels and bid satisfy CONDITION"},
          {"prefer", "RULE", "cheapest, fastest, confident, reliable, or weights: cost=1"},
          {.name = "within",
           .value = "TIME",
           .help = "dead-letter a task that is unfinished after TIME",
           .only_flag = true},
          {"run-limit", "TIME", "timeout for each attempt"},
          {"attempts", "N", "dead-letter a task after N failures, 1 to 32 (default 5)"},
          {"priority", "0..9", "task priority; 9 is the highest (default 0)"},
          {"as", "AGENT", "the agent in whose name the tasks are offered"}},
         payload_options),
     .examples = {"starling schedule set nightly report --cron '30 2 * * *' --tz Europe/Berlin",
                  "starling schedule set poll sync '{\"shop\":7}' --every 5m --within 4m"},
     .notes = "PAYLOAD is parsed like the VALUE of starling set. Setting the same schedule again "
              "changes nothing. Another definition replaces the whole previous one, and keeps the "
              "counts and a pause. An interval is due at its multiples since 1970, so 1d is due "
              "at midnight UTC.",
     .run = schedule_set},
    {.name = "schedule ls",
     .group = "work",
     .summary = "list schedules with their next and last times",
     .usage = "[PREFIX]",
     .examples = {"starling schedule ls"},
     .notes = "SKIPPED counts the due times at which the previous task was unfinished. MISSED "
              "counts those in an outage, and those whose task was refused.",
     .run = schedule_list},
    {.name = "schedule show",
     .group = "work",
     .summary = "show a schedule and the key of its last task",
     .usage = "NAME",
     .examples = {"starling schedule show nightly"},
     .run = schedule_show},
    {.name = "schedule pause",
     .group = "work",
     .summary = "stop a schedule from offering tasks",
     .usage = "NAME",
     .examples = {"starling schedule pause nightly"},
     .run = schedule_pause_or_resume},
    {.name = "schedule resume",
     .group = "work",
     .summary = "continue a paused schedule with its next due time",
     .usage = "NAME",
     .examples = {"starling schedule resume nightly"},
     .run = schedule_pause_or_resume},
    {.name = "schedule run",
     .group = "work",
     .summary = "offer one more task of a schedule now",
     .usage = "NAME",
     .examples = {"starling schedule run nightly"},
     .notes = "This also works during a pause. Exit code 5: the schedule skips overlaps, and its "
              "previous task is unfinished.",
     .run = schedule_run},
    {.name = "schedule rm",
     .group = "work",
     .summary = "remove a schedule; its tasks go on",
     .usage = "NAME",
     .examples = {"starling schedule rm nightly"},
     .run = schedule_remove},
    {.name = "schedule next",
     .group = "work",
     .summary = "print the next times of a cron expression, in UTC",
     .usage = "EXPRESSION",
     .options = {schedule_zone_option,
                 {"from", "TIME", "start after this time, such as 2027-03-27T12:00:00Z"},
                 {"count", "N", "how many times to print, up to 10000", "5"}},
     .examples = {"starling schedule next '30 2 * * *' --tz Europe/Berlin --count 3"},
     .notes = "This needs no node. A local time that daylight saving skips is due when the gap "
              "ends, and one that occurs twice is due again only if the minute or the hour starts "
              "with a wildcard. The zone's present rule applies to all dates.",
     .run = schedule_next},
};

}  // namespace

std::span<const Command> schedule_commands() {
    return schedule_table;
}

}  // namespace starling::cli
