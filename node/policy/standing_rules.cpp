#include "node/policy/standing_rules.hpp"

#include "base/blob_ref.hpp"
#include "base/mutant.hpp"
#include "base/value_codec.hpp"
#include "crdt/store.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/undecodable.hpp"
#include <starling/policy.hpp>

#include <utility>

namespace starling::node {
namespace {

using quorum::EditVerdict;

std::string subject_of(Governed what, std::string_view name) {
    const std::string quoted = "'" + std::string(name) + "'";
    switch (what) {
        case Governed::records:
            return quoted;
        case Governed::events:
            return "an event of type " + quoted;
        case Governed::tasks:
            return "a task for " + quoted;
        case Governed::results:
            return "a result of " + quoted;
    }
    return quoted;
}

}  // namespace

void StandingRules::refresh(crdt::Store& store, Effects& out) {
    const std::uint64_t version = store.agreed_version(policy_key, out);
    if (version != version_) {
        policy_ = {};
        is_undecodable_ = false;
        for (const crdt::View& view : store.read(std::string(policy_key), out)) {
            if (view.type != crdt::Type::agreed) continue;
            const Value document = detail::unpacked(view.value);
            auto parsed = Policy::parse(document);
            is_undecodable_ = !parsed;
            if (is_undecodable_) log_undecodable(policy_key, out);
            policy_ = std::move(parsed).value_or(Policy());
            const std::size_t warnings = policy_warnings(document).size();
            if (warnings > 0) out.trace(Event::policy_has_warnings, version, warnings);
        }
        version_ = version;
        contracts_.want(policy_.contracts());
    }
    contracts_.read(store, out);
}

std::optional<Error> StandingRules::undecodable_policy() const {
    if (!is_undecodable_) return std::nullopt;
    return record_undecodable(std::string(policy_key));
}

bool StandingRules::guard(std::string_view key) const {
    if (key == policy_key) return true;
    if (!needs_voters(policy_.storage_of(key))) return false;
    return policy_.has_owners(key) || policy_.contract_of(Governed::records, key) != nullptr;
}

std::optional<Error> StandingRules::foreign_write(const std::string& key,
                                                  std::string_view agent) const {
    const std::string owner = policy_.owner_of(key);
    if (owner.empty() || owner == agent) return std::nullopt;
    Error error{ErrorCode::conflict, "not_owner", "'" + key + "': it belongs to " + owner,
                "ask " + owner + " to change it", Changed::no};
    error.agent = owner;
    return error;
}

std::optional<Error> StandingRules::foreign_agent(const std::string& agent,
                                                  const NodeId& node) const {
    if (agent.empty() || !policy_.names_nodes_of(agent)) return std::nullopt;
    const auto member = members_.member(node);
    const std::string name = member && member->claim ? member->claim->name : "";
    if (policy_.may_speak(agent, name, node.hex())) return std::nullopt;
    return Error{ErrorCode::conflict, "agent_elsewhere",
                 agent + " may not connect through this node: the policy allows only other nodes",
                 "connect it to one of the nodes in starling policy show", Changed::no};
}

std::optional<Error> StandingRules::fault_in(Governed what, std::string_view name,
                                             const Value& value) const {
    const VectorRule* vector = what == Governed::records ? policy_.vector_of(name) : nullptr;
    if (vector != nullptr) {
        if (auto fault = vector->fault_in(name, value)) return fault;
    }
    const std::string* contract = policy_.contract_of(what, name);
    if (contract == nullptr || BlobRef::from_value(value)) return std::nullopt;
    return contracts_.fault_in(*contract, value, subject_of(what, name));
}

EditVerdict StandingRules::judge(const quorum::Edit& edit, const Value& before,
                                 const Value& after) const {
    if (STARLING_MUTANT(228, foreign_agent(edit.agent, edit.node).has_value(), false)) {
        return EditVerdict::not_owner;
    }
    const bool begins = edit.step == quorum::ActStep::begin;
    if (begins && policy_.deferral(edit.key, edit.agent, before) != nullptr) {
        return STARLING_MUTANT(158, EditVerdict::deferred, EditVerdict::changed);
    }
    if (policy_.foreign_change(edit.key, edit.agent, before, after)) {
        return STARLING_MUTANT(159, EditVerdict::not_owner, EditVerdict::changed);
    }
    // What stood before the contract stays until somebody changes it.
    if (edit.next && fault_in(Governed::records, edit.key, after) &&
        value_bytes(after) != value_bytes(before)) {
        return STARLING_MUTANT(200, EditVerdict::broken_contract, EditVerdict::changed);
    }
    return EditVerdict::changed;
}

}  // namespace starling::node
