#include "node/services/votes/vote_steps.hpp"

#include "node/kit/carried_causes.hpp"
#include "node/kit/vote_numbers.hpp"

#include <string_view>
#include <vector>

namespace starling::node {
namespace {

std::string ballot_in_words(const VoteTerms& terms, const VoteAnswer& answer) {
    const bool has_option = answer.option && *answer.option < terms.options.size();
    std::string text = has_option ? terms.options[answer.option.value_or(0)] : "no vote";
    if (answer.confidence) {
        text.append(", confidence ").append(value_in_brief(vote_number(*answer.confidence)));
    }
    if (terms.rounds > 1) text.append(", round ").append(std::to_string(answer.round));
    return text;
}

}  // namespace

Cause step_of_vote(const std::string& id, const VoteRecord& record) {
    return cause_after(record.trace,
                       step_id(StepKind::vote, std::string_view(id), record.opened_ms));
}

void record_vote_opened(CauseLog& causes, const std::string& id, const VoteRecord& record,
                        Moment now) {
    causes.record({.kind = StepKind::vote,
                   .id = step_of_vote(id, record).step,
                   .cause = cause_in(record.trace),
                   .agent = record.asker,
                   .subject = id,
                   .reason = record.terms.question},
                  now);
}

void record_vote_closed(CauseLog& causes, const std::string& id, const VoteRecord& record,
                        Moment now) {
    if (!causes.is_on()) return;
    const Cause vote = step_of_vote(id, record);
    std::vector<Cause> grounds;
    if (!record.question_id.empty()) {
        grounds.push_back({{}, step_id(StepKind::answer, std::string_view(record.question_id))});
        if (!record.by.starts_with("human:")) grounds.clear();
    }
    std::uint64_t place = 0;
    for (const VoteAnswer& answer : record.answers) {
        if (answer.elector >= record.terms.electors.size()) continue;
        const StepId ballot = step_id(StepKind::ballot, std::string_view(id), vote.step + ++place);
        if (answer.round == record.round) grounds.push_back({vote.trace, ballot});
        causes.record({.kind = StepKind::ballot,
                       .id = ballot,
                       .cause = vote,
                       .agent = record.terms.electors[answer.elector],
                       .subject = id,
                       .reason = answer.reason,
                       .detail = ballot_in_words(record.terms, answer)},
                      now);
    }
    causes.record({.kind = StepKind::decision,
                   .id = step_id(StepKind::decision, std::string_view(id), vote.step),
                   .cause = vote,
                   .agent = record.asker,
                   .subject = id,
                   .reason = record.why,
                   .detail = record.decided.empty() ? std::string_view("undecided")
                                                    : std::string_view(record.decided),
                   .also = grounds},
                  now);
}

}  // namespace starling::node
