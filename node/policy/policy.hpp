// The rules of a mesh, which its users write as one document and every node keeps a copy of:
//
//   {"records": {"customer/": {"strict": true,
//                              "owners": {"deal_stage": "sales", "ticket": "support"},
//                              "defer": [{"agents": "*", "to": "support", "while": ".ticket"}]},
//                "note/": {"strict": false, "contract": "note/2"}},
//    "events": {"log.raw": {"contract": "line/1"}, "order.*": {"contract": "order/4"}},
//    "skills": {"discount": {"contract": "order/4", "prefer": "fastest"}},
//    "results": {"discount": {"contract": "discount/1"}},
//    "agents": {"auditor": {"nodes": ["dev-1"]}},
//    "may_apply": ["human:eva"]}
//
//   strict     one history, on which a majority of the voters agrees; the others are shared
//   owners     who alone changes the whole record, or a field of a strict one
//   defer      whose turn it is while a condition holds: others begin no act
//   conflicts  how concurrent values end (node/policy/conflicts.hpp); strict keys have none
//   ttl        how long a value lives if its write gives no time
//   volatile   its values are in memory only (services/state/volatile_keys.hpp)
//   storage    "disk": values over 1 KiB are not kept in memory (services/state/disk_values.hpp)
//   vector     the field that similarity search indexes (node/policy/vector_rule.hpp)
//   contract   what values look like: of a key, an event, a task, its result
//   (node/policy/contracts.hpp) keep       how long events of a type stay notify     the groups for
//   which a publisher waits, and `within` how long max_lag    how long an event may wait for a
//   group until the group's alarm is on agents     which nodes an agent speaks from, by name or id
//   may_apply  who changes the rules beside the mesh's root key; without it everybody
//
// The longest prefix counts.  The document is itself a strict value, under policy_key.
//
// Values, thread safe to read.
#pragma once

#include "auction/bidding/bids.hpp"
#include "auction/task/task.hpp"
#include "base/bytes.hpp"
#include "base/condition.hpp"
#include "node/policy/conflicts.hpp"
#include "node/policy/contracts.hpp"
#include "node/policy/key_storage.hpp"
#include "node/policy/skill_limits.hpp"
#include "node/policy/storage_rules.hpp"
#include "node/policy/vector_rule.hpp"
#include "node/policy/voter_rules.hpp"
#include "quorum/record.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::node {

inline constexpr std::string_view policy_key = quorum::rules_key;

// The root key signs a policy together with the version that it replaces: a signature serves once.
inline constexpr std::string_view policy_domain = "starling/v1/policy";
[[nodiscard]] Bytes signed_part(const Value& policy, const std::string& replaces);

class Policy {
public:
    struct Deferral {
        std::vector<std::string> agents{};  // whom it binds; none: all
        std::string to{};
        std::string text{};  // of the condition
        Condition condition{};

        [[nodiscard]] bool binds(std::string_view agent) const;
    };

    struct Notice {
        std::vector<std::string> groups{};
        Duration within = std::chrono::seconds{1};
    };

    Policy() = default;

    // policy_malformed names the field that is wrong, or that this version does not know.
    [[nodiscard]] static Result<Policy> parse(const Value& document);
    // The error of parse(), if it is about a field that this version does not know.
    [[nodiscard]] static std::optional<Error> unknown_field(const Value& document);

    [[nodiscard]] const VoterRules& voters() const { return voters_; }

    [[nodiscard]] const StorageRules& storage() const { return storage_; }

    // LangGraph's threads are on the disk unless a rule says otherwise.
    [[nodiscard]] KeyStorage storage_of(std::string_view key) const;

    // Of all rules for records.
    [[nodiscard]] std::vector<std::string> prefixes() const;

    // The prefix of the rule that applies to the key.
    [[nodiscard]] std::optional<std::string> prefix_of(std::string_view key) const;

    // How long a value of this key lives if its write gives no time.
    [[nodiscard]] std::optional<Duration> ttl_of(std::string_view key) const {
        const Records* records = records_of(key);
        return records == nullptr ? std::nullopt : records->ttl;
    }

    // Null: the key has no vector rule.
    [[nodiscard]] const VectorRule* vector_of(std::string_view key) const {
        const Records* records = vector_prefixes_.empty() ? nullptr : records_of(key);
        return records == nullptr || !records->vector ? nullptr : &*records->vector;
    }

    [[nodiscard]] const std::vector<std::string>& vector_prefixes() const {
        return vector_prefixes_;
    }

    // Whether the keys that begin with this prefix can differ in being strict, shared or volatile.
    [[nodiscard]] bool has_kinds_under(std::string_view prefix) const;

    // The agents that the key's `defer` rules let go first.
    [[nodiscard]] std::vector<std::string> deferred_to(std::string_view key) const;

    // Prefixes whose kind differs.
    [[nodiscard]] std::vector<std::string> changed_kinds(const Policy& other) const;

    // The field that the agent may not change so, and its owner; an empty field is all of it.
    [[nodiscard]] std::optional<std::pair<std::string, std::string>> foreign_change(
        std::string_view key, std::string_view agent, const Value& before,
        const Value& after) const;

    [[nodiscard]] ConflictRule conflict_rule(std::string_view key) const;

    // The agent that alone changes the whole record; empty: there is none.
    [[nodiscard]] std::string owner_of(std::string_view key) const;

    [[nodiscard]] bool has_owners(std::string_view key) const;

    // The owner of each field that has one. An empty name stands for the whole record.
    [[nodiscard]] Value::Map owners_of(std::string_view key) const {
        const Records* records = records_of(key);
        if (records == nullptr) return {};
        return {records->owners.begin(), records->owners.end()};
    }

