#include "cli/vote_texts.hpp"

#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>

#include <vector>

namespace starling::cli {
namespace {

std::string vote_headline(const Value& decision) {
    const std::string why = printable(text_at(decision, "why"));
    const std::string by = printable(text_at(decision, "by"));
    if (flag_at(decision, "closed")) {
        const std::string decided = printable(text_at(decision, "decided"));
        const std::string reason = printable(text_at(decision, "human_reason"));
        return fmt::format("{}  ({}{}{})", decided.empty() ? "undecided" : decided,
                           by.empty() || by == "vote" ? "" : by + "; ",
                           reason.empty() ? "" : '"' + reason + "\"; ", why);
    }
    if (const std::string question = text_at(decision, "question_id"); !question.empty()) {
        return fmt::format("open  waiting for a human: starling inbox show {} ({})",
                           printable(question), why);
    }
    if (flag_at(at(decision, "rules"), "sealed")) return "open  the votes are sealed";
    return fmt::format("open  {} of {} electors voted", list_at(decision, "votes").size(),
                       list_at(decision, "electors").size());
}

std::vector<std::string> asked_vote_row(const Value& vote) {
    const Value& confidence = at(vote, "confidence");
    return {std::to_string(number_at(vote, "round")), printable(text_at(vote, "elector")),
            printable(text_at(vote, "option")), confidence.is_null() ? "-" : json_text(confidence),
            printable(text_at(vote, "reason"))};
}

}  // namespace

std::string asked_vote_text(const Value& decision) {
    std::vector<std::vector<std::string>> rows{
        {"  ROUND", "ELECTOR", "VOTE", "CONFIDENCE", "REASON"}};
    for (const char* votes : {"earlier_votes", "votes"}) {
        for (const Value& vote : list_at(decision, votes)) rows.push_back(asked_vote_row(vote));
    }
    if (const auto* missing = at(decision, "missing").as<Value::Map>()) {
        for (const auto& each : *missing) {
            rows.push_back({std::to_string(number_at(decision, "round")), printable(each.first),
                            "missing", "-",
                            printable(text_at(at(decision, "missing"), each.first))});
        }
    }
    for (std::size_t i = 1; i < rows.size(); ++i) rows[i].front().insert(0, "  ");
    return fmt::format(
        "{}\n  {}  id {}\n{}", vote_headline(decision), printable(text_at(decision, "question")),
        printable(text_at(decision, "name")), rows.size() > 1 ? table_text(rows) : "");
}

}  // namespace starling::cli
