#include "node/policy/policy.hpp"

#include "base/value_codec.hpp"
#include "node/kit/reserved.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t id_digits = 8;  // so many name a node

const Value& field_of(const Value& value, const std::string& field) {
    static const Value none;
    if (field.empty()) return value;
    const auto* fields = value.as<Value::Map>();
    if (fields == nullptr) return none;
    const auto found = fields->find(field);
    return found == fields->end() ? none : found->second;
}

bool has(const std::vector<std::string>& names, std::string_view name) {
    return std::ranges::find(names, name) != names.end();
}

// That of the type itself, else of log.*, lo*, ..; null: none.  The mesh's own types have none.
template <class Rule>
const Rule* rule_for(const std::map<std::string, Rule, std::less<>>& rules, std::string_view type) {
    if (rules.empty() || type.starts_with(reserved_prefix)) return nullptr;
    auto found = rules.find(type);
    for (std::size_t size = type.size() + 1; found == rules.end() && size-- > 0;) {
        found = rules.find(std::string(type.substr(0, size)) + '*');
    }
    return found == rules.end() ? nullptr : &found->second;
}

}  // namespace

const Policy::Records* Policy::records_of(std::string_view key) const {
    if (records_.empty()) return nullptr;
    for (std::size_t size = key.size(); size > 0; --size) {
        const auto found = records_.find(key.substr(0, size));
        if (found != records_.end()) return &found->second;
    }
    return nullptr;
}

KeyStorage Policy::storage_of(std::string_view key) const {
    if (key.starts_with(reserved_prefix)) return KeyStorage::strict;
    const Records* records = records_of(key);
    if (records != nullptr) {
        if (records->strict) return KeyStorage::strict;
        if (records->is_volatile) return KeyStorage::transient;
        if (records->on_disk) return *records->on_disk ? KeyStorage::disk : KeyStorage::memory;
        if (records->needs_values()) return KeyStorage::memory;
    }
    return key.starts_with("langgraph/threads/") ? KeyStorage::disk : KeyStorage::memory;
}

std::vector<std::string> Policy::changed_kinds(const Policy& other) const {
    std::vector<std::string> changed;
    for (const Policy* one : {this, &other}) {
        for (const auto& [prefix, rules] : one->records_) {
            if (show_same_values(storage_of(prefix), other.storage_of(prefix))) continue;
            if (std::ranges::find(changed, prefix) == changed.end()) changed.push_back(prefix);
        }
    }
    return changed;
}

std::optional<std::pair<std::string, std::string>> Policy::foreign_change(
    std::string_view key, std::string_view agent, const Value& before, const Value& after) const {
    const Records* records = records_of(key);
    if (records == nullptr) return std::nullopt;
    for (const auto& owned : records->owners) {
        const auto& [field, owner] = owned;
        if (owner == agent) continue;
        // Compare encodings: NaN does not equal itself, and 0.0 equals -0.0.
        if (value_bytes(field_of(before, field)) != value_bytes(field_of(after, field))) {
            return owned;
        }
    }
    return std::nullopt;
}

ConflictRule Policy::conflict_rule(std::string_view key) const {
    const Records* records = records_of(key);
    ConflictRule rule = records == nullptr ? ConflictRule() : records->conflicts;
    rule.owner = owner_of(key);
    return rule;
}

std::string Policy::owner_of(std::string_view key) const {
    const Records* records = records_of(key);
    if (records == nullptr) return {};
    const auto whole = records->owners.find("");
    return whole == records->owners.end() ? std::string() : whole->second;
}

bool Policy::has_owners(std::string_view key) const {
    const Records* records = records_of(key);
    return records != nullptr && !records->owners.empty();
}

// Whom a rule lets go first is not bound by it.
bool Policy::Deferral::binds(std::string_view agent) const {
    return agent != to && (agents.empty() || has(agents, agent));
}

const Policy::Deferral* Policy::deferral(std::string_view key, std::string_view agent,
                                         const Value& value) const {
    const Records* records = records_of(key);
    if (records == nullptr) return nullptr;
    for (const Deferral& rule : records->deferrals) {
        if (rule.binds(agent) && rule.condition.holds(value)) return &rule;
    }
    return nullptr;
}

bool Policy::may_speak(const std::string& agent, std::string_view node_name,
                       std::string_view node_id) const {
    const auto found = speakers_.find(agent);
    if (found == speakers_.end()) return true;
    return std::ranges::any_of(found->second, [&](const std::string& node) {
        return node == node_name || (node.size() >= id_digits && node_id.starts_with(node));
    });
}

Bytes signed_part(const Value& policy, const std::string& replaces) {
    return value_bytes(Value::List{policy, replaces});
}

bool Policy::may_apply(std::string_view agent) const {
    return !may_apply_ || has(*may_apply_, agent);
}

const std::string* Policy::contract_of(Governed what, std::string_view name) const {
    if (contracts_.empty() || name.starts_with(reserved_prefix)) return nullptr;
    if (what == Governed::records) {
        const Records* records = records_of(name);
        return records == nullptr || records->contract.empty() ? nullptr : &records->contract;
    }
    const auto names = governed_.find(what);
    if (names == governed_.end()) return nullptr;
    if (what == Governed::events) return rule_for(names->second, name);
    const auto found = names->second.find(name);
    return found == names->second.end() ? nullptr : &found->second;
}

const Duration* Policy::keep_of(std::string_view type) const {
    return rule_for(keeps_, type);
}

bool Policy::refuses_when_full(std::string_view type) const {
    const bool* refuses = rule_for(refusing_, type);
    return refuses != nullptr && *refuses;
}

bool Policy::drops_when_full(std::string_view type) const {
    const bool* refuses = rule_for(refusing_, type);
    return refuses != nullptr && !*refuses;
}

const Duration* Policy::max_lag_of(std::string_view type) const {
    return rule_for(max_lags_, type);
}

const Policy::Notice* Policy::notice_of(std::string_view type) const {
    return rule_for(notices_, type);
}

std::optional<auction::Preference> Policy::preference_of(std::string_view skill) const {
    const auto found = preferences_.find(skill);
    return found == preferences_.end() ? std::nullopt : std::optional(found->second);
}

std::optional<Duration> Policy::longest_keep() const {
    std::optional<Duration> longest;
    for (const auto& [type, keep] : keeps_) longest = std::max(longest.value_or(keep), keep);
    return longest;
}

}  // namespace starling::node
