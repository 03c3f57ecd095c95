#include "cli/texts.hpp"

#include "base/characters.hpp"
#include "cli/bid_texts.hpp"
#include "cli/task_steps/cost_text.hpp"
#include "cli/task_steps/texts.hpp"
#include "cli/terminal.hpp"
#include "cli/vote_texts.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

namespace starling::cli {
namespace {

std::string cut(const std::string& text) {
    return shortened(text, 60);
}

// Further lines are indented more than any field, so that they cannot pass for one.
std::string reason_lines(const std::string& reason) {
    std::string text;
    for (const std::string& line : split(reason, '\n')) {
        const std::size_t start = line.find_first_not_of(' ');
        if (start != std::string::npos)
            text += (text.empty() ? "" : "\n      ") + printable(line.substr(start));
    }
    return text;
}

std::string in_quotes(const std::string& text) {
    return text.empty() ? "" : fmt::format(", \"{}\"", printable(text));
}

std::string agent_of(const Value& entry) {
    const std::string agent = printable(text_at(entry, "agent"));
    const std::string node = brief_at(entry, "node");
    return agent.empty() ? node : agent + " at " + node;
}

std::string list_text(const Value::List& items) {
    std::string text;
    for (const Value& item : items) text += (text.empty() ? "" : ", ") + value_line(item);
    return text;
}

// The client of a task, its trace, and how long it may still take.
std::string offered_text(const Value& task) {
    const std::string trace = printable(text_at(task, "trace"));
    const std::int64_t left = number_at(task, "deadline_left_ms");
    const std::string node = brief_at(task, "announcer");
    const std::string agent = printable(text_at(task, "agent"));
    if (node == "-" && agent.empty()) return "";
    return fmt::format("  offered by {}{}{}\n", agent.empty() ? node : agent + " at " + node,
                       trace.empty() ? "" : ", trace " + trace,
                       left > 0 ? ", " + age_at(task, "deadline_left_ms") + " left" : "");
}

std::string attempt_text(const Value& attempt) {
    const std::string reason = text_at(attempt, "reason");
    return fmt::format("  {}  {}  {}{}{}\n", worker_text(attempt, "node"),
                       text_at(attempt, "outcome"), age_at(attempt, "took_ms"),
                       flag_at(attempt, "executed") ? "  ran" : "",
                       reason.empty() ? "" : "  " + reason_lines(reason));
}

std::string brief_name(const Value& item) {
    return shortened(printable(text_at(item, "name")), 32);
}

// Lines of at most so many characters, ".." at the end of what was cut.
std::string narrow(const std::string& text, std::size_t most) {
    std::string cut_text;
    for (const std::string& line : split(text, '\n')) {
        const std::string whole = character_count(line) > most
                                      ? std::string(first_characters(line, most - 2)) + ".."
                                      : line;
        cut_text += whole.substr(0, whole.find_last_not_of(' ') + 1) + '\n';
    }
    return cut_text;
}

}  // namespace

std::string provenance_text(const Value& entry) {
    const bool is_undecided =
        text_at(entry, "type") == "lww" && list_at(entry, "siblings").size() > 1;
    const char* others =
        is_undecided ? ", written concurrently by nodes whose clocks are far apart: starling "
                       "conflict ls shows the values, and the next write resolves the conflict"
        : flag_at(entry, "conflicted") ? ", conflicts with a concurrent write"
        : flag_at(entry, "behind")     ? ", stale: this node lacks its causal dependencies"
                                       : "";
    return fmt::format("{} by {}, {} old{}{}", text_at(entry, "type"), agent_of(entry),
                       age_at(entry, "age_ms"), in_quotes(text_at(entry, "reason")), others);
}

std::string entries_text(const Value& page) {
    std::vector<std::vector<std::string>> rows{{"KEY", "TYPE", "VALUE", "BY", "AGE"}};
    for (const Value& entry : list_at(page, "items")) {
        rows.push_back(
            {printable(text_at(entry, "key")), text_at(entry, "type"),
             flag_at(entry, "unavailable") ? "(unavailable)" : cut(value_line(at(entry, "value"))),
             agent_of(entry), age_at(entry, "age_ms")});
    }
    return table_text(rows);
}

Value::List removed_elements(const Value& change) {
    const Value& entry = at(change, "entry");
    const bool is_of_set = flag_at(change, "removed") && text_at(entry, "type") == "set";
    return is_of_set ? list_at(entry, "value") : Value::List{};
}

std::string change_text(const Value& change) {
    const std::string phase = text_at(change, "phase");
    if (phase == "caught_up") return "--- changes from here on";
    if (phase == "lagged") return "--- some changes were missed; values again:";
    const Value& entry = at(change, "entry");
    const std::string key = printable(text_at(entry, "key"));
    if (flag_at(change, "removed")) {
        const std::string element = list_text(removed_elements(change));
        return fmt::format("{}  removed{}  by {}", key, element.empty() ? "" : " " + cut(element),
                           agent_of(entry));
    }
    const auto& lost = list_at(change, "lost");
    return fmt::format("{}  {}  by {}{}{}", key, cut(value_line(at(entry, "value"))),
                       agent_of(entry), in_quotes(text_at(entry, "reason")),
                       lost.empty() ? "" : "  lost: " + cut(list_text(lost)));
}

std::string history_text(const Value& page) {
    std::vector<std::vector<std::string>> rows{{"WHEN", "CHANGE", "BY", "WHY"}};
    for (const Value& change : list_at(page, "items")) {
        const std::string action = text_at(change, "action");
        std::string what = flag_at(change, "expired") ? "expired" : action;
        if (action == "add") what += fmt::format(" {}", number_at(change, "amount"));
        if (flag_at(change, "value_gone")) {
            what += " (a value that is no longer stored)";
        } else if (action != "add" && action != "del") {
            what += " " + cut(value_line(at(change, "value")));
        }
        const std::string reason = printable(text_at(change, "reason"));
        rows.push_back(
            {text_at(change, "written_at"), what, agent_of(change), reason.empty() ? "-" : reason});
    }
    const std::string since = text_at(page, "since_at");
    std::string reach = "this is the whole history of the key\n";
    if (flag_at(page, "more")) reach = "there are older changes: see --max\n";
    if (!since.empty()) reach = "some changes before " + since + " are no longer stored here\n";
    if (rows.size() == 1)
        return since.empty() ? "this node knows of no changes to this key\n" : reach;
    return reach + table_text(rows);
}

std::string register_text(const Value& state) {
    const std::string value = flag_at(state, "present") ? value_line(at(state, "value")) : "absent";
    return fmt::format("{}  version {}", value, number_at(state, "version"));
}

std::string lease_text(const Value& lease) {
    if (!flag_at(lease, "held")) return fmt::format("free  fence {}", number_at(lease, "fence"));
    return fmt::format(
        "held by {} at {}{}  fence {}  term {}{}", holder_text(lease), brief_at(lease, "node"),
        flag_at(lease, "mine") ? " (this node)" : "", number_at(lease, "fence"),
        age_at(lease, "term_ms"),
        flag_at(lease, "mine") ? ", " + age_at(lease, "remaining_ms") + " left" : "");
}

std::string decision_text(const Value& decision) {
    if (!at(decision, "rules").is_null()) return asked_vote_text(decision);
    const auto& votes = list_at(decision, "votes");
    std::string text = flag_at(decision, "closed")
                           ? fmt::format("{}  ({})\n", printable(text_at(decision, "decided")),
                                         printable(text_at(decision, "why")))
                           : fmt::format("open  {} of {} electors voted\n", votes.size(),
                                         list_at(decision, "electors").size());
    text += fmt::format(
        "  {}  options {}; status quo {}\n", printable(text_at(decision, "question")),
        list_text(list_at(decision, "options")), printable(text_at(decision, "status_quo")));
    for (const Value& vote : votes) {
        text += fmt::format("  {}  {}{}\n", brief_at(vote, "elector"),
                            printable(text_at(vote, "option")), in_quotes(text_at(vote, "reason")));
    }
    return text;
}

std::string registers_text(const Value::List& registers) {
    std::vector<std::vector<std::string>> rows{{"REGISTER", "VERSION", "VALUE"}};
    for (const Value& each : registers) {
        rows.push_back({brief_name(each), std::to_string(number_at(each, "version")),
                        cut(value_line(at(each, "value")))});
    }
    return registers.empty() ? "no registers\n" : narrow(table_text(rows), 80);
}

std::string leases_text(const Value::List& leases) {
    std::vector<std::vector<std::string>> rows{
        {"LEASE", "HOLDER", "NODE", "FENCE", "TERM", "LEFT"}};
    for (const Value& lease : leases) {
        rows.push_back({brief_name(lease), shortened(holder_text(lease), 20),
                        shortened(brief_at(lease, "node"), 12),
                        std::to_string(number_at(lease, "fence")), age_at(lease, "term_ms"),
                        flag_at(lease, "mine") ? age_at(lease, "remaining_ms") : "-"});
    }
    return leases.empty() ? "no leases\n" : narrow(table_text(rows), 80);
}

std::string decisions_text(const Value::List& decisions) {
    std::vector<std::vector<std::string>> rows{
        {"DECISION", "OUTCOME", "VOTES", "LEFT", "QUESTION"}};
    for (const Value& each : decisions) {
        const bool is_closed = flag_at(each, "closed");
        const std::string decided = shortened(printable(text_at(each, "decided")), 12);
        const std::string outcome = at(each, "decided").is_null() ? "undecided" : decided;
        rows.push_back({brief_name(each), is_closed ? outcome : "open",
                        fmt::format("{} of {}", list_at(each, "votes").size(),
                                    list_at(each, "electors").size()),
                        is_closed ? "-" : age_at(each, "remaining_ms"),
                        printable(text_at(each, "question"))});
    }
    return decisions.empty() ? "no decisions\n" : narrow(table_text(rows), 80);
}

std::string task_text(const Value& task) {
    // The `why` of a running task repeats its progress note.
    const std::string note = printable(text_at(task, "note"));
    const std::string why = note.empty() ? reason_lines(text_at(task, "why")) : "";
    std::string text =
        fmt::format("{}  {}  {}{}\n", text_at(task, "id"), printable(text_at(task, "skill")),
                    text_at(task, "state"), why.empty() ? "" : " (" + why + ")");
    text += offered_text(task);
    const std::string due = text_at(task, "scheduled_at");
    if (!due.empty()) text += "  scheduled at " + due + "\n";
    if (!text_at(task, "worker").empty()) text += "  worker " + worker_text(task, "winner") + "\n";
    if (!note.empty()) text += "  progress " + note + "\n";
    text += task_waits_text(task);
    const auto* map = task.as<Value::Map>();
    if (map != nullptr && map->contains("result")) {
        text += "  result " + cut(value_line(at(task, "result"))) + "\n";
    }
    const Value& payload = at(at(task, "offer"), "payload");
    if (!payload.is_null()) text += "  payload " + cut(value_line(payload)) + "\n";
    const Value::List& attempts = list_at(task, "attempts");
    for (std::size_t place = 0; place < attempts.size(); ++place)
        text += fresh_start_text(attempts, place) + attempt_text(attempts[place]);
    if (number_at(task, "stale_refused") > 0) {
        text += fmt::format("  {} late results rejected\n", number_at(task, "stale_refused"));
    }
    if (flag_at(task, "partial")) text += "  some task replicas did not respond\n";
    text += task_steps_text(task) + task_cost_text(task);
    const auto& bids = list_at(task, "bids");
    if (!bids.empty()) text += '\n' + bids_text(bids, number_at(task, "bids_omitted"));
    return text;
}

std::string tasks_text(const Value::List& tasks, std::uint64_t now_ms) {
    constexpr std::size_t skill_max = 20;
    constexpr std::size_t node_max = 12;
    std::vector<std::pair<std::uint64_t, std::vector<std::string>>> rows;
    for (const Value& task : tasks) {
        const std::uint64_t offered = ms_since_1970(text_at(task, "offered_at")).value_or(now_ms);
        const auto age = std::chrono::milliseconds(now_ms - std::min(now_ms, offered));
        std::string why = printable(text_at(task, "why"));
        if (flag_at(task, "stuck"))
            why = text_at(task, "state") == "waiting" ? "stuck: " + why : "stuck";
        rows.push_back(
            {offered,
             {text_at(task, "id").substr(0, brief_task_digits), duration_text(age),
              shortened(printable(text_at(task, "skill")), skill_max), text_at(task, "state"),
              shortened(brief_at(task, "winner"), node_max), why}});
    }
    std::ranges::stable_sort(rows, std::greater(), [](const auto& row) { return row.first; });
    std::vector<std::vector<std::string>> shown{{"TASK", "AGE", "SKILL", "STATE", "NODE", "WHY"}};
    for (auto& row : rows) shown.push_back(std::move(row.second));
    return tasks.empty() ? "no tasks\n" : narrow(table_text(shown), 80);
}

std::string mailbox_text(const Value& page) {
    constexpr std::size_t line = 60;
    std::vector<std::vector<std::string>> rows{{"ID", "FROM", "AGE", "STATE", "TEXT"}};
    for (const Value& mail : list_at(page, "items")) {
        rows.push_back({printable(text_at(mail, "id")), printable(text_at(mail, "sender")),
                        age_at(mail, "age_ms"), text_at(mail, "state"),
                        shortened(printable(text_at(mail, "text")), line)});
    }
    return rows.size() == 1 ? "no messages\n" : table_text(rows);
}

std::string message_text(const Value& mail) {
    const std::string answers = text_at(mail, "reply_to");
    const std::string failure = text_at(mail, "failure");
    return fmt::format("{} to {}, {} ago, {}{}{}\n{}", printable(text_at(mail, "sender")),
                       printable(text_at(mail, "to")), age_at(mail, "age_ms"),
                       text_at(mail, "state"),
                       failure.empty() ? "" : " (" + printable(failure) + ")",
                       answers.empty() ? "" : ", in reply to " + printable(answers),
                       printable(text_at(mail, "text")));
}

}  // namespace starling::cli
