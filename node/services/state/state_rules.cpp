// State service: the rules of the mesh, as writes meet them.
#include "base/field_error.hpp"
#include "base/mutant.hpp"
#include "node/kit/mesh_level.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/state/policy_writes.hpp"
#include "node/services/state/state_service.hpp"
#include "node/services/state/state_values.hpp"
#include <starling/policy.hpp>

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

// The first rule without effect that `next` adds.  Those in `stored` stay accepted, so that a
// policy from an earlier release can still be edited.
std::optional<Error> added_rule_without_effect(const Value& next, const Value& stored) {
    const auto known = policy_warnings(stored);
    for (const PolicyWarning& each : policy_warnings(next)) {
        if (!each.blocks_apply || std::ranges::find(known, each) != known.end()) continue;
        return field_error("policy_malformed", each.field, each.field + ": " + each.message,
                           "see starling help apply");
    }
    return std::nullopt;
}

std::optional<Error> fault_in_event(const WriteHooks& hooks, const WriteStep& step,
                                    std::string_view agent) {
    for (const EventHook& hook : hooks.events) {
        if (!step.key.starts_with(hook.prefix)) continue;
        if (const auto fine = hook.check(step.key, step.value, agent); !fine) return fine.error();
    }
    return std::nullopt;
}

// An option of a write that this step would ignore.
std::optional<Error> option_without_effect(const WriteStep& step, const WriteAsk& ask,
                                           const Policy& rules) {
    const WriteOptions& options = ask.options;
    if (step.only_checks && (!ask.is_transaction || step.action != WriteAction::put)) {
        return Error{ErrorCode::invalid, "invalid",
                     "the check of '" + step.key + "' is not a step of a transaction",
                     "use transact, and give the step no other action", Changed::no};
    }
    const bool is_event = step.action == WriteAction::publish;
    if (!options.root_signature.empty() && (is_event || step.key != policy_key)) {
        return Error{ErrorCode::invalid, "invalid",
                     "root_signature has no effect on '" + step.key + "'",
                     "pass it only with a write of starling/policy", Changed::no};
    }
    if (is_event && (step.if_version || step.condition)) {
        return Error{ErrorCode::invalid, "invalid",
                     "if_version and condition do not apply to the event '" + step.key + "'",
                     "set them on a step that writes a key", Changed::no};
    }
    if (options.local && !is_event && needs_voters(rules.storage_of(step.key))) {
        return Error{ErrorCode::invalid, "invalid",
                     "local does not apply to the strict key '" + step.key + "'",
                     "omit it: the voters decide every write of a strict key", Changed::no};
    }
    const auto tests = [](const WriteStep& each) { return each.if_version || each.condition; };
    if (options.local && std::ranges::none_of(ask.steps, tests)) {
        return Error{ErrorCode::invalid, "invalid",
                     "local has no effect on a write without if_version or a condition",
                     "omit it: such a write is always local", Changed::no};
    }
    const bool has_changes = step.action == WriteAction::begin || step.action == WriteAction::end;
    if ((step.derived && step.action != WriteAction::put && !ask.is_transaction) ||
        (step.replace && !has_changes && (is_event || step.key != policy_key))) {
        return Error{ErrorCode::invalid, "invalid",
                     "derived, replace or force has no effect on this step for '" + step.key + "'",
                     "derived belongs to set, replace to acts, and force to the policy",
                     Changed::no};
    }
    if (step.action == WriteAction::put && step.type == KeyType::multi_value &&
        needs_voters(rules.storage_of(step.key))) {
        return Error{ErrorCode::invalid, "type_mismatch",
                     "type mv has no effect on the strict key '" + step.key + "'",
                     "omit the type: a strict key has no concurrent values", Changed::no};
    }
    return std::nullopt;
}

Error breaking_change_of(const ContractName& earlier, const Breach& breach,
                         const std::string& level) {
    const std::string before = earlier.text();
    const std::string detail =
        " at " + (breach.rule.empty() ? "its root" : breach.rule) + ": " + breach.what;
    Error error{ErrorCode::conflict, "breaking_change",
                earlier.name + " is incompatible with " + before + detail,
                "keep what " + level +
                    " requires, push it under another name, or use --level NONE once no client "
                    "uses " +
                    before,
                Changed::no};
    if (breach.is_undecided) {
        error.message =
            "cannot decide whether " + earlier.name + " is compatible with " + before + detail;
        error.hint =
            "leave that part unchanged; or, if you know that the change is safe, push it with the "
            "level NONE and then again with " +
            level.substr(0, level.find('_'));
    }
    error.rule = breach.rule;
    return error;
}

}  // namespace

