#include "node/services/agreement/agreement_service.hpp"

#include "base/limits.hpp"
#include "base/value_codec.hpp"
#include "node/kit/latency.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/agreement/agreement_answers.hpp"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace starling::node {
namespace {

using quorum::Outcome;
using quorum::Question;
using quorum::Reason;

Failed refused(std::string name, std::string message, std::string hint) {
    return {Error{ErrorCode::invalid, std::move(name), std::move(message), std::move(hint),
                  Changed::no}};
}

std::optional<std::uint32_t> index_of(const std::vector<std::string>& options,
                                      const std::string& option) {
    const auto found = std::ranges::find(options, option);
    if (found == options.end()) return std::nullopt;
    return static_cast<std::uint32_t>(found - options.begin());
}

// Half of a node's id is no agent's name, but a mistake.
bool looks_like_id(const std::string& elector) {
    constexpr std::string_view digits = "0123456789abcdefABCDEF";
    return elector.size() >= NodeId::size && elector.find_first_not_of(digits) == std::string::npos;
}

// The usual mistakes in a proposal, by name.  The quorum checks the remaining limits.
std::optional<Failed> fault_in_proposal(const Proposal& proposal) {
    if (proposal.within < Duration{} || proposal.within > limits::decision_duration_max) {
        const auto seconds = std::chrono::floor<std::chrono::seconds>(proposal.within).count();
        return refused("invalid",
                       "invalid within: " + std::to_string(seconds) + " s, expected 0 to 24 h",
                       "choose a deadline within a day");
    }
    if (proposal.options.size() < 2 || proposal.options.size() > limits::decision_options) {
        return refused("invalid",
                       "invalid options: " + std::to_string(proposal.options.size()) +
                           " given, expected 2 to " + std::to_string(limits::decision_options),
                       "list the options separated by commas, such as yes,no");
    }
    return std::nullopt;
}

std::string why_closed(const quorum::Decision& decision) {
    switch (decision.state) {
        case quorum::DecisionState::open:
            return "open";
        case quorum::DecisionState::decided:
            return "majority of the electors";
        case quorum::DecisionState::split:
            return "status quo: no option can reach a majority of the electors";
        case quorum::DecisionState::too_few_votes:
            return "status quo: the deadline passed without a majority";
    }
    return "open";
}

}  // namespace

void AgreementService::on(CallId call, const RegisterGetAsk& ask, const Turn& turn) {
    quorum_.read(caller(call, ask.name, ask.timeout, turn), turn.now, turn.out);
}

void AgreementService::on(CallId call, const RegisterCasAsk& ask, const Turn& turn) {
    std::optional<Bytes> value;
    if (ask.value) value = value_bytes(*ask.value);
    quorum::CasRequest request{ask.options.expected, value, std::nullopt, false};
    if (!ask.options.operation.empty()) {
        request.operation = quorum::receipt_of(view_of(ask.options.operation));
        request.retried = true;  // a name of the caller's own may have been used before
        if (!request.operation) {
            turn.out.answer(call, refused("operation_malformed", "invalid operation name",
                                          "pass the 1 to 64 bytes of a name, or omit it"));
            return;
        }
    }
    const auto from = caller(call, ask.name, ask.options.timeout, turn);
    asked_[call].writes = std::move(value);
    quorum_.cas(from, std::move(request), turn.now, turn.out);
}

void AgreementService::on(CallId call, const RegisterSettleAsk& ask, const Turn& turn) {
    const auto receipt = quorum::receipt_of(view_of(ask.operation));
    if (!receipt) {
        turn.out.answer(
            call, refused("operation_malformed", "invalid operation name",
                          "pass the operation name from the response whose outcome was unknown"));
        return;
    }
    quorum_.settle(caller(call, ask.name, ask.timeout, turn), *receipt, turn.now, turn.out);
}

void AgreementService::on(CallId call, const LeaseAcquireAsk& ask, const Turn& turn) {
    const auto session = session_of(ask.session);
    if (!session) return turn.out.answer(call, Failed{session.error()});
    if (const auto fault = fault_in_term(ask.name, ask.term)) {
        return turn.out.answer(call, Failed{*fault});
    }
    const Duration wait = std::clamp(ask.wait, Duration{0}, limits::operation_lifetime);
    const quorum::AcquireRequest request{ask.holder, {}, ask.term, wait, *session};
    quorum::Caller from = caller(call, ask.name, ask.timeout, turn);
    from.deadline += wait;
    quorum_.acquire(from, request, turn.now, turn.out);
}

// A local client is known only by its node. A token names the agent, which was compared with the
// lease's holder, and a service has checked the holder itself.
bool AgreementService::may_use_any_node(CallId call, const Turn& turn) const {
    return turn.rights != nullptr || calls_.is_open(call);
}

