// Decisions as documents. A vote whose electors are asked has more members than a proposal.
#include "server/documents/documents.hpp"

#include <utility>

namespace starling::cli {
namespace {

Value::List vote_documents(const std::vector<Vote>& votes, bool were_asked) {
    Value::List documents;
    for (const Vote& vote : votes) {
        Value::Map document = document_of(vote);
        if (!were_asked) {
            document.erase("confidence");
            document.erase("round");
        }
        documents.emplace_back(std::move(document));
    }
    return documents;
}

// In the form in which POST /v1/votes takes them.
Value::Map vote_rules_document(const VoteRules& rules) {
    Value::Map document = document_of(rules);
    Value::Map roles;
    for (const RoleWeight& role : rules.roles) roles[role.elector] = role.weight;
    document["roles"] = std::move(roles);
    if (rules.human) {
        document["human"] = Value::Map{{"default", text_or_null(rules.human->default_option)},
                                       {"within_ms", ms_value(rules.human->within)},
                                       {"to", text_or_null(rules.human->to)}};
    }
    return document;
}

}  // namespace

Value::Map document_of(const Decision& decision) {
    Value::Map document{{"outcome", text_value(name_of(decision.outcome))},
                        {"name", decision.name},
                        {"question", decision.question},
                        {"options", texts_value(decision.options)},
                        {"status_quo", decision.status_quo},
                        {"electors", texts_value(decision.electors)},
                        {"votes", vote_documents(decision.votes, decision.rules.has_value())},
                        {"closed", decision.closed},
                        {"decided", text_or_null(decision.decided)},
                        {"why", decision.why},
                        {"remaining_ms", ms_value(decision.remaining)}};
    if (!decision.rules) return document;
    Value::Map missing;
    for (const MissingVote& each : decision.missing) missing[each.elector] = each.reason;
    document.merge(Value::Map{{"rules", vote_rules_document(*decision.rules)},
                              {"by", text_or_null(decision.by)},
                              {"missing", std::move(missing)},
                              {"round", decision.round},
                              {"earlier_votes", vote_documents(decision.earlier_votes, true)},
                              {"question_id", text_or_null(decision.question_id)},
                              {"human_reason", decision.human_reason},
                              {"asker", decision.asker},
                              {"data", decision.data},
                              {"opened_at", time_value(decision.opened_ms)},
                              {"closed_at", time_value(decision.closed_ms)}});
    return document;
}

}  // namespace starling::cli