    // What values of this name must look like, such as "customer/2"; null: anything goes.
    [[nodiscard]] const std::string* contract_of(Governed what, std::string_view name) const;

    // Of a type of events.  Its own rule counts, else that of the longest pattern such as log.*;
    // null: it has none.
    [[nodiscard]] const Duration* keep_of(std::string_view type) const;
    [[nodiscard]] const Duration* max_lag_of(std::string_view type) const;
    [[nodiscard]] const Notice* notice_of(std::string_view type) const;
    [[nodiscard]] bool refuses_when_full(std::string_view type) const;
    [[nodiscard]] bool drops_when_full(std::string_view type) const;  // also unhandled events

    // The `prefer` for tasks of this skill whose offer has none.
    [[nodiscard]] std::optional<auction::Preference> preference_of(std::string_view skill) const;

    // How long the joint rounds of this skill gather tasks. Nothing: it has no joint auctions.
    [[nodiscard]] std::optional<Duration> joint_window(std::string_view skill) const {
        const auto found = joint_windows_.find(skill);
        return found == joint_windows_.end() ? std::nullopt : std::optional(found->second);
    }

    // A handler of the skill is stuck after so long without progress.
    [[nodiscard]] Duration stuck_after(std::string_view skill) const {
        const auto found = stuck_after_.find(skill);
        return found == stuck_after_.end() ? limits::stuck_after_default : found->second;
    }

    // How long a silent worker keeps a task of the skill. Zero: the skill has no such rule.
    [[nodiscard]] Duration keep_worker(std::string_view skill) const {
        const auto found = worker_keeps_.find(skill);
        return found == worker_keeps_.end() ? Duration{0} : found->second;
    }

    [[nodiscard]] auction::Retries retries_of(std::string_view skill) const {
        const auto found = retries_.find(skill);
        return found == retries_.end() ? auction::Retries{} : found->second;
    }

    // How long finished tasks are kept, for the skills that have a time of their own.
    [[nodiscard]] const std::map<std::string, Duration, std::less<>>& task_keeps() const {
        return task_keeps_;
    }

    // Null: the skill has no limits.
    [[nodiscard]] const SkillLimits* limits_of(std::string_view skill) const {
        const SkillLimits* found = lanes_of(skill);
        return found != nullptr && found->limits_anything() ? found : nullptr;
    }

    // The same, also if the skill has only `per`.
    [[nodiscard]] const SkillLimits* lanes_of(std::string_view skill) const {
        const auto found = skill_limits_.find(skill);
        return found == skill_limits_.end() ? nullptr : &found->second;
    }

    [[nodiscard]] const std::map<std::string, SkillLimits, std::less<>>& skill_limits() const {
        return skill_limits_;
    }

    // Nothing: no type has a time of its own.
    [[nodiscard]] std::optional<Duration> longest_keep() const;

    // All that it names, each with its place in the document.
    [[nodiscard]] const std::map<std::string, std::string>& contracts() const { return contracts_; }

    // The rule by which the agent waits; it lives as long as this.
    [[nodiscard]] const Deferral* deferral(std::string_view key, std::string_view agent,
                                           const Value& value) const;

    [[nodiscard]] bool names_nodes_of(std::string_view agent) const {
        return speakers_.contains(agent);
    }

    // Whether an agent may speak from the node of these names.
    [[nodiscard]] bool may_speak(const std::string& agent, std::string_view node_name,
                                 std::string_view node_id) const;

    [[nodiscard]] bool may_apply(std::string_view agent) const;

private:
    struct Records {
        bool strict = false;
        ConflictRule conflicts{};
        std::map<std::string, std::string> owners{};  // by field; empty: of the whole record
        std::vector<Deferral> deferrals{};
        std::string contract{};
        std::optional<Duration> ttl{};
        std::optional<VectorRule> vector{};
        std::optional<bool> on_disk{};
        bool is_volatile = false;

        // Whether a node must look into the values without waiting for its disk.
        [[nodiscard]] bool needs_values() const {
            return strict || vector || conflicts.reads_values();
        }
    };

    class Parser;

    [[nodiscard]] const Records* records_of(std::string_view key) const;

    std::map<std::string, Records, std::less<>> records_;                    // by prefix
    std::map<std::string, std::vector<std::string>, std::less<>> speakers_;  // by agent: its nodes
    std::optional<std::vector<std::string>> may_apply_;
    std::vector<std::string> vector_prefixes_;
    VoterRules voters_;
    StorageRules storage_;
    // Names of contracts, by what is governed and its name; of records they stand in records_.
    std::map<Governed, std::map<std::string, std::string, std::less<>>> governed_;
    std::map<std::string, std::string> contracts_;
    std::map<std::string, Duration, std::less<>> keeps_;  // these by type or pattern
    std::map<std::string, Duration, std::less<>> max_lags_;
    std::map<std::string, Notice, std::less<>> notices_;
    std::map<std::string, bool, std::less<>> refusing_;
    std::map<std::string, auction::Preference, std::less<>> preferences_;  // by skill
    std::map<std::string, Duration, std::less<>> joint_windows_;
    std::map<std::string, SkillLimits, std::less<>> skill_limits_;
    std::map<std::string, Duration, std::less<>> stuck_after_;  // by skill
    std::map<std::string, auction::Retries, std::less<>> retries_;
    std::map<std::string, Duration, std::less<>> task_keeps_;
    std::map<std::string, Duration, std::less<>> worker_keeps_;
};

}  // namespace starling::node
