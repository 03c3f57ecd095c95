#include "features/causes/commands/texts.hpp"

#include "base/characters.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

using CauseRows = std::vector<std::vector<std::string>>;

std::string shown_agent(const std::string& agent) {
    return agent.empty() ? "-" : printable(agent);
}

std::string named_node(const Value& item, std::string_view name_field = "node_name") {
    const std::string name = text_at(item, name_field);
    return name.empty() ? brief_at(item, "node") : printable(name);
}

std::vector<std::string> strings_at(const Value& map, std::string_view key) {
    std::vector<std::string> all;
    for (const Value& each : list_at(map, key)) {
        if (const auto* text = each.as<std::string>()) all.push_back(*text);
    }
    return all;
}

std::string counted_noun(std::int64_t count, std::string_view noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

// Negative if the clocks of two nodes differ.
std::string span_of_time(double ms) {
    const double size = std::abs(ms);
    const std::string sign = ms < 0 ? "-" : "";
    if (size < 9.95) return sign + fmt::format("{:.1f}ms", size);
    return sign + duration_text(std::chrono::milliseconds(std::llround(size)));
}

std::string span_at(const Value& map, std::string_view key) {
    const auto* real = at(map, key).as<double>();
    return span_of_time(real == nullptr ? static_cast<double>(number_at(map, key)) : *real);
}

std::string unanswered_text(const Value& document) {
    std::string names;
    for (const Value& node : list_at(document, "unanswered")) {
        names += (names.empty() ? "" : ", ") + named_node(node, "name");
    }
    if (names.empty()) return {};
    return fmt::format("No response from {}, whose steps may be missing.\n", names);
}

// ---- why

// Continues each last cell that is wider than `room` in further rows, at a blank if it has one.
CauseRows wrapped_steps(const CauseRows& rows, std::size_t room) {
    CauseRows wrapped;
    for (const auto& whole : rows) {
        std::vector<std::string> row = whole;
        std::string rest = whole.back();
        for (std::size_t fits = first_characters(rest, room).size(); fits < rest.size();
             fits = first_characters(rest, room).size()) {
            const std::size_t blank = rest.rfind(' ', fits);
            const bool has_blank = blank != std::string::npos && blank > 2;
            row.back() = rest.substr(0, has_blank ? blank : fits);
            rest = "  " + rest.substr(has_blank ? blank + 1 : fits);
            wrapped.push_back(std::exchange(row, std::vector<std::string>(whole.size())));
        }
        row.back() = rest;
        wrapped.push_back(std::move(row));
    }
    return wrapped;
}

std::string steps_table(const CauseRows& rows, std::size_t columns) {
    constexpr std::size_t room_min = 24;
    std::string text = table_text(rows);
    const std::size_t lead = text.find(rows.front().back());  // the head is ASCII
    if (columns < lead + room_min) return text;
    return table_text(wrapped_steps(rows, columns - lead));
}

std::string step_sentence(const Value& step) {
    constexpr std::size_t detail_bytes = 60;
    std::string text = printable(text_at(step, "what"));
    const std::string detail = text_at(step, "detail");
    const std::string reason = text_at(step, "reason");
    if (text_at(step, "kind") == "trace" && !reason.empty()) return printable(reason);
    if (!detail.empty()) text += " (" + printable(shortened(detail, detail_bytes)) + ")";
    return reason.empty() ? text : text + ": " + printable(reason);
}

void add_stale_rows(CauseRows& rows, const Value& step) {
    const Value::List& lacked = list_at(step, "lacked");
    if (lacked.empty() && flag_at(step, "behind")) {
        rows.push_back({"!", "", "", "", "stale: its node lacked writes that its cause had seen"});
    }
    for (const Value& write : lacked) {
        const std::string key = text_at(write, "key");
        const std::string agent = text_at(write, "agent");
        rows.push_back(
            {"!", "", "", "",
             fmt::format("stale: its node lacked a write{}{} at {}",
                         key.empty() ? "" : " of " + printable(key),
                         agent.empty() ? "" : " by " + printable(agent), named_node(write))});
    }
}

std::string story_limits(const Value& explanation) {
    std::string text;
    const auto missing = static_cast<std::int64_t>(list_at(explanation, "missing").size());
    const std::string since = text_at(explanation, "since_at");
    if (missing > 0) {
        text += fmt::format(
            "The chain ends at {} that expired, came from another system, or got lost in a "
            "crash.\n",
            counted_noun(missing, "cause"));
    }
    if (!since.empty() && (missing > 0 || list_at(explanation, "items").empty())) {
        text += fmt::format("Steps are stored since {}.\n", printable(since));
    }
    if (flag_at(explanation, "truncated")) text += "There are more steps; raise --max.\n";
    return text + unanswered_text(explanation);
}

// ---- map

std::string edge_label(const Value& edge) {
    const std::string name = text_at(edge, "name");
    return printable(text_at(edge, "kind") + (name.empty() ? "" : " " + name));
}

// The syntax of a drawing tool. Agents get generated ids, so their names appear only in labels.
struct GraphSyntax {
    std::string_view head;
    std::string_view agent;   // {0} id, {1} label
    std::string_view effect;  // {0} from, {1} to, {2} label
    std::string_view shared;
    std::string_view foot;
    std::string (*escaped)(const std::string& label);
};

std::string escaped_for_dot(const std::string& label) {
    std::string text;
    for (const char letter : label) {
        if (letter == '"' || letter == '\\') text += '\\';
        text += letter == '&' ? std::string("&amp;") : std::string(1, letter);
    }
    return text;
}

std::string escaped_for_mermaid(const std::string& label) {
    constexpr std::string_view special = "\"#&<>`|\\%$";
    std::string text;
    for (const char letter : label) {
        const bool is_plain = special.find(letter) == special.npos;
        text += is_plain ? std::string(1, letter) : fmt::format("#{};", static_cast<int>(letter));
    }
    return text;
}

std::string graph_text(const Value& map, const GraphSyntax& syntax) {
    std::map<std::string, std::size_t> ids;
    std::string agents;
    const auto id_of = [&](const std::string& agent) {
        const auto [entry, is_new] = ids.emplace(agent, ids.size());
        if (is_new) {
            agents += fmt::format(fmt::runtime(syntax.agent), entry->second,
                                  syntax.escaped(shown_agent(agent)));
        }
        return entry->second;
    };
    for (const Value& each : list_at(map, "agents")) id_of(text_at(each, "agent"));
    std::string edges;
    for (const Value& edge : list_at(map, "items")) {
        const std::size_t from = id_of(text_at(edge, "from"));
        const std::string label =
            fmt::format("{}: {}, {}", edge_label(edge),
                        counted_noun(number_at(edge, "count"), "time"), span_at(edge, "median_ms"));
        edges += fmt::format(fmt::runtime(syntax.effect), from, id_of(text_at(edge, "to")),
                             syntax.escaped(label));
    }
    for (const Value& pair : list_at(map, "shared")) {
        const auto both = strings_at(pair, "agents");
        if (both.size() != 2) continue;
        const std::size_t first = id_of(both[0]);
        edges += fmt::format(fmt::runtime(syntax.shared), first, id_of(both[1]),
                             counted_noun(number_at(pair, "count"), "key") + " without a rule");
    }
    return fmt::format("{}{}{}{}", syntax.head, agents, edges, syntax.foot);
}

std::string shared_keys_text(const Value& map) {
    CauseRows rows{{"AGENTS", "KEYS", "SUCH AS"}};
    for (const Value& pair : list_at(map, "shared")) {
        rows.push_back({printable(fmt::format("{}", fmt::join(strings_at(pair, "agents"), ", "))),
                        std::to_string(number_at(pair, "count")),
                        printable(fmt::format("{}", fmt::join(strings_at(pair, "keys"), ", ")))});
    }
    if (rows.size() == 1) return {};
    return "\nThese agents write the same keys, and the policy has no rule for them:\n" +
           table_text(rows);
}

}  // namespace