void AgreementService::on(CallId call, const LeaseRenewAsk& ask, const Turn& turn) {
    const auto term = ask.term > Duration{0} ? std::optional(ask.term) : std::nullopt;
    if (const auto fault = term ? fault_in_term(ask.name, *term) : std::nullopt) {
        return turn.out.answer(call, Failed{*fault});
    }
    const quorum::Caller from = caller(call, ask.name, ask.timeout, turn);
    if (may_use_any_node(call, turn)) {
        return quorum_.take_over(from, ask.fence, term, turn.now, turn.out);
    }
    quorum_.renew(from, ask.fence, term, turn.now, turn.out);
}

void AgreementService::on(CallId call, const LeaseReleaseAsk& ask, const Turn& turn) {
    const quorum::Caller from = caller(call, ask.name, ask.timeout, turn);
    if (may_use_any_node(call, turn)) {
        return quorum_.release_anywhere(from, ask.fence, turn.now, turn.out);
    }
    quorum_.release(from, ask.fence, turn.now, turn.out);
}

void AgreementService::on(CallId call, const LeaseShowAsk& ask, const Turn& turn) {
    quorum_.show_lease(caller(call, ask.name, ask.timeout, turn), turn.now, turn.out);
}

void AgreementService::on(CallId call, const DecideProposeAsk& ask, const Turn& turn) {
    const Proposal& proposal = ask.proposal;
    quorum::Decision decision;
    for (const std::string& elector : proposal.electors) {
        if (!looks_like_id(elector)) {
            decision.agents.push_back(elector);
            continue;
        }
        const auto node = detail::node_of(elector);
        if (!node) return turn.out.answer(call, Failed{node.error()});
        decision.electors.push_back(*node);
    }
    const auto status_quo = index_of(proposal.options, proposal.status_quo);
    if (!status_quo) {
        turn.out.answer(call, refused("no_such_option",
                                      "the status quo \"" + proposal.status_quo +
                                          "\" is not one of the options",
                                      "name one of the options as --status-quo"));
        return;
    }
    if (const auto fault = fault_in_proposal(proposal)) return turn.out.answer(call, *fault);
    decision.question = proposal.question;
    decision.options = proposal.options;
    decision.status_quo = *status_quo;
    decision.duration = proposal.within;
    quorum_.propose(caller(call, proposal.name, ask.timeout, turn), std::move(decision), turn.now,
                    turn.out);
}

// A vote names its option by text: the decision is read first to know its number.
void AgreementService::on(CallId call, const DecideVoteAsk& ask, const Turn& turn) {
    const auto from = caller(call, ask.name, ask.timeout, turn);
    asked_[call].vote = ask;
    quorum_.show_decision(from, false, turn.now, turn.out);
}

void AgreementService::on(CallId call, const DecideShowAsk& ask, const Turn& turn) {
    quorum_.show_decision(caller(call, ask.name, ask.timeout, turn), ask.wait, turn.now, turn.out);
}

void AgreementService::list(CallId call, const NameQuery& query, quorum::Holding holding,
                            const Turn& turn, bool all) {
    const quorum::Caller from = caller(call, query.prefix, query.timeout, turn);
    asked_[call].lists = holding;
    asked_[call].name = "names" + (query.prefix.empty() ? "" : " under " + query.prefix);
    quorum_.list(from, {holding, query.after, query.max, all}, turn.now, turn.out);
}

void AgreementService::on_call_ended(CallId call) {
    asked_.erase(call);
    holds_.on_call_ended(call);
    lookouts_.on_call_ended(call);
    quorum_.on_call_ended(call);
}

void AgreementService::on_tick(const Turn& turn) {
    holds_.on_tick(turn);
    lookouts_.on_tick(turn);
    for (bool more = true; more;) {
        more = false;
        for (const quorum::CallEnded& ended : quorum_.take_ended()) {
            // They ask again in a later turn at most.
            if (holds_.take(ended, turn) || lookouts_.take(ended, turn)) continue;
            const auto found = asked_.find(ended.call);
            if (found == asked_.end()) continue;
            if (cast_vote(ended, found->second, turn)) {
                more = true;
                continue;
            }
            const Asked asked = std::move(found->second);
            asked_.erase(found);
            if (ended.outcome == Outcome::applied) {
                count_latency(latency_, turn.now.boot_time - asked.since);
            }
            answer(ended, asked, turn);
        }
    }
}

quorum::Caller AgreementService::caller(CallId call, const std::string& name, Duration timeout,
                                        const Turn& turn) {
    const BootTime deadline = turn.now.boot_time + quorum_.registers().time_allowed(timeout);
    asked_[call] = {name, turn.now.boot_time, std::nullopt, deadline, std::nullopt, {}};
    return {call, name, deadline};
}

bool AgreementService::cast_vote(const quorum::CallEnded& ended, Asked& asked, const Turn& turn) {
    if (!asked.vote || ended.question != Question::show_decision) return false;
    const auto* decision = std::get_if<quorum::Decision>(&ended.snapshot.contents);
    if (decision == nullptr) return false;  // answered with what went wrong
    const DecideVoteAsk ask = *std::exchange(asked.vote, std::nullopt);
    const auto option = index_of(decision->options, ask.ballot.option);
    const auto beyond = static_cast<std::uint32_t>(decision->options.size());
    quorum_.vote({ended.call, ask.name, asked.deadline},
                 {option.value_or(beyond), ask.ballot.agent, ask.ballot.reason}, turn.now, turn.out,
                 decision->state);
    return true;
}

