// Turns the document of a policy into its rules.
#include "auction/bidding/bid_values.hpp"
#include "auction/task/retry.hpp"
#include "base/durations.hpp"
#include "base/field_error.hpp"
#include "base/nearest.hpp"
#include "crdt/operation.hpp"
#include "node/kit/reserved.hpp"
#include "node/policy/policy.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t rules_max = 4096;
constexpr Duration notice_max = std::chrono::seconds{3};  // clients give up a little later

tl::unexpected<Error> wrong(const std::string& field, const std::string& what) {
    return tl::unexpected(
        field_error("policy_malformed", field, field + ": " + what, "see starling help apply"));
}

// Whether it begins keys: a key, or one that ends with '/'.
bool is_prefix(std::string_view text) {
    if (text.ends_with('/')) text.remove_suffix(1);
    return crdt::is_key(text);
}

// 6ab1d7b ignored a last field name that lacks its closing quote. A policy that it stored keeps
// that meaning, and policy_warnings() refuses such a condition in a new one.
Result<Condition> deferral_condition(std::string_view text) {
    auto condition = Condition::parse(text);
    const std::size_t dot = text.rfind(".\"");
    if (condition || dot == std::string_view::npos) return condition;
    const std::size_t next = text.find_first_of("\"\\", dot + 2);
    if (next != std::string_view::npos && text[next] == '"') return condition;
    auto shorter = Condition::parse(text.substr(0, dot + 1));  // the name was the whole path
    if (!shorter) shorter = Condition::parse(text.substr(0, dot));
    return shorter ? shorter : condition;
}

std::vector<std::string> fields_governing(Governed what) {
    std::vector<std::string> fields{"contract"};
    if (what == Governed::tasks)
        fields = {"contract",    "prefer", "max_running",  "rate",       "per",
                  "stuck_after", "keep",   "attempts",     "retry_for",  "backoff_min",
                  "backoff_max", "joint",  "joint_window", "keep_worker"};
    if (what == Governed::events)
        fields = {"contract", "keep", "max_lag", "notify", "within", "when_full"};
    return fields;
}

bool is_joint_field(std::string_view field) {
    return field == "joint" || field == "joint_window";
}

bool is_retry_field(std::string_view field) {
    return field == "attempts" || field == "retry_for" || field == "backoff_min" ||
           field == "backoff_max";
}

// The place of a field, for people.
std::string below(std::string place, std::string_view field) {
    place += '.';
    place += field;
    return place;
}

}  // namespace

// Keeps the first thing that is wrong.
class Policy::Parser {
public:
    Result<Policy> parse(const Value& document) {
        const auto* parts = map_at("the policy", document);
        if (parts == nullptr) return tl::unexpected(*fault_);
        for (const auto& [name, part] : *parts) {
            if (name == "records") {
                take_records(part);
            } else if (name == "agents") {
                take_agents(part);
            } else if (name == "voters") {
                if (!has_only(name, part, {"count", "replace_after"})) break;
                const auto rules = VoterRules::parse(part);
                if (!rules) return tl::unexpected(rules.error());
                policy_.voters_ = *rules;
            } else if (name == "storage") {
                take_storage(part);
            } else if (name == "may_apply") {
                policy_.may_apply_ = names_at(name, part);
            } else if (name == "events") {
                take_governed(name, part, Governed::events);
            } else if (name == "skills") {
                take_governed(name, part, Governed::tasks);
            } else if (name == "results") {
                take_governed(name, part, Governed::results);
            } else {
                unknown(name, {"records", "agents", "voters", "may_apply", "events", "skills",
                               "results", "storage"});
            }
        }
        if (fault_) return tl::unexpected(*fault_);
        return std::move(policy_);
    }

    [[nodiscard]] bool has_met_unknown() const { return has_met_unknown_; }

private:
    void fault(const std::string& field, const std::string& what) {
        if (!fault_) fault_ = wrong(field, what).value();
    }

    void unknown(const std::string& place, const std::vector<std::string>& known) {
        const auto meant = nearest(std::string_view(place).substr(place.rfind('.') + 1), known);
        if (!fault_) has_met_unknown_ = true;
        fault(place, "unknown field" + (meant ? "; did you mean " + *meant + "?" : std::string()));
    }

    // For the objects whose values another parser reads.
    bool has_only(const std::string& place, const Value& value,
                  const std::vector<std::string>& known) {
        if (const auto* fields = value.as<Value::Map>()) {
            for (const auto& [name, each] : *fields) {
                if (std::ranges::count(known, name) == 0) unknown(below(place, name), known);
            }
        }
        return !fault_;
    }