std::string story_text(const Value& explanation, std::size_t columns) {
    const Value::List& steps = list_at(explanation, "items");
    const std::string thing = printable(text_at(explanation, "thing"));
    if (steps.empty()) {
        return fmt::format(
            "No steps are known for {}.\n{}"
            "To look up a key or an id by a part of it, use starling find.\n",
            shell_word(thing), story_limits(explanation));
    }
    std::set<std::string> agents;
    const std::int64_t start_us = number_at(steps.front(), "at_us");
    CauseRows rows{{"", "AFTER", "AGENT", "NODE", "STEP"}};
    std::string trace = text_at(steps.front(), "trace");
    for (const Value& step : steps) {
        const bool is_target = text_at(step, "id") == text_at(explanation, "target");
        if (is_target) trace = text_at(step, "trace");
        const char* mark = flag_at(step, "main") ? "*" : "";
        const auto after_us = static_cast<double>(number_at(step, "at_us") - start_us);
        rows.push_back({is_target ? ">" : mark, span_of_time(after_us / 1000),
                        shown_agent(text_at(step, "agent")), named_node(step),
                        step_sentence(step)});
        add_stale_rows(rows, step);
        agents.insert(text_at(step, "agent"));
    }
    agents.erase("");
    const std::string by = agents.empty() ? "" : " by " + counted_noun(std::ssize(agents), "agent");
    const char* legend =
        steps.size() == 1 ? "" : "\n> the step that you asked about   * a step that led to it\n";
    return fmt::format("{}: {}{}\ntrace {}, first step at {}\n\n{}{}{}", thing,
                       counted_noun(std::ssize(steps), "step"), by, printable(trace),
                       printable(text_at(steps.front(), "at")), steps_table(rows, columns), legend,
                       story_limits(explanation));
}

