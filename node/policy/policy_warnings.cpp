// Finds policy rules that have no effect. This is separate from Policy::parse, which must keep
// accepting every document that an earlier release stored, with the same meaning.
#include "base/condition.hpp"
#include "crdt/operation.hpp"
#include "node/kit/reserved.hpp"
#include <starling/policy.hpp>

#include <algorithm>
#include <string_view>
#include <utility>

namespace starling {
namespace {

const Value::Map& object_fields(const Value& value) {
    static const Value::Map none;
    const auto* fields = value.as<Value::Map>();
    return fields == nullptr ? none : *fields;
}

// The policy accepts one name wherever it accepts a list of names.
std::vector<std::string> listed_names(const Value& value) {
    if (const auto* name = value.as<std::string>()) return {*name};
    std::vector<std::string> names;
    if (const auto* list = value.as<Value::List>()) {
        for (const Value& each : *list) {
            if (const auto* name = each.as<std::string>()) names.push_back(*name);
        }
    }
    return names;
}

bool has_star(std::string_view name) {
    return name.find('*') != std::string_view::npos;
}

std::string in_quotes(std::string_view name) {
    return '"' + std::string(name) + '"';
}

std::string field_path(std::string_view parent, std::string_view field) {
    return std::string(parent) + '.' + std::string(field);
}

class PolicyLint {
public:
    std::vector<PolicyWarning> run(const Value& policy) {
        for (const auto& [prefix, rules] : object_fields(policy["records"]))
            check_record(prefix, rules);
        check_vectors(object_fields(policy["records"]));
        for (const auto& [type, rules] : object_fields(policy["events"])) check_events(type, rules);
        for (const std::string_view section : {"skills", "results"}) {
            for (const auto& [skill, rules] : object_fields(policy[section])) {
                check_name(field_path(section, skill), skill, "skill");
                check_reserved(field_path(section, skill), skill);
            }
        }
        for (const auto& [agent, rules] : object_fields(policy["agents"])) {
            const std::string path = field_path("agents", agent);
            check_name(path, agent, "agent");
            check_names(field_path(path, "nodes"), rules["nodes"], "node");
        }
        check_names("may_apply", policy["may_apply"], "agent");
        return std::move(found_);
    }

private:
    void reject(const std::string& path, std::string message) {
        found_.push_back({path, std::move(message), true});
    }

    void warn(const std::string& path, std::string message) {
        found_.push_back({path, std::move(message), false});
    }

    void check_blanks(const std::string& path, std::string_view name) {
        if (!name.starts_with(' ') && !name.ends_with(' ')) return;
        reject(path, in_quotes(name) + " begins or ends with a space; remove it");
    }

    void check_reserved(const std::string& path, std::string_view name) {
        if (!name.starts_with(node::reserved_prefix)) return;
        reject(path, "rules do not apply to names under starling/; remove this one");
    }

    // A name that is compared as it is written.
    void check_name(const std::string& path, std::string_view name, const std::string& kind) {
        check_blanks(path, name);
        if (name.empty()) reject(path, "the " + kind + " name is empty");
        if (!has_star(name)) return;
        reject(path, "* is not a wildcard in " + in_quotes(name) + "; name each " + kind);
    }

    void check_names(const std::string& path, const Value& names, const std::string& kind) {
        for (const std::string& name : listed_names(names)) check_name(path, name, kind);
    }

    void check_record(const std::string& prefix, const Value& rules) {
        const std::string path = field_path("records", prefix);
        check_blanks(path, prefix);
        if (has_star(prefix)) {
            const std::string stem = prefix.substr(0, prefix.find('*'));
            reject(path, "* is not a wildcard in a record prefix; " +
                             (stem.empty() ? "write a rule for each prefix"
                                           : "write " + in_quotes(stem) +
                                                 " to match every key that begins with it"));
        }
        check_owners(field_path(path, "owners"), rules["owners"]);
        check_conflicts(field_path(path, "conflicts"), rules["conflicts"],
                        rules["strict"] == Value(true));
        if (const auto* deferrals = rules["defer"].as<Value::List>()) {
            for (const Value& rule : *deferrals) check_deferral(field_path(path, "defer"), rule);
        }
    }