    const Value::Map* map_at(const std::string& place, const Value& value) {
        const auto* map = value.as<Value::Map>();
        if (map == nullptr) fault(place, "expected an object such as {}");
        if (map != nullptr && map->size() > rules_max)
            fault(place, "expected at most 4,096 fields");
        return fault_ ? nullptr : map;
    }

    std::string name_at(const std::string& place, const Value& value) {
        const auto* name = value.as<std::string>();
        if (name == nullptr || name->empty()) fault(place, "expected an agent name");
        return name == nullptr ? std::string() : *name;
    }

    std::vector<std::string> names_at(const std::string& place, const Value& value) {
        std::vector<std::string> names;
        const auto* list = value.as<Value::List>();
        if (list == nullptr) return {name_at(place, value)};
        for (const Value& each : *list) names.push_back(name_at(place, each));
        return names;
    }

    void take_storage(const Value& part) {
        const auto* sizes = map_at("storage", part);
        if (sizes == nullptr) return;
        for (const auto& [name, value] : *sizes) {
            const auto fields = StorageRules::fields();
            if (std::ranges::find(fields, name) == fields.end())
                return unknown(below("storage", name), fields);
            if (const auto mistake = policy_.storage_.take(name, value))
                fault(below("storage", name), *mistake);
        }
    }

    void take_agents(const Value& part) {
        const auto* agents = map_at("agents", part);
        if (agents == nullptr) return;
        for (const auto& [agent, rules] : *agents) {
            const std::string place = "agents." + agent;
            const auto* fields = map_at(place, rules);
            if (fields == nullptr) return;
            for (const auto& [field, value] : *fields) {
                if (field != "nodes") return unknown(below(place, field), {"nodes"});
                policy_.speakers_[agent] = names_at(below(place, field), value);
            }
        }
    }

    std::string contract_at(const std::string& place, const Value& value) {
        const auto* name = value.as<std::string>();
        if (name == nullptr || !ContractName::parse(*name)) {
            fault(place, "expected a contract and its version, such as \"customer/2\"");
            return {};
        }
        policy_.contracts_.emplace(*name, place);
        return *name;
    }

    void take_governed(const std::string& section, const Value& part, Governed what) {
        const auto* names = map_at(section, part);
        if (names == nullptr) return;
        for (const auto& [name, rules] : *names) {
            const std::string place = below(section, name);
            if (name.empty()) return fault(section, "a name is missing");
            const auto* fields = map_at(place, rules);
            if (fields == nullptr) return;
            for (const auto& [field, value] : *fields) {
                if (field == "contract") {
                    policy_.governed_[what][name] = contract_at(below(place, field), value);
                } else if (field == "prefer" && what == Governed::tasks) {
                    take_preference(name, value);
                } else if (is_joint_field(field) && what == Governed::tasks) {
                    take_joint(name, field, rules);
                } else if (field == "stuck_after" && what == Governed::tasks) {
                    policy_.stuck_after_[name] = time_at(below(place, field), value);
                } else if (field == "keep_worker" && what == Governed::tasks) {
                    take_keep_worker(name, rules);
                } else if (field == "keep" && what == Governed::tasks) {
                    take_task_keep(name, value);
                } else if (is_retry_field(field) && what == Governed::tasks) {
                    take_retries(name, field, value);
                } else if (SkillLimits::has_field(field) && what == Governed::tasks) {
                    take_skill_limit(name, field, rules);
                } else if (what != Governed::events || !take_event_rule(name, field, rules)) {
                    unknown(below(place, field), fields_governing(what));
                }
            }
        }
    }

    void take_preference(const std::string& skill, const Value& value) {
        const auto preference = auction::preference_of(value);
        if (!preference) return fault(below("skills", skill), preference.error().message);
        policy_.preferences_[skill] = *preference;
    }

    void take_joint(const std::string& skill, const std::string& field, const Value& rules) {
        constexpr Duration window_max = std::chrono::seconds{10};
        const std::string place = below(below("skills", skill), field);
        const auto* is_joint = rules["joint"].as<bool>();
        if (field == "joint") {
            if (is_joint == nullptr) return fault(place, "expected true or false");
            if (*is_joint) policy_.joint_windows_.try_emplace(skill);
            return;
        }
        if (is_joint == nullptr || !*is_joint) return fault(place, R"(it needs "joint": true)");
        const auto* text = rules[field].as<std::string>();
        const auto window = text == nullptr ? std::nullopt : parse_duration(*text);
        if (!window || *window < Duration{0} || *window > window_max)
            return fault(place, R"(expected a time of at most 10s, such as "50ms")");
        policy_.joint_windows_[skill] = *window;
    }

