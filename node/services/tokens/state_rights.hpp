// The rights that a token needs for the calls that read or change the shared state.
//
// Not thread safe.
#pragma once

#include "node/calls/agreement.hpp"
#include "node/calls/contracts.hpp"
#include "node/calls/listings.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/token_grant.hpp"
#include "node/services/tokens/call_check.hpp"

#include <concepts>
#include <string>

namespace starling::node {

template <class Ask, class... Asks>
concept AnyOfAsks = (std::same_as<Ask, Asks> || ...);

template <AnyOfAsks<GetAsk, LatestAsk, HistoryAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.reads(ask.key);
}

template <AnyOfAsks<ListAsk, WatchAsk, ContestsAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.reads(ask.prefix);
}

inline void token_rule(CallCheck& check, GetManyAsk& ask) {
    for (const std::string& key : ask.keys) check.reads(key);
    check.needs(scope::read | scope::write);
}

inline void token_rule(CallCheck& check, PrefixesAsk& ask) {
    check.reads(ask.query.prefix);
}

inline void token_rule(CallCheck& check, KeyRuleAsk& /*ask*/) {
    check.reads(policy_scope_prefix);
}

inline void token_rule(CallCheck& check, WriteAsk& ask) {
    check.acts_as(ask.options.agent);
    for (const WriteStep& step : ask.steps) {
        if (step.action == WriteAction::publish) {
            const bool is_reserved = step.key.starts_with(reserved_prefix);
            check.needs(is_reserved ? scope::admin : scope::events, "publishing this event");
            continue;
        }
        step.only_checks ? check.reads(step.key) : check.writes(step.key);
        if (step.action >= WriteAction::begin) {
            check.needs(scope::admin, "a step of an act outside /v1/acts");
        }
    }
    check.needs(scope::write | scope::events);  // last, because a step's refusal is more exact
}

// A decision takes its name away from registers and leases.
inline void token_rule(CallCheck& check, DecideProposeAsk& ask) {
    check.writes(ask.proposal.name);
    check.writes_lease(ask.proposal.name);
}

inline void token_rule(CallCheck& check, PolicyCheckAsk& ask) {
    check.reads(policy_scope_prefix);
    check.acts_as(ask.options.agent);
}

inline void token_rule(CallCheck& check, ContractPushAsk& ask) {
    check.writes(std::string(contract_prefix) + ask.draft.name + "/");
    check.acts_as(ask.options.agent);
}

}  // namespace starling::node
