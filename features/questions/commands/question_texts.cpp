#include "features/questions/commands/question_texts.hpp"

#include "cli/terminal.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>

#include <vector>

namespace starling::cli {
namespace {

constexpr std::size_t brief_evidence_bytes = 160;
constexpr std::size_t brief_evidence_lines = 12;

std::string reason_suffix(const Value& document) {
    const std::string reason = text_at(document, "reason");
    return reason.empty() ? "" : " (" + printable(reason) + ")";
}

std::string answer_time_left(const Value& question, std::uint64_t now_ms) {
    const std::uint64_t until = ms_since_1970(text_at(question, "until")).value_or(0);
    if (until < now_ms + 1000) return "due";
    return duration_text(std::chrono::seconds((until - now_ms) / 1000));
}

std::string option_list(const Value& question) {
    std::string text;
    for (const Value& option : list_at(question, "options")) {
        text += (text.empty() ? "" : ", ") + answer_line(option);
    }
    return text.empty() ? "(any answer)" : text;
}

constexpr std::string_view askers_mark = "[from the asker] ";

// It precedes the asker's text, which could otherwise push it out of a shortened line.
std::string_view source_mark(const Value& evidence) {
    const std::string source = text_at(evidence, "source");
    if (source == "mesh") return "";
    if (source == "withheld") return "[withheld] ";
    return source == "asker" ? askers_mark : "[unverified] ";
}

std::string cited_vote_line(const Value& vote, std::string_view mark) {
    const std::string agent = printable(text_at(vote, "agent"));
    const std::string choice = vote["option"].is_null() ? "no vote" : answer_line(vote["option"]);
    const Value& confidence = vote["confidence"];
    return fmt::format("vote     {}{}: {}{}{}", mark, agent, choice,
                       confidence.is_null() ? "" : ", confidence " + answer_line(confidence),
                       reason_suffix(vote));
}

// The version of an eventually consistent key would fill the line.
std::string cited_version(const Value& cited, EvidenceDetail detail) {
    constexpr std::size_t number_digits = 20;
    const std::string version = printable(text_at(cited, "version"));
    const bool is_too_long = detail == EvidenceDetail::brief && version.size() > number_digits;
    return version.empty() || is_too_long ? "" : " (version " + version + ")";
}

std::string cited_key_line(const Value& key, EvidenceDetail detail) {
    const std::string name = std::string(source_mark(key)) + printable(text_at(key, "key"));
    if (text_at(key, "source") == "withheld") return "key      " + name;
    if (key["version"].is_null() && key["value"].is_null()) return "key      " + name + " (absent)";
    const std::string value = key["value"].is_null() ? "" : " = " + printable(key["value"].json());
    return "key      " + name + value + cited_version(key, detail);
}

std::vector<std::string> evidence_lines(const Value& evidence, EvidenceDetail detail) {
    std::vector<std::string> lines;
    const std::string_view mark = source_mark(evidence);
    for (const Value& vote : list_at(evidence, "votes")) {
        lines.push_back(cited_vote_line(vote, mark));
    }
    for (const Value& key : list_at(evidence, "keys")) {
        lines.push_back(cited_key_line(key, detail));
    }
    for (const Value& each : list_at(evidence, "values")) {
        const std::string agent = printable(text_at(each, "agent"));
        const std::string value =
            each["deleted"] == Value(true) ? "(deleted)" : printable(each["value"].json());
        lines.push_back(fmt::format("value    {}{}{}{}{}", mark, value,
                                    agent.empty() ? "" : " by " + agent, reason_suffix(each),
                                    cited_version(each, detail)));
    }
    const Value& details = evidence["details"];
    if (const auto* fields = details.as<Value::Map>()) {
        for (const auto& [name, value] : *fields) {
            // The mesh only passes on the data of a vote.
            lines.push_back(fmt::format("detail   {}{}: {}", name == "data" ? askers_mark : mark,
                                        printable(name), answer_line(value)));
        }
    } else if (!details.is_null()) {
        lines.push_back(fmt::format("detail   {}{}", mark, answer_line(details)));
    }
    return lines;
}

std::string evidence_text(const Value& evidence, EvidenceDetail detail) {
    const bool is_brief = detail == EvidenceDetail::brief;
    const auto lines = evidence_lines(evidence, detail);
    std::string text;
    for (std::size_t i = 0; i < lines.size(); ++i) {
        if (is_brief && i == brief_evidence_lines) {
            return text + fmt::format("  and {} more lines of evidence\n", lines.size() - i);
        }
        text += "  " + (is_brief ? shortened(lines[i], brief_evidence_bytes) : lines[i]) + '\n';
    }
    return text;
}

std::string question_state_cell(const Value& question, std::uint64_t now_ms) {
    const std::string state = text_at(question, "state");
    if (state != "open") return printable(state);
    return answer_time_left(question, now_ms) + (question["draft"].is_null() ? "" : ", draft");
}

}  // namespace

std::string answer_line(const Value& answer) {
    const auto* text = answer.as<std::string>();
    return printable(text == nullptr ? answer.json() : *text);
}

std::string question_end_text(const Value& question) {
    const std::string state = text_at(question, "state");
    const std::string by = printable(text_at(question, "by"));
    const Value& answer = question["answer"];
    if (state == "answered") {
        return fmt::format("answered by {}: {}{}", by, answer_line(answer),
                           reason_suffix(question));
    }
    if (state == "expired") {
        return answer.is_null() ? "expired without an answer"
                                : "expired; the default " + answer_line(answer) + " applies";
    }
    return printable(state) + (by.empty() ? "" : " by " + by) + reason_suffix(question);
}

std::string question_card(const Value& question, std::uint64_t now_ms, EvidenceDetail detail) {
    std::string text;
    for (const std::string& line : split(text_at(question, "question"), '\n')) {
        text += "  | " + printable(line) + '\n';
    }
    const auto add = [&](std::string_view label, const std::string& value) {
        if (!value.empty()) text += fmt::format("  {:<8} {}\n", label, value);
    };
    add("id", printable(text_at(question, "id")));
    add("from", printable(text_at(question, "agent")));
    add("task", printable(text_at(question, "task")));
    add("for", printable(text_at(question, "to")));
    if (detail == EvidenceDetail::full) add("options", option_list(question));
    const Value& fallback = question["default"];
    if (text_at(question, "state") == "open") {
        add("left", answer_time_left(question, now_ms) +
                        (fallback.is_null() ? "" : ", then the default: " + answer_line(fallback)));
    } else {
        add("state", question_end_text(question));
    }
    text += evidence_text(question["evidence"], detail);
    if (const Value& draft = question["draft"]; !draft.is_null()) {
        add("draft", fmt::format("{} by {}{}, not sent", answer_line(draft["answer"]),
                                 answer_line(draft["agent"]), reason_suffix(draft)));
    }
    if (flag_at(question, "behind")) add("note", "this node lacks writes that the asker had seen");
    return text;
}

std::string questions_table(const Value::List& questions, std::uint64_t now_ms) {
    constexpr std::size_t text_bytes = 60;
    constexpr std::size_t cell_bytes = 24;
    std::vector<std::vector<std::string>> rows{{"ID", "LEFT", "FROM", "OPTIONS", "QUESTION"}};
    for (const Value& question : questions) {
        const Value& from = question["agent"];
        rows.push_back({printable(text_at(question, "id")), question_state_cell(question, now_ms),
                        from.is_null() ? "-" : shortened(answer_line(from), cell_bytes),
                        shortened(option_list(question), cell_bytes),
                        shortened(answer_line(question["question"]), text_bytes)});
    }
    return table_text(rows);
}

}  // namespace starling::cli
