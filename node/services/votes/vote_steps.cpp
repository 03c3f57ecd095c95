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

// An elector that a new coordinator asks again may choose differently, which is another step.
StepId ballot_step_id(const Cause& vote, const VoteTerms& terms, const VoteAnswer& answer) {
    const std::string words = ballot_in_words(terms, answer);
    return step_id(StepKind::ballot, std::string_view(words), vote.step + answer.elector);
}

void record_ballot(CauseLog& causes, const std::string& id, const VoteRecord& record,
                   const VoteAnswer& answer, Moment at) {
    if (answer.elector >= record.terms.electors.size()) return;
    const Cause vote = step_of_vote(id, record);
    causes.record({.kind = StepKind::ballot,
                   .id = ballot_step_id(vote, record.terms, answer),
                   .cause = vote,
                   .agent = record.terms.electors[answer.elector],
                   .subject = id,
                   .reason = answer.reason,
                   .detail = ballot_in_words(record.terms, answer)},
                  at);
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
    constexpr std::string_view person = "human:";
    const bool is_by_person = record.by.starts_with(person);
    std::vector<Cause> grounds;
    if (is_by_person) {
        grounds.push_back({{}, step_id(StepKind::answer, std::string_view(record.question_id))});
    }
    for (const VoteAnswer& answer : record.answers) {
        if (answer.round != record.round) continue;
        grounds.push_back({vote.trace, ballot_step_id(vote, record.terms, answer)});
    }
    causes.record({.kind = StepKind::decision,
                   .id = step_id(StepKind::decision, std::string_view(id), vote.step),
                   .cause = vote,
                   .agent = is_by_person ? std::string_view(record.by).substr(person.size())
                                         : std::string_view(record.asker),
                   .subject = id,
                   .reason = is_by_person ? record.human_reason : record.why,
                   .detail = record.decided.empty() ? std::string_view("undecided")
                                                    : std::string_view(record.decided),
                   .also = grounds},
                  now);
}

void BallotSteps::on_cast(const std::string& id, const VoteRecord& record, const VoteAnswer& answer,
                          Moment now) {
    if (!causes_.is_on()) return;
    if (!record.terms.sealed) return record_ballot(causes_, id, record, answer, now);
    sealed_[id].emplace(ballot_step_id(step_of_vote(id, record), record.terms, answer), now);
}

void BallotSteps::on_counted(const std::string& id, const VoteRecord& record, Moment now) {
    if (!causes_.is_on()) return;
    const std::map<StepId, Moment>& times = sealed_[id];
    const Cause vote = step_of_vote(id, record);
    for (const VoteAnswer& answer : record.answers) {
        const auto time = times.find(ballot_step_id(vote, record.terms, answer));
        record_ballot(causes_, id, record, answer, time == times.end() ? now : time->second);
    }
    forget(id);
}

}  // namespace starling::node