void AgreementService::answer(const quorum::CallEnded& ended, const Asked& asked,
                              const Turn& turn) {
    const bool no_majority = ended.reason == Reason::no_quorum && ended.question == Question::read;
    const bool is_full = ended.reason == Reason::table_full && ended.question == Question::cas;
    if (!shows_contents(ended) || no_majority || is_full) {
        turn.out.answer(ended.call, Failed{error_of(ended.reason, ended.outcome, asked.name,
                                                    quorum_.registers())});
        return;
    }
    // A service asks for a short lease only to learn whether it is free.
    const auto fault = ended.question == Question::acquire_lease && !calls_.is_open(ended.call)
                           ? holds_.fault_in_grant(asked.name, ended, turn.now.boot_time)
                           : std::nullopt;
    if (fault) return turn.out.answer(ended.call, Failed{*fault});
    switch (ended.question) {
        case Question::read:
        case Question::cas:
        case Question::settle:
            answer_register(ended, asked, turn);
            return;
        case Question::acquire_lease:
        case Question::renew_lease:
        case Question::release_lease:
        case Question::show_lease:
            turn.out.answer(ended.call, Ok{lease_answer(ended, self_, turn.now.boot_time)});
            return;
        case Question::propose:
        case Question::vote:
        case Question::show_decision:
            answer_decision(ended, asked, turn);
            return;
        case Question::list:
            answer_list(ended, asked, turn);
            return;
        case Question::edit:  // these end in node/services/state/strict_keys.cpp
        case Question::look:
        case Question::transact:
            return;
    }
}

// Who swaps a strict key as a register writes state all the same.
void AgreementService::answer_list(const quorum::CallEnded& ended, const Asked& asked,
                                   const Turn& turn) {
    NamePage page{ended.page.names, ended.page.last, ended.page.more};
    if (asked.lists == quorum::Holding::value) {
        rules_.refresh(store_, turn.out);
        std::erase_if(page.names, [&](const auto& name) {
            return needs_voters(rules_.policy().storage_of(name));
        });
    }
    turn.out.answer(ended.call, Ok{std::move(page)});
}

void AgreementService::answer_register(const quorum::CallEnded& ended, const Asked& asked,
                                       const Turn& turn) {
    RegisterState answer;
    answer.outcome = outcome_of(ended.outcome);
    answer.version = ended.version != 0 ? ended.version : ended.snapshot.version;
    const auto* stands = std::get_if<Bytes>(&ended.snapshot.contents);
    const bool applied = ended.question == Question::cas && ended.outcome == Outcome::applied;
    // Applied by an earlier attempt: another value may stand there by now.
    const bool overtaken = applied && ended.version < ended.snapshot.version;
    if (overtaken) stands = asked.writes ? &*asked.writes : nullptr;
    if (stands != nullptr) answer.value = detail::unpacked(*stands);
    if (ended.question != Question::read) {
        answer.operation = text_of(quorum::operation_name(ended.receipt));
    }
    turn.out.answer(ended.call, Ok{std::move(answer)});
}

void AgreementService::answer_decision(const quorum::CallEnded& ended, const Asked& asked,
                                       const Turn& turn) {
    Decision answer;
    answer.outcome = outcome_of(ended.outcome);
    answer.name = asked.name;
    const auto* decision = std::get_if<quorum::Decision>(&ended.snapshot.contents);
    if (decision == nullptr && ended.outcome != Outcome::unknown) {
        turn.out.answer(ended.call, Failed{error_of(Reason::not_found, ended.outcome, asked.name,
                                                    quorum_.registers())});
        return;
    }
    if (decision != nullptr) {
        answer.question = decision->question;
        answer.options = decision->options;
        answer.status_quo = decision->options[decision->status_quo];
        for (const NodeId& elector : decision->electors) answer.electors.push_back(elector.hex());
        answer.electors.insert(answer.electors.end(), decision->agents.begin(),
                               decision->agents.end());
        for (const auto& [elector, vote] : decision->votes) {
            answer.votes.push_back(
                {elector.hex(), decision->options[vote.option], vote.agent, vote.reason});
        }
        for (const auto& [agent, cast] : decision->agent_votes) {
            answer.votes.push_back(
                {agent, decision->options[cast.vote.option], agent, cast.vote.reason});
        }
        answer.closed = decision->state != quorum::DecisionState::open;
        if (answer.closed) answer.decided = decision->options[decision->outcome];
        answer.why = why_closed(*decision);
        answer.remaining = answer.closed ? Duration{0} : decision->duration;
    }
    turn.out.answer(ended.call, Ok{std::move(answer)});
}

STARLING_REGISTER_SERVICE(AgreementService)

}  // namespace starling::node