    void check_vectors(const Value::Map& records) {
        for (auto each = records.begin(); each != records.end(); ++each) {
            const auto& [prefix, rules] = *each;
            if (rules["vector"].is_null()) continue;
            const std::string path = field_path(field_path("records", prefix), "vector.field");
            if (const auto* field = rules["vector"]["field"].as<std::string>()) {
                check_name(path, *field, "field");
                if (field->starts_with('.')) {
                    reject(path, "expected a field name, not a path; remove the leading dot");
                } else if (field->find('.') != std::string::npos) {
                    warn(path, "this indexes a top-level field named " + in_quotes(*field) +
                                   "; a nested field cannot be indexed");
                }
            }
            for (auto inner = std::next(each);
                 inner != records.end() && inner->first.starts_with(prefix); ++inner) {
                warn(field_path("records", inner->first),
                     "a search of " + in_quotes(prefix) +
                         " leaves out these keys, because the longest prefix applies");
            }
        }
    }

    void check_owners(const std::string& path, const Value& owners) {
        check_names(path, owners, "agent");
        for (const auto& [field, owner] : object_fields(owners)) {
            const std::string place = field_path(path, field);
            check_name(place, field, "field");
            check_names(place, owner, "agent");
            if (field.starts_with('.')) {
                reject(place, "owners are set by field name, not by path; remove the leading dot");
            } else if (field.find('.') != std::string::npos) {
                warn(place, "this protects a top-level field named " + in_quotes(field) +
                                "; nested fields have no owners of their own");
            }
        }
    }

    void check_conflicts(const std::string& path, const Value& rule, bool is_strict) {
        check_names(field_path(path, "owner"), rule["owner"], "agent");
        for (const std::string_view field : {"priority", "arbiter"}) {
            check_names(field_path(path, field), rule[field], "agent");
        }
        const bool is_settled = is_strict || rule["merge"] == Value("latest");
        for (const std::string_view rung : {"negotiate", "arbiter", "escalate"}) {
            if (!is_settled || rule[rung].is_null()) continue;
            // Earlier releases accepted "escalate" everywhere.
            found_.push_back({field_path(path, rung),
                              is_strict
                                  ? "has no effect: strict keys have no concurrent values"
                                  : R"(has no effect: "merge": "latest" settles every conflict)",
                              rung != "escalate"});
        }
        if (!is_strict || rule["merge"].is_null()) return;
        // The latest write of a strict key wins anyway, so that rule is only redundant.
        found_.push_back({field_path(path, "merge"),
                          "has no effect: strict keys have no concurrent values; remove it, or "
                          "remove \"strict\"",
                          rule["merge"] != Value("latest")});
    }

    void check_deferral(const std::string& path, const Value& rule) {
        check_names(field_path(path, "to"), rule["to"], "agent");
        if (const auto* text = rule["while"].as<std::string>()) {
            const auto condition = Condition::parse(*text);
            if (!condition) reject(field_path(path, "while"), condition.error().message);
        }
        const Value& agents = rule["agents"];
        if (agents.is_null() || agents == Value("*")) return;
        const std::string place = field_path(path, "agents");
        const auto names = listed_names(agents);
        const auto is_exempt = [&](const std::string& name) { return rule["to"] == Value(name); };
        if (names.empty()) {
            reject(place, R"(an empty list defers every agent; write "*", or remove the rule)");
        } else if (std::ranges::find(names, "*") != names.end()) {
            reject(place, R"(* is not a wildcard inside a list; write "agents": "*")");
        } else if (std::ranges::all_of(names, is_exempt)) {
            reject(place, R"(has no effect: the agent in "to" never waits; name the others)");
        } else {
            check_names(place, agents, "agent");
        }
    }

    void check_events(const std::string& type, const Value& rules) {
        const std::string path = field_path("events", type);
        check_blanks(path, type);
        check_reserved(path, type);
        std::string example = type;  // of a type that it would match
        if (example.ends_with('*')) example.back() = 'x';
        if (has_star(example)) {
            reject(path, "matches no event type: * is a wildcard only at the end, as in log.*");
        } else if (example.ends_with('.') || example.ends_with('/')) {
            reject(path, "event types are not matched by prefix; write " + in_quotes(type + '*'));
        } else if (!crdt::is_key(example)) {
            reject(path,
                   "matches no event type: a type has at most 256 bytes, no control "
                   "characters and no empty segment between slashes");
        }
        check_names(field_path(path, "notify"), rules["notify"], "group");
        if (!rules["within"].is_null() && listed_names(rules["notify"]).empty()) {
            reject(field_path(path, "within"), R"(has no effect: "notify" names no group)");
        }
    }

    std::vector<PolicyWarning> found_;
};

}  // namespace

std::vector<PolicyWarning> policy_warnings(const Value& policy) {
    return PolicyLint().run(policy);
}

}  // namespace starling
