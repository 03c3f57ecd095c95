#include "node/services/state/transaction_rules.hpp"

#include "base/value_codec.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/state/state_operations.hpp"
#include "node/services/state/strict_edits.hpp"
#include <starling/transaction.hpp>

#include <algorithm>
#include <set>

namespace starling::node {
namespace {

Error refused_transaction(std::string name, std::string message, std::string hint) {
    return {ErrorCode::invalid, std::move(name), std::move(message), std::move(hint), Changed::no};
}

std::optional<Error> fault_in_part(const WriteStep& step, const StandingRules& rules,
                                   const WriteHooks& hooks) {
    if (step.action != WriteAction::publish) {
        if (step.only_checks && (step.ttl || !step.value.is_null())) {
            return refused_transaction("invalid",
                                       "the check of '" + step.key + "' has a value or a ttl",
                                       "use set to change the key");
        }
        if (step.action < WriteAction::begin) return fault_in_strict_step(step);
        return refused_transaction("invalid", "a transaction cannot begin or end an act",
                                   "run the transaction inside the act, or without one");
    }
    if (step.key.starts_with(reserved_prefix) || rules.policy().notice_of(step.key) != nullptr) {
        return refused_transaction(
            "invalid",
            "a transaction cannot publish '" + step.key +
                "': the type is reserved, or the policy makes its publishers wait for groups",
            "publish the event separately");
    }
    if (auto fault = hooks.no_room_for_event(step.key)) return fault;
    return rules.fault_in(Governed::events, step.key, step.value["data"]);
}

std::string transaction_id(const WriteAsk& ask, const std::vector<std::string>& keys) {
    if (ask.options.id.empty()) return {};
    Hasher name("starling/v1/transaction-id");
    name.add(std::string_view(ask.options.id));
    for (const std::string_view key : std::set(keys.begin(), keys.end())) name.add(key);
    std::vector<WriteStep> steps;
    if (std::ranges::none_of(ask.steps, &WriteStep::derived)) steps = ask.steps;
    for (WriteStep& step : steps) step.act = step.key;  // so that the stamp covers the order
    return stamped_id(name.finish().hex().substr(0, 32), steps);
}

}  // namespace

Error transaction_too_large(std::size_t count, std::size_t most, std::string_view what) {
    return refused_transaction("too_large",
                               "the request has " + std::to_string(count) + ' ' +
                                   std::string(what) + ", the limit is " + std::to_string(most),
                               "split it, or store large data elsewhere and save a reference");
}

std::optional<Error> fault_in_keys(const std::vector<std::string>& keys, const Policy& policy) {
    if (keys.empty()) {
        return refused_transaction("no_operations", "the transaction has no key",
                                   "name at least one strict key");
    }
    if (keys.size() > transaction_keys_max) {
        return transaction_too_large(keys.size(), transaction_keys_max, "keys");
    }
    std::set<std::string_view> seen;
    for (const std::string& key : keys) {
        if (const auto fine = crdt::checked(crdt::Operation::clear(key)); !fine)
            return fine.error();
        if (key.starts_with(reserved_prefix)) {
            return refused_transaction("invalid", "'" + key + "' is reserved",
                                       "use keys outside starling/");
        }
        if (!needs_voters(policy.storage_of(key))) {
            return refused_transaction(
                "key_not_strict",
                "'" + key +
                    "' is a shared key, but transactions and latest reads require strict keys",
                "make its prefix strict: starling help apply");
        }
        if (seen.insert(key).second) continue;
        return refused_transaction("key_repeated", "the transaction names '" + key + "' twice",
                                   "combine its changes and conditions in one step");
    }
    return std::nullopt;
}

Result<quorum::Commit> commit_of(const WriteAsk& ask, const StandingRules& rules,
                                 const WriteHooks& hooks) {
    const WriteOptions& options = ask.options;
    if (options.copies > 1) {
        return failure(ErrorCode::invalid, "invalid", "copies has no effect on a transaction",
                       "omit it: a quorum of voters stores every transaction");
    }
    quorum::Commit commit{.agent = options.agent, .reason = options.reason, .trace = options.trace};
    std::vector<std::string> keys;
    std::size_t event_bytes = 0;
    for (const WriteStep& step : ask.steps) {
        if (step.action != WriteAction::publish) {
            keys.push_back(step.key);
            commit.keys.push_back({step.key});
            continue;
        }
        commit.events.push_back({step.key, value_bytes(step.value)});
        event_bytes += step.key.size() + commit.events.back().contents.size();
    }
    auto fault = fault_in_keys(keys, rules.policy());
    if (commit.events.size() > transaction_events_max) {
        fault = transaction_too_large(commit.events.size(), transaction_events_max, "events");
    } else if (event_bytes > transaction_event_bytes_max) {
        fault = transaction_too_large(event_bytes, transaction_event_bytes_max, "bytes of events");
    }
    for (const WriteStep& step : ask.steps) {
        if (!fault) fault = fault_in_part(step, rules, hooks);
    }
    if (fault) return tl::unexpected(std::move(*fault));
    commit.id = transaction_id(ask, keys);
    return commit;
}

}  // namespace starling::node