const Policy& StateService::policy(const Turn& turn) {
    rules_.refresh(store_, turn.out);
    return rules_.policy();
}

std::optional<Error> StateService::refusal_of(const WriteAsk& ask, const Turn& turn) {
    const Policy& rules = policy(turn);
    const std::string& agent = ask.options.agent;
    if (auto fault = rules_.foreign_agent(agent, gossip_.id())) return fault;
    for (const WriteStep& step : ask.steps) {
        if (step.key == policy_key || !step.key.starts_with(reserved_prefix)) {
            if (auto fault = rules_.undecodable_policy()) return fault;
        }
        if (auto fault = option_without_effect(step, ask, rules)) return fault;
        if (auto fault = fault_in_ttl(step)) return fault;
        if (step.action == WriteAction::publish) {
            if (auto fault = fault_in_event(hooks_, step, agent)) return fault;
            continue;
        }
        if (needs_voters(rules.storage_of(step.key))) continue;
        if (auto fault = rules_.foreign_write(step.key, agent)) return fault;
        if (step.action < WriteAction::begin) continue;
        return Error{ErrorCode::invalid, "key_not_strict",
                     "'" + step.key + "' is a shared key, but an act requires a strict key",
                     "make its prefix strict: starling help apply", Changed::no};
    }
    return std::nullopt;
}

std::optional<Error> StateService::foreign_policy(const WriteAsk& ask) const {
    const std::string& agent = ask.options.agent;
    if (ask.options.root_signature.empty()) {
        if (rules_.policy().may_apply(agent)) return std::nullopt;
        return Error{
            ErrorCode::conflict, "not_owner",
            "may_apply in the policy does not include " +
                (agent.empty() ? "an agent without a name" : agent),
            "see starling policy show; use starling apply with --as AGENT or --root-key FILE",
            Changed::no};
    }
    const WriteStep& step = ask.steps.front();
    const auto signature = Signature::from_hex(ask.options.root_signature);
    const Bytes part = signed_part(step.value, step.if_version.value_or(""));
    const NodeId& root = gossip_.authority().key();
    if (signature && verifier_.verify(root, policy_domain, part, *signature)) return std::nullopt;
    return Error{ErrorCode::invalid, "root_key_foreign",
                 "the root key of this mesh did not sign this policy for this version",
                 "use the mesh's current root key or cluster secret", Changed::no};
}

// A policy is checked before anybody agrees on it.
std::optional<Error> StateService::fault_in_policy(WriteAsk& ask, const Turn& turn) {
    WriteStep& step = ask.steps.front();
    if (step.key != policy_key) return std::nullopt;
    if (step.action != WriteAction::put) {
        return Error{ErrorCode::invalid, "policy_malformed",
                     "the policy can only be set, or patched by a write of one step",
                     "starling help apply", Changed::no};
    }
    const auto views = read(step.key, turn);
    const Value stored = views.empty() ? Value() : entry(views.front(), turn).value();
    auto drops = refusal_to_drop(step, stored, step.value);
    if (STARLING_MUTANT(229, !step.if_version, false)) {
        step.if_version = rules_.version() == 0 ? "" : std::to_string(rules_.version());
    }
    if (auto fault = foreign_policy(ask)) return fault;
    const auto next = Policy::parse(step.value);
    if (!next) return next.error();
    if (auto fault = added_rule_without_effect(step.value, stored)) return fault;
    if (auto old = level_.refusal(level_17, gossip_); old && has_fractional_time(step.value)) {
        old->message = "the policy has a duration with a fraction, so " + old->message;
        old->hint = R"(write "1500ms" instead of "1.5s", or )" + old->hint;
        return old;
    }
    for (const auto& [name, place] : next->contracts()) {
        const std::string key = std::string(contract_prefix) + name;
        if (store_.agreed_version(key, turn.out) != 0) continue;
        return Error{ErrorCode::not_found, "contract_missing",
                     place + ": there is no contract " + name, "starling contract push FILE",
                     Changed::no};
    }
    for (const std::string& prefix : policy(turn).changed_kinds(*next)) {
        for (std::string after;;) {
            const auto next_keys = store_.list(prefix, after, 1, turn.out);
            if (next_keys.empty()) break;
            const crdt::View& view = next_keys.front();
            after = view.key;
            if (has_only_acts(view)) continue;
            // A node wrote it before the rule had reached it. Without the rule, it shows again.
            if (!is_persistent(policy(turn).storage_of(view.key)) &&
                !needs_voters(next->storage_of(view.key)))
                continue;
            return Error{ErrorCode::conflict, "prefix_in_use",
                         "'" + view.key + "' has a value: '" + prefix +
                             "' cannot change between strict, shared and volatile",
                         "delete the keys under the prefix first, or use another prefix",
                         Changed::no};
        }
    }
    return drops;
}

