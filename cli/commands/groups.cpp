#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "server/common/json.hpp"
#include "server/common/moments.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace starling::cli {
namespace {

std::string groups_text(const Value& list) {
    std::vector<std::vector<std::string>> rows{
        {"GROUP", "TYPE", "LAG", "OLDEST", "MEMBERS", "REPEATED", "DEAD"}};
    for (const Value& group : list_at(list, "items")) {
        const auto number = [&](std::string_view field) {
            return std::to_string(number_at(group, field));
        };
        rows.push_back({printable(text_at(group, "group")), printable(text_at(group, "type")),
                        number("lag"), age_at(group, "oldest_ms"), number("members"),
                        number("repeated"), number("dead")});
    }
    return rows.size() == 1 ? "no groups\n" : table_text(rows);
}

Result<Exit> group_ls(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto groups = client->get("/v1/groups");
    auto exit = print(groups, terminal, groups_text);
    if (!exit) return exit;
    for (const Value& group : list_at(*groups, "items")) {
        const std::string name = printable(text_at(group, "group"));
        if (const auto dropped = number_at(group, "dropped"); dropped > 0) {
            terminal.note(fmt::format(
                "{} lost {} dead letters to retention or to a limit; starling group reset replays "
                "the events that are still retained",
                name, dropped));
        }
        if (const auto lost = number_at(group, "lost"); lost > 0) {
            terminal.note(
                fmt::format("{} events of {} were deleted before it handled them; starling doctor "
                            "shows the space for events",
                            lost, name));
        }
        if (!flag_at(group, "alarm")) continue;
        terminal.note(fmt::format(
            "alarm: events of {} have waited longer than max_lag; start more consumers", name));
        if (call.has("check")) exit = Exit::failed;
    }
    return exit;
}

Result<Value> group_named(const HttpClient& client, const std::string& group) {
    const auto groups = client.get("/v1/groups");
    if (!groups) return tl::unexpected(groups.error());
    const auto& all = list_at(*groups, "items");
    const auto known = std::ranges::find_if(
        all, [&](const Value& each) { return text_at(each, "group") == group; });
    if (known == all.end()) {
        return failure(ErrorCode::not_found, "group_missing",
                       "there is no group " + printable(group),
                       "list the groups with starling group ls");
    }
    return *known;
}

bool has_backlog_before(const Value& group, const std::string& time) {
    const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
    const auto now_ms = static_cast<std::uint64_t>(since_1970 / std::chrono::milliseconds(1));
    const auto age_ms = static_cast<std::uint64_t>(number_at(group, "oldest_ms"));
    return number_at(group, "lag") > 0 && now_ms - age_ms < parse_moment(time, now_ms).value_or(0);
}

// How many events would be handled again.
Result<std::size_t> events_since(const HttpClient& client, const Value& group,
                                 const std::string& from) {
    const auto events = all_pages(client, [&](const std::string& after) {
        return "/v1/events/list" +
               query_of({{"type", text_at(group, "type")}, {"from", from}, {"after", after}});
    });
    if (!events) return tl::unexpected(events.error());
    return events->size();
}

Result<Exit> group_reset(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    if (!call.has("to")) {
        return failure(ErrorCode::invalid, "missing_argument", "--to is missing",
                       "starling help group reset");
    }
    const std::string& group = call.words[0];
    const auto before = group_named(*client, group);
    if (!before) return tl::unexpected(before.error());
    const bool skips = has_backlog_before(*before, call.text("to"));
    const auto events = events_since(*client, *before, call.text("to"));
    if (!events) return tl::unexpected(events.error());
    if (!call.has("dry-run")) {
        const auto reset = client->post("/v1/groups/" + percent_encoded(group) + "/reset",
                                        Value::Map{{"from", call.text("to")}});
        if (!reset) return tl::unexpected(reset.error());
    }
    terminal.result(
        {{"group", group}, {"events", number_value(*events)}, {"reset", !call.has("dry-run")}},
        [&] {
            return fmt::format("{}: {} events {} replayed", printable(group), *events,
                               call.has("dry-run") ? "would be" : "are");
        });
    if (skips) {
        terminal.note(
            "warning: this reset skips older events that the group has not handled; "
            "reset to an earlier time to include them");
    }
    return Exit::ok;
}

Result<Exit> group_rm(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string& group = call.words[0];
    const auto removed = client->remove("/v1/groups/" + percent_encoded(group), Value::Map{});
    if (!removed) return tl::unexpected(removed.error());
    terminal.result({{"group", group}, {"removed", true}},
                    [&] { return printable(group) + "  removed"; });
    return Exit::ok;
}

const std::vector<Command> group_table{
    {.name = "group ls",
     .group = "events",
     .summary = "list consumer groups and their progress",
     .options = {{"check", "",
                  "exit with code 1 if events have waited longer than the policy's max_lag"}},
     .examples = {"starling group ls", "starling group ls --json | jq '.items[].lag'"},
     .notes = "LAG counts unacknowledged events. REPEATED counts events that may have been handled "
              "twice. DEAD counts rejected events, which starling dead ls lists.",
     .run = group_ls},
    {.name = "group reset",
     .group = "events",
     .summary = "replay events to a consumer group",
     .usage = "GROUP",
     .options = {{"to", "TIME", "where to replay from: start, or a time such as 10:00"},
                 {"dry-run", "", "only print how many events would be replayed"}},
     .examples = {"starling group reset summarize --to 10:00 --dry-run"},
     .notes =
         "Output from the replay is published as new events, in addition to the earlier output. "
         "Dead letters published since TIME are replayed too, and older ones remain.",
     .run = group_reset},
    {.name = "group rm",
     .group = "events",
     .summary = "delete a consumer group that has no consumers",
     .usage = "GROUP",
     .examples = {"starling group rm summarize"},
     .notes = "Its checkpoint and dead letters are deleted, and events are no longer retained for "
              "it. A consumer that joins later creates a new group.",
     .run = group_rm},
};

}  // namespace

std::span<const Command> group_commands() {
    return group_table;
}

}  // namespace starling::cli