    // A client must be able to fetch a result, and to repeat an offer whose response was lost.
    void take_task_keep(const std::string& skill, const Value& value) {
        const std::string place = below(below("skills", skill), "keep");
        const Duration keep = policy_.task_keeps_[skill] = time_at(place, value);
        if (keep < std::chrono::hours{1}) fault(place, "expected at least 1h");
    }

    void take_keep_worker(const std::string& skill, const Value& rules) {
        const std::string place = below(below("skills", skill), "keep_worker");
        const auto* text = rules["keep_worker"].as<std::string>();
        const auto keep = text == nullptr ? std::nullopt : parse_duration(*text);
        if (!keep || *keep <= Duration{0} || *keep > limits::task_duration_max)
            return fault(place, R"(expected a time above zero and at most 30d, such as "60s")");
        policy_.worker_keeps_[skill] = *keep;
        if (rules["max_running"].is_null() && rules["rate"].is_null()) return;
        fault(place,
              "a skill with max_running or rate cannot have it, because permits end after 10 s");
    }

    void take_retries(const std::string& skill, const std::string& field, const Value& value) {
        const std::string place = below(below("skills", skill), field);
        auction::Retries& retries = policy_.retries_[skill];
        if (field == "retry_for") retries.retry_for = time_at(place, value);
        if (field == "backoff_min") retries.backoff_min = time_at(place, value);
        if (field == "backoff_max") retries.backoff_max = time_at(place, value);
        if (field == "attempts") {
            const auto* count = value.as<std::int64_t>();
            if (count == nullptr || *count < 1 || *count > limits::task_failures)
                return fault(place, "expected a whole number from 1 to 32");
            retries.attempts = static_cast<std::uint32_t>(*count);
        }
        if (const auto mistake = auction::fault_in(retries)) fault(place, *mistake);
    }

    void take_skill_limit(const std::string& skill, const std::string& field, const Value& rules) {
        const auto mistake = policy_.skill_limits_[skill].take(field, rules);
        if (mistake) fault(below(below("skills", skill), field), *mistake);
    }

    Duration time_at(const std::string& place, const Value& value) {
        const auto* text = value.as<std::string>();
        const auto time = text == nullptr ? std::nullopt : parse_duration(*text);
        if (time && time->count() > 0) return *time;
        fault(place, R"(it is a time such as "30s", "12h" or "7d", at most a year)");
        return {};
    }

    // False: events have no such field.
    bool take_event_rule(const std::string& type, const std::string& field, const Value& rules) {
        const std::string place = below("events." + type, field);
        if (field == "keep") {
            policy_.keeps_[type] = time_at(place, rules[field]);
        } else if (field == "max_lag") {
            policy_.max_lags_[type] = time_at(place, rules[field]);
        } else if (field == "when_full") {
            const bool refuses = policy_.refusing_[type] = rules[field] == Value("refuse");
            if (!refuses && rules[field] != Value("drop"))
                fault(place, R"(expected "drop" or "refuse")");
        } else if (field == "notify") {
            const auto& groups = policy_.notices_[type].groups = names_at(place, rules[field]);
            if (!std::ranges::all_of(groups, is_group_name))
                fault(place, "expected names of consumer groups");
        } else if (field == "within") {
            const Duration within = policy_.notices_[type].within = time_at(place, rules[field]);
            if (rules["notify"].is_null()) fault(place, R"(it goes with "notify")");
            if (within > notice_max)
                fault(place, "expected at most 3s; a publisher can wait longer with seen_by");
        } else {
            return false;
        }
        return true;
    }

    void take_records(const Value& part) {
        const auto* records = map_at("records", part);
        if (records == nullptr) return;
        for (const auto& [prefix, rules] : *records) {
            const std::string place = "records." + prefix;
            if (!is_prefix(prefix)) return fault(place, "no valid key has this prefix");
            if (prefix.starts_with(reserved_prefix)) {
                return fault(place, "this prefix is reserved");
            }
            const auto* fields = map_at(place, rules);
            if (fields == nullptr) return;
            policy_.records_[prefix] = records_in(prefix, *fields);
        }
    }

