// starling overview and starling feed: the state of a whole mesh, and what changes in it.
#include "cli/commands.hpp"

#include "cli/client/asking.hpp"
#include "cli/client/follow.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>

#include <array>
#include <utility>

namespace starling::cli {
namespace {

std::string overview_figure(const Value& figure, std::string_view unit) {
    if (figure.is_null()) return "-";
    const auto* real = figure.as<double>();
    const auto* whole = figure.as<std::int64_t>();
    double number = real == nullptr ? 0.0 : *real;
    if (whole != nullptr) number = static_cast<double>(*whole);
    if (unit == "percent") return fmt::format("{:.1f}%", number);
    if (unit != "ms") return fmt::format("{:g}", number);
    if (number < 1000) return fmt::format("{:.{}f}ms", number, number < 10 ? 1 : 0);
    return duration_text(std::chrono::milliseconds(static_cast<std::int64_t>(number)));
}

std::string comma_separated_names(const Value& document, std::string_view key) {
    std::string text;
    for (const Value& each : list_at(document, key)) {
        const auto* name = each.as<std::string>();
        if (name != nullptr) text += (text.empty() ? "" : ", ") + printable(*name);
    }
    return text;
}

std::string overview_gauges_text(const Value& overview) {
    constexpr std::array<std::pair<const char*, const char*>, 5> titles{
        {{"decision_latency", "decision latency, p95"},
         {"staleness", "staleness, p95"},
         {"conflict_rate", "conflict rate"},
         {"rollbacks", "rollbacks"},
         {"event_lag", "event lag, worst group"}}};
    std::vector<std::vector<std::string>> rows{{"GAUGE", "VALUE", "TARGET", "STATE"}};
    for (const auto& [key, title] : titles) {
        const Value& gauge = at(at(overview, "gauges"), key);
        const std::string unit = text_at(gauge, "unit");
        const std::string state = text_at(gauge, "state");
        rows.push_back({title, overview_figure(at(gauge, "value"), unit),
                        overview_figure(at(gauge, "target"), unit),
                        state == "no_data" ? "no data" : printable(state)});
    }
    return table_text(rows);
}

std::string overview_agents_text(const Value& overview) {
    std::vector<std::vector<std::string>> rows{
        {"AGENT", "HEALTH", "BUSY", "DECISION P95", "ACTIONS/MIN", "FAILED", "NODES"}};
    for (const Value& agent : list_at(overview, "agents")) {
        const std::string name = printable(text_at(agent, "agent"));
        const std::string nodes = comma_separated_names(agent, "nodes");
        const std::string busy =
            fmt::format("{}/{}", number_at(agent, "busy"), number_at(agent, "slots"));
        rows.push_back({name.empty() ? "-" : name, printable(text_at(agent, "health")),
                        at(agent, "slots").is_null() ? "-" : busy,
                        overview_figure(at(agent, "decision_p95_ms"), "ms"),
                        overview_figure(at(agent, "actions_per_minute"), "count"),
                        std::to_string(number_at(agent, "failed")), nodes.empty() ? "-" : nodes});
    }
    return rows.size() == 1 ? "" : "\n" + table_text(rows);
}

std::string overview_skills_text(const Value& overview) {
    std::vector<std::vector<std::string>> rows{{"SKILL", "DONE", "FAILED", "RUN P50", "RUN P95",
                                                "RUN MAX", "TASKS", "TASK P50", "TASK P95",
                                                "TASK MAX"}};
    for (const Value& skill : list_at(overview, "skills")) {
        rows.push_back({printable(text_at(skill, "skill")),
                        std::to_string(number_at(skill, "done")),
                        std::to_string(number_at(skill, "failed")),
                        overview_figure(at(skill, "duration_p50_ms"), "ms"),
                        overview_figure(at(skill, "duration_p95_ms"), "ms"),
                        overview_figure(at(skill, "duration_max_ms"), "ms"),
                        std::to_string(number_at(skill, "tasks")),
                        overview_figure(at(skill, "task_p50_ms"), "ms"),
                        overview_figure(at(skill, "task_p95_ms"), "ms"),
                        overview_figure(at(skill, "task_max_ms"), "ms")});
    }
    return rows.size() == 1 ? "" : "\n" + table_text(rows);
}

std::string overview_attention_text(const Value& overview) {
    const Value::List& items = list_at(overview, "attention");
    if (items.empty()) return "nothing needs attention\n";
    std::string text;
    for (const Value& item : items) {
        text +=
            fmt::format("{:<9}{}\n{:<9}{}\n{:<9}-> {}\n", printable(text_at(item, "severity")),
                        printable(text_at(item, "title")), "", printable(text_at(item, "detail")),
                        "", printable(text_at(item, "command")));
    }
    const std::int64_t others = number_at(overview, "attention_total") - std::ssize(items);
    return others > 0 ? fmt::format("{}and {} more\n", text, others) : text;
}

std::string overview_text(const Value& overview) {
    const Value& counts = at(overview, "counts");
    std::string text =
        fmt::format("{} of {} nodes alive, {} tasks running, {} waiting; figures of the last {}\n",
                    number_at(counts, "nodes_alive"), number_at(counts, "nodes"),
                    number_at(counts, "tasks_running"), number_at(counts, "tasks_waiting"),
                    age_at(overview, "window_ms"));
    if (!at(overview, "since_at").is_null()) {
        text += fmt::format("a node started at {}, and has no earlier figures\n",
                            printable(text_at(overview, "since_at")));
    }
    if (flag_at(overview, "partial")) {
        const std::string missing = comma_separated_names(overview, "missing");
        text += missing.empty() ? "partial: the lag of the groups is still being measured\n"
                                : "partial: no figures from " + missing + "\n";
    }
    return text + "\n" + overview_gauges_text(overview) + overview_agents_text(overview) +
           overview_skills_text(overview) + "\n" + overview_attention_text(overview);
}

Result<Exit> run_overview(const Invocation& call, Terminal& terminal) {
    if (const auto window = duration_of(call, "window"); !window) {
        return tl::unexpected(window.error());
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto overview = client->get("/v1/overview" + query_of({{"window", call.text("window")}}));
    auto printed = print(overview, terminal, overview_text);
    if (!overview || !call.has("check")) return printed;
    const Value::List& items = list_at(*overview, "attention");
    return !items.empty() && text_at(items.front(), "severity") == "problem" ? Exit::failed
                                                                             : Exit::ok;
}

std::string feed_line(const Value& item) {
    std::string names = comma_separated_names(item, "names");
    if (!names.empty()) names = "  " + names + (flag_at(item, "more") ? ", ..." : "");
    return fmt::format("{}  {:<9} {:>6}{}", printable(text_at(item, "at")),
                       printable(text_at(item, "topic")), number_at(item, "count"), names);
}

Result<Exit> run_feed(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    std::string topics;
    for (const std::string& word : call.words) topics += (topics.empty() ? "" : ",") + word;
    const auto show = [&](const Value& item) {
        if (text_at(item, "topic") == "beat" && !call.has("beats")) return;
        terminal.item(map_of(item), [&] { return feed_line(item); });
    };
    return follow_items(call, *client, "/v1/feed" + query_of({{"topics", topics}}), {show},
                        terminal);
}

const std::vector<Command> overview_table{
    {.name = "overview",
     .group = "look",
     .summary = "show the gauges, agents and skills of the mesh, and what needs attention",
     .options = {{"window", "TIME", "the time that the figures cover, from 1m to 24h", "30m"},
                 {"check", "", "exit with 1 if an item that needs attention is a problem"}},
     .examples = {"starling overview", "starling overview --window 24h --check",
                  "starling overview --json | jq .gauges.decision_latency.history"},
     .notes =
         "The node asks up to 64 other members for their figures, and names "
         "those that did not respond within 1 s. It waits up to 1 s more if it has to read the lag "
         "of a group from the event log. A dash means that there were no samples. Figures are "
         "kept in memory, so a node loses its own when it restarts. DONE, FAILED and RUN describe "
         "the runs of handlers. TASKS counts the tasks that were done, and TASK is their time from "
         "offer to result.",
     .run = run_overview},
    {.name = "feed",
     .group = "look",
     .summary = "keep printing which kinds of things change in the mesh",
     .usage = "[TOPIC...]",
     .words_max = 1024,
     .options = {{"beats", "", "also print the beat that the node sends first and every 5 s"},
                 once_option},
     .examples = {"starling feed", "starling feed tasks questions", "starling feed records --json"},
     .notes = "The topics are tasks, records, events, groups, questions, limits, agents, nodes, "
              "conflicts, votes and policy; the default is all. Each line stands for the changes "
              "of one topic within 500 ms, and names up to 10 things. To see every change with "
              "its value, use starling watch.",
     .run = run_feed},
};

}  // namespace

std::span<const Command> overview_commands() {
    return overview_table;
}

}  // namespace starling::cli