void StateService::on(CallId call, const PolicyCheckAsk& ask, const Turn& turn) {
    WriteAsk write{{policy_replacement(ask.policy)}, ask.options};
    auto fault = refusal_of(write, turn);
    if (!fault) fault = fault_in_policy(write, turn);
    if (fault) return turn.out.answer(call, Failed{*fault});
    turn.out.answer(call, Ok{Done{}});
}

// A version is made once, next to those before it, and keeps its level towards them.
std::optional<Error> StateService::fault_in_contract(WriteStep& step, const Turn& turn) {
    const auto named = ContractName::of_key(step.key);
    if (!named || step.action != WriteAction::put) {
        return Error{ErrorCode::invalid, "contract_malformed",
                     "'" + step.key + "': a contract version cannot be changed",
                     "create the next version with starling contract push FILE", Changed::no};
    }
    const auto next = Contract::from(step.value);
    if (!next) return next.error();
    if (next->schema.ambiguity()) return next->schema.ambiguity();
    const auto versions = versions_of(named->name, store_, turn.out);
    const std::uint64_t last = versions.empty() ? 0 : versions.rbegin()->first;
    if (named->version != last + 1) {
        return Error{
            ErrorCode::conflict, "conflict",
            "the next version of the contract " + named->name + " is " + std::to_string(last + 1),
            "starling contract ls", Changed::no};
    }
    const std::string kept = versions.empty() ? "FULL" : versions.rbegin()->second.level;
    const std::string level_name = next->level.empty() ? kept : next->level;
    const SchemaLevel level = schema_level(level_name).value_or(SchemaLevel{});
    for (auto each = versions.rbegin(); each != versions.rend(); ++each) {
        if (each->first != last && !level.transitive) break;
        const auto breach = breach_of(each->second.schema, next->schema, level);
        if (breach) return breaking_change_of({named->name, each->first}, *breach, level_name);
    }
    Value::Map record = *step.value.as<Value::Map>();
    record["level"] = level_name;
    step.value = std::move(record);
    step.if_version = "";
    return std::nullopt;
}

std::optional<Error> StateService::broken_contract(
    const std::vector<WriteStep>& steps, const std::vector<crdt::Operation>& operations) const {
    for (std::size_t place = 0; place < steps.size(); ++place) {
        const WriteStep& step = steps[place];
        const bool is_event = step.action == WriteAction::publish;
        const Governed what = is_event ? Governed::events : Governed::records;
        const std::string* contract = rules_.policy().contract_of(what, step.key);
        if (contract == nullptr || step.action == WriteAction::erase) continue;
        if (step.action == WriteAction::add || step.action == WriteAction::insert) {
            return Error{ErrorCode::invalid, "broken_contract",
                         "'" + step.key + "' has the contract " + *contract +
                             ", so it cannot be a counter or a set",
                         "starling set and starling update write it", Changed::no};
        }
        if (step.action == WriteAction::remove) continue;
        Value value = is_event ? step.value["data"] : detail::unpacked(operations[place].value);
        if (auto fault = rules_.fault_in(what, step.key, value)) return fault;
    }
    return std::nullopt;
}

}  // namespace starling::node
