#include "cli/task_steps/cost_text.hpp"

#include "cli/terminal.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>

#include <array>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

using CostRows = std::vector<std::vector<std::string>>;

std::string costed_agent(const Value& item, std::string_view field) {
    const std::string name = printable(text_at(item, field));
    return name.empty() ? "(unnamed)" : name;
}

std::string costed_time(const Value& item) {
    const std::int64_t ms = number_at(item, "took_ms");
    return ms < 1000 ? fmt::format("{}ms", ms) : age_at(item, "took_ms");
}

std::string run_ending_text(const std::string& outcome) {
    constexpr auto endings = std::to_array<std::pair<std::string_view, std::string_view>>(
        {{"declined", "declined"},
         {"unable", "cannot do it"},
         {"failed", "failed"},
         {"postponed", "postponed it"},
         {"crashed", "went away"},
         {"lease_lost", "went away"},
         {"left", "went away"},
         {"stopped", "stopped"},
         {"run_limit", "ran out of time"}});
    for (const auto& [name, words] : endings) {
        if (name == outcome) return std::string(words);
    }
    return "did not finish";
}

// An agent has one row for each of its models, and its runs are in the first of them.
std::string agents_cost_table(const Value& cost) {
    std::map<std::string, CostRows> agents;
    for (const Value& line : list_at(cost, "models")) {
        std::vector<std::string> row{"", "", "", printable(text_at(line, "model"))};
        for (const char* count : {"requests", "input_tokens", "cached_tokens", "output_tokens"})
            row.push_back(std::to_string(number_at(line, count)));
        agents[costed_agent(line, "agent")].push_back(std::move(row));
    }
    CostRows rows{{"AGENT", "RUNS", "RAN", "MODEL", "REQUESTS", "INPUT", "CACHED", "OUTPUT"}};
    if (agents.empty()) rows[0].resize(3);
    for (const Value& line : list_at(cost, "agents")) {
        CostRows& own = agents[costed_agent(line, "agent")];
        if (own.empty()) own.emplace_back(3);
        own[0][1] = std::to_string(number_at(line, "runs"));
        own[0][2] = costed_time(line);
    }
    for (auto& [agent, own] : agents) {
        own[0][0] = agent;
        rows.insert(rows.end(), own.begin(), own.end());
    }
    return agents.empty() ? "" : table_text(rows);
}

std::string limits_cost_table(const Value& cost) {
    CostRows rows{{"AGENT", "LIMIT", "SETTLED", "UNSETTLED"}};
    for (const Value& line : list_at(cost, "limits")) {
        rows.push_back({costed_agent(line, "agent"), printable(text_at(line, "limit")),
                        value_line(at(line, "settled")), value_line(at(line, "unsettled"))});
    }
    return rows.size() == 1 ? "" : '\n' + table_text(rows);
}

std::string missing_cost_text(const Value& missing) {
    const std::string task = text_at(missing, "task").substr(0, brief_task_digits);
    const std::string why = text_at(missing, "why");
    if (why == "forgotten") return "a subtask of " + task + " is not stored";
    if (why == "unreachable") return "too few replicas of " + task + " responded";
    if (why == "unrecorded") return task + " has a request without usage, or predates 0.4.0";
    if (why == "old_runs") return "the oldest runs of " + task + " are not stored";
    return task + " has too many subtasks, models or limits";
}

}  // namespace

std::string fresh_start_text(const Value::List& attempts, std::size_t place) {
    const Value& attempt = attempts.at(place);
    if (!flag_at(attempt, "afresh")) return "";
    std::string text = "  " + costed_agent(attempt, "worker") + " started afresh";
    while (place > 0 && !flag_at(attempts[place - 1], "executed")) --place;
    if (place == 0) return text + '\n';
    const Value& before = attempts[place - 1];
    return fmt::format("{}, because {} {}; the earlier steps are discarded\n", text,
                       costed_agent(before, "worker"), run_ending_text(text_at(before, "outcome")));
}

std::string task_cost_text(const Value& task) {
    const Value& cost = at(task, "cost");
    if (cost.is_null()) return "";
    const std::string state = text_at(cost, "state");
    const bool has_ended = state == "done" || state == "dead" || state == "cancelled";
    const std::int64_t subtasks = number_at(cost, "tasks") - 1;
    const bool has_models = !list_at(cost, "models").empty();
    std::string text = "\ncost";
    if (subtasks > 0) text += fmt::format(" with {} subtask{}", subtasks, subtasks > 1 ? "s" : "");
    text += fmt::format(": {} {}", costed_time(cost),
                        state == "done" ? "from offer to result"
                        : has_ended     ? "from offer to end"
                                        : "since the offer");
    if (has_models) {
        text += fmt::format(", {} input and {} output tokens", number_at(cost, "input_tokens"),
                            number_at(cost, "output_tokens"));
    }
    text += '\n';
    for (const Value& missing : list_at(cost, "missing"))
        text += "  partial: " + missing_cost_text(missing) + '\n';
    // The attempts above say all about a single task of one agent.
    if (has_models || subtasks > 0 || list_at(cost, "agents").size() > 1)
        text += agents_cost_table(cost);
    return text + limits_cost_table(cost);
}

}  // namespace starling::cli
