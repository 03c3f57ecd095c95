#include "server/documents/events.hpp"

#include "cli/client/asking.hpp"
#include "cli/client/remote.hpp"
#include "cli/client/values.hpp"
#include "cli/commands.hpp"
#include "server/common/json.hpp"
#include "server/common/moments.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/lasting.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <thread>

namespace starling::cli {
namespace {

Result<Exit> publish(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    auto data = value_of_word(call, call.words[1]);
    if (!data) return tl::unexpected(data.error());
    const auto within = duration_of(call, "wait");
    if (!within) return tl::unexpected(within.error());
    Value::Map body{{"type", call.words[0]},           {"data", std::move(*data)},
                    {"subject", call.text("subject")}, {"id", call.text("id")},
                    {"agent", call.text("as")},        {"reason", call.text("reason")},
                    {"trace", call.text("trace")},     {"timeout_ms", timeout_value(call)}};
    if (call.has("seen-by")) {
        Value::List groups;
        for (const std::string& group : split(call.text("seen-by"), ',')) {
            groups.emplace_back(group);
        }
        body["seen_by"] = std::move(groups);
    }
    if (call.has("copies")) {
        const auto copies = call.number("copies", 1, 65'535);
        if (!copies) return tl::unexpected(copies.error());
        body["copies"] = static_cast<std::int64_t>(*copies);
    }
    if (call.has("wait")) body["within_ms"] = *within;
    const auto answer = client->post("/v1/events", Value(std::move(body)));
    return print(answer, terminal, [](const Value& published) { return text_at(published, "id"); });
}

// Page after page.  The place of the last event is at hand when the node restarts meanwhile.
Result<Exit> tail(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const std::string type = call.words.empty() ? "*" : call.words[0];
    const std::string wait = call.has("once") ? "" : std::to_string(call.timeout.count());
    std::string after;
    Pauses pauses;
    SeenEvents seen;
    bool is_away = false;
    while (terminal.has_reader()) {
        const auto page =
            client->get("/v1/events/list" + query_of({{"type", type},
                                                      {"from", call.text("from")},
                                                      {"after", after},
                                                      {"wait_ms", after.empty() ? "" : wait}}));
        if (!page && (call.has("once") || !passes(page.error()))) {
            return tl::unexpected(page.error());
        }
        if (!page) {
            if (!std::exchange(is_away, true)) {
                terminal.note("lost the connection to the node at " + node_text(client->path()) +
                              "; reconnecting");
            }
            std::this_thread::sleep_for(pauses.next());
            continue;
        }
        if (std::exchange(is_away, false)) terminal.note("reconnected to the node");
        pauses.reset();
        const bool is_remote = !text_at(*page, "cursor").empty();
        after = text_at(*page, is_remote ? "cursor" : "last");
        for (const Value& event : list_at(*page, "items")) {
            if (is_remote && !seen.is_new(event, node_moves(client->path()))) continue;
            terminal.item(map_of(event), [&] { return event_text(event); });
        }
        if (call.has("once") && !flag_at(*page, "more")) return Exit::ok;
    }
    return Exit::ok;
}

Result<Exit> list_newest_events(const Invocation& call, Terminal& terminal) {
    constexpr std::uint64_t page_max = 1000;
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto most = call.number("limit", 1, INT64_MAX);
    if (!most) return tl::unexpected(most.error());
    Value::List events;
    for (std::optional<std::string> after = ""; after && events.size() < *most;) {
        const auto wanted = std::min<std::uint64_t>(page_max, *most - events.size());
        const auto page = client->get("/v1/events/list" +
                                      query_of({{"type", call.words.empty() ? "*" : call.words[0]},
                                                {"subject", call.text("subject")},
                                                {"newest", "true"},
                                                {"max", std::to_string(wanted)},
                                                {"after", *after}}));
        if (!page) return tl::unexpected(page.error());
        const auto& items = list_at(*page, "items");
        events.insert(events.end(), items.begin(), items.end());
        auto next = next_cursor(*page);
        if (!next) return tl::unexpected(next.error());
        after = std::move(*next);
    }
    return print(Value(Value::Map{{"items", std::move(events)}}), terminal, [](const Value& list) {
        std::string text;
        for (const Value& event : list_at(list, "items")) text += event_text(event) + '\n';
        return text.empty() ? std::string("no events\n") : text;
    });
}

const std::vector<Command> event_table{
    {.name = "event publish",
     .group = "events",
     .summary = "publish an event",
     .usage = "TYPE DATA",
     .options = options_and(
         {{"subject", "TEXT", "what the event is about"},
          {"id", "ID",
           "idempotency key: repeating the same type and id within an hour has no effect"},
          {"reason", "TEXT", "a human-readable reason"},
          {"copies", "K",
           "wait until K nodes have the event on disk (default 2, if there are two)"},
          {"seen-by", "GROUP[,GROUP]",
           "wait until each of these consumer groups has handled the event"},
          {.name = "wait",
           .value = "TIME",
           .help = "how long to wait for --seen-by (default 1s)",
           .only_flag = true},
          {"as", "AGENT", "the agent name to act as (default this program)"},
          {"trace", "ID", "W3C trace id"}}),
     .examples = {"starling event publish log.raw 'ERROR disk full' --subject host1",
                  "starling event publish order.paid '{\"sum\": 12}' --id o-17"},
     .notes = "Prints the id once two nodes have the event. Exit code 4: no other node is "
              "reachable; the event is stored locally and replicates when they return.",
     .run = publish},
    {.name = "event ls",
     .group = "events",
     .summary = "list the newest events",
     .usage = "[TYPE]",
     .options = {{"subject", "TEXT", "only events with this subject"},
                 {"limit", "N", "show only the newest N events", "20"}},
     .examples = {"starling event ls", "starling event ls 'order.*' --subject o-17 --limit 5"},
     .notes = "TYPE is an event type, or a prefix followed by *. The event that this node received "
              "last comes first.",
     .run = list_newest_events},
    {.name = "event tail",
     .group = "events",
     .summary = "stream events as they are published",
     .usage = "[TYPE]",
     .options = {{"from", "TIME", "where to begin: start, or a time such as 10:00 or 5m ago",
                  "now"},
                 {"once", "", "exit after printing the stored events"}},
     .examples = {"starling event tail 'log.*'",
                  "starling event tail log.raw --from 10:00 -o jsonl",
                  "starling event tail --from start --once"},
     .notes = "TYPE is an event type, or a prefix followed by *. With -o jsonl, each event is one "
              "line in CloudEvents format. Events are retained for 24 hours by default.",
     .run = tail},
};

}  // namespace

std::span<const Command> event_commands() {
    return event_table;
}

}  // namespace starling::cli