    Records records_in(const std::string& prefix, const Value::Map& fields) {
        const std::string place = below("records", prefix);
        Records records;
        for (const auto& [field, value] : fields) {
            const std::string where = below(place, field);
            if (field == "strict") {
                const auto* flag = value.as<bool>();
                if (flag == nullptr) fault(where, "expected true or false");
                records.strict = flag != nullptr && *flag;
            } else if (field == "owners") {
                take_owners(where, value, records);
            } else if (field == "defer") {
                take_deferrals(where, value, records);
            } else if (field == "conflicts") {
                take_conflicts(where, value, records);
            } else if (field == "contract") {
                records.contract = contract_at(where, value);
            } else if (field == "ttl") {
                records.ttl = time_at(where, value);
            } else if (field == "vector") {
                take_vector(prefix, value, records);
            } else if (field == "volatile") {
                take_volatile(place, fields, records);
            } else if (field == "storage") {
                records.on_disk = value == Value("disk");
                if (!*records.on_disk && value != Value("memory"))
                    fault(where, R"(expected "disk" or "memory")");
            } else {
                unknown(where, {"strict", "owners", "defer", "conflicts", "contract", "ttl",
                                "vector", "storage", "volatile"});
            }
        }
        if (records.on_disk.value_or(false) && records.needs_values()) {
            fault(below(place, "storage"),
                  R"("disk" does not go with "strict", "vector", or a conflict rule that reads )"
                  "the values; store the long part under another prefix");
        }
        if (records.strict) return records;
        if (fields.contains("defer")) {
            fault(below(place, "defer"), "requires strict records: add \"strict\": true");
        }
        if (!records.owners.empty() && !records.owners.contains("")) {
            fault(below(place, "owners"),
                  "only fields of strict records have owners: add \"strict\": true, or name one "
                  "agent for the whole prefix");
        }
        return records;
    }

    void take_volatile(const std::string& place, const Value::Map& fields, Records& records) {
        const std::string where = below(place, "volatile");
        const auto* flag = fields.at("volatile").as<bool>();
        if (flag == nullptr) return fault(where, "expected true or false");
        if (!*flag) return;
        records.is_volatile = true;
        if (!fields.contains("ttl")) fault(where, R"(requires a "ttl", such as "2s")");
        for (const std::string other : {"strict", "conflicts", "vector", "storage"}) {
            const auto found = fields.find(other);
            if (found != fields.end() && found->second != Value(false))
                fault(where, "does not go with \"" + other + '"');
        }
    }

    void take_vector(const std::string& prefix, const Value& value, Records& records) {
        const std::string place = below(below("records", prefix), "vector");
        if (!has_only(place, value, {"field", "dimensions", "metric", "index", "ef"})) return;
        auto rule = VectorRule::parse(prefix, value);
        if (!rule) {
            if (!fault_) fault_ = std::move(rule.error());
            return;
        }
        records.vector = std::move(*rule);
        policy_.vector_prefixes_.push_back(prefix);
    }

    void take_owners(const std::string& place, const Value& value, Records& records) {
        if (value.as<std::string>() != nullptr) {
            records.owners[""] = name_at(place, value);
            return;
        }
        const auto* owners = map_at(place, value);
        if (owners == nullptr) return;
        for (const auto& [field, owner] : *owners) {
            if (field.empty()) return fault(place, "the field name is empty");
            records.owners[field] = name_at(below(place, field), owner);
        }
    }

    void take_deferrals(const std::string& place, const Value& value, Records& records) {
        const auto* list = value.as<Value::List>();
        if (list == nullptr) return fault(place, "expected a list of rules");
        for (const Value& each : *list) {
            const auto* fields = map_at(place, each);
            if (fields == nullptr) return;
            Deferral rule;
            for (const auto& [field, what] : *fields) {
                const std::string where = below(place, field);
                if (field == "agents") {
                    if (what != Value("*")) rule.agents = names_at(where, what);
                } else if (field == "to") {
                    rule.to = name_at(where, what);
                } else if (field == "while") {
                    const auto* text = what.as<std::string>();
                    const auto condition = deferral_condition(text == nullptr ? "" : *text);
                    if (!condition) return fault(where, condition.error().message);
                    rule.text = *text;
                    rule.condition = *condition;
                } else {
                    return unknown(where, {"agents", "to", "while"});
                }
            }
            if (rule.to.empty() || rule.text.empty()) {
                return fault(place, "a rule must name the agent to defer to, and a condition");
            }
            records.deferrals.push_back(std::move(rule));
        }
    }

    void take_conflicts(const std::string& place, const Value& value, Records& records) {
        const auto* fields = map_at(place, value);
        const std::vector<std::string> known{"merge",   "owner",          "priority", "negotiate",
                                             "arbiter", "arbiter_within", "escalate"};
        if (fields == nullptr || !has_only(place, value, known)) return;
        auto rule = conflict_rule_in(*fields);
        if (!rule) return fault(below(place, rule.error().field), rule.error().what);
        records.conflicts = std::move(*rule);
    }

    Policy policy_;
    std::optional<Error> fault_;
    bool has_met_unknown_ = false;  // `fault_` is about an unknown field
};

Result<Policy> Policy::parse(const Value& document) {
    return Parser().parse(document);
}

std::optional<Error> Policy::unknown_field(const Value& document) {
    Parser parser;
    const auto parsed = parser.parse(document);
    return parser.has_met_unknown() ? std::optional(parsed.error()) : std::nullopt;
}

}  // namespace starling::node