std::string cause_map_text(const Value& map) {
    CauseRows rows{{"FROM", "TO", "THROUGH", "COUNT", "MEDIAN", "MAX"}};
    for (const Value& edge : list_at(map, "items")) {
        rows.push_back({shown_agent(text_at(edge, "from")), shown_agent(text_at(edge, "to")),
                        edge_label(edge), std::to_string(number_at(edge, "count")),
                        span_at(edge, "median_ms"), span_at(edge, "max_ms")});
    }
    std::string text = "No agent affected another in this period.\n";
    if (rows.size() > 1) {
        text = table_text(rows) +
               "\nA row counts the steps of TO that FROM caused, with the time in between.\n";
    }
    text += shared_keys_text(map);
    if (flag_at(map, "truncated")) {
        text += fmt::format("Only the newest {} of the period are counted.\n",
                            counted_noun(number_at(map, "steps"), "step"));
    }
    return text + unanswered_text(map);
}

std::string cause_map_mermaid(const Value& map) {
    return graph_text(map, {"flowchart LR\n", "  a{0}[\"{1}\"]\n", "  a{0} -->|\"{2}\"| a{1}\n",
                            "  a{0} -.-|\"{2}\"| a{1}\n", "", escaped_for_mermaid});
}

std::string cause_map_dot(const Value& map) {
    return graph_text(
        map, {"digraph starling {\n  rankdir=LR;\n", "  a{0} [label=\"{1}\"];\n",
              "  a{0} -> a{1} [label=\"{2}\"];\n",
              "  a{0} -> a{1} [label=\"{2}\", dir=none, style=dashed];\n", "}\n", escaped_for_dot});
}

std::string audit_text(const Value& report) {
    const auto since = [](const Value& map, std::string_view key) {
        return at(map, key).is_null() ? "-" : printable(text_at(map, key));
    };
    CauseRows rows{{"WRITER", "BATCHES", "SINCE", "OLDEST BATCH"}};
    for (const Value& chain : list_at(report, "chains")) {
        // A version begins with the id of its writer, which the row already names.
        const std::string oldest = since(chain, "oldest");
        rows.push_back({named_node(chain), std::to_string(number_at(chain, "batches")),
                        since(chain, "since_at"), oldest.substr(oldest.find('.') + 1)});
    }
    std::sort(rows.begin() + 1, rows.end());
    std::string text = rows.size() == 1 ? "" : table_text(rows) + '\n';
    text += fmt::format("This node stores {}", counted_noun(number_at(report, "steps"), "step"));
    if (!at(report, "steps_since_at").is_null())
        text += " since " + since(report, "steps_since_at");
    text += ".\n";
    for (const std::string& problem : strings_at(report, "problems")) {
        text += "problem: " + printable(problem) + "\n";
    }
    const std::int64_t batches = number_at(report, "batches");
    if (!flag_at(report, "ok")) return text + "The audit failed.\n";
    return text +
           fmt::format("The signatures and hash chains of {} batch{} of writes are intact.\n",
                       batches, batches == 1 ? "" : "es");
}

}  // namespace starling::cli
