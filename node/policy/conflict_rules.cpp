// Reads the "conflicts" object of a prefix in the policy.
#include "base/durations.hpp"
#include "node/policy/conflicts.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

namespace starling::node {
namespace {

using RuleFault = std::optional<std::string>;  // what is wrong with a field

constexpr Duration rung_time_max = std::chrono::hours{24};

constexpr auto merge_names = std::to_array<std::pair<std::string_view, Merge>>({
    {"latest", Merge::latest},
    {"max", Merge::max},
    {"min", Merge::min},
    {"union", Merge::unite},
    {"owner", Merge::owner},
    {"priority", Merge::priority},
});

RuleFault read_merge_rule(const Value& value, Merge& merge) {
    for (const auto& [name, rule] : merge_names) {
        if (value != Value(name)) continue;
        merge = rule;
        return std::nullopt;
    }
    return "expected latest, max, min, union, owner or priority";
}

RuleFault read_rule_agent(const Value& value, std::string& agent) {
    const auto* name = value.as<std::string>();
    if (name == nullptr || name->empty()) return "expected an agent name";
    agent = *name;
    return std::nullopt;
}

RuleFault read_rule_agents(const Value& value, std::vector<std::string>& agents) {
    const auto* list = value.as<Value::List>();
    if (list == nullptr || list->empty()) return "expected a list of agents, the strongest first";
    for (const Value& each : *list) {
        std::string agent;
        if (auto fault = read_rule_agent(each, agent)) return fault;
        if (std::ranges::count(agents, agent) > 0) return "it names " + agent + " twice";
        agents.push_back(std::move(agent));
    }
    return std::nullopt;
}

RuleFault read_rung_time(const Value& value, Duration& time) {
    const auto* text = value.as<std::string>();
    const auto parsed = text == nullptr ? std::nullopt : parse_duration(*text);
    if (!parsed || parsed->count() <= 0 || *parsed > rung_time_max) {
        return R"(expected a time such as "2s" or "5m", at most 24h)";
    }
    time = *parsed;
    return std::nullopt;
}

RuleFault read_conflict_field(const std::string& field, const Value& value, ConflictRule& rule) {
    if (field == "merge") return read_merge_rule(value, rule.merge);
    if (field == "owner") return read_rule_agent(value, rule.winner);
    if (field == "priority") return read_rule_agents(value, rule.priority);
    if (field == "negotiate") return read_rung_time(value, rule.negotiate);
    if (field == "arbiter") return read_rule_agent(value, rule.arbiter);
    if (field == "arbiter_within") return read_rung_time(value, rule.arbiter_within);
    if (field == "escalate") return read_rule_agent(value, rule.escalate);
    return std::nullopt;  // Policy::parse() refuses other fields
}

}  // namespace

tl::expected<ConflictRule, FieldFault> conflict_rule_in(const Value::Map& fields) {
    const auto wrong = [](std::string field, std::string what) {
        return tl::unexpected(FieldFault{std::move(field), std::move(what)});
    };
    ConflictRule rule;
    for (const auto& [field, value] : fields) {
        if (auto fault = read_conflict_field(field, value, rule)) return wrong(field, *fault);
    }
    if ((rule.merge == Merge::owner) == rule.winner.empty()) {
        return wrong("owner", R"(it goes with "merge": "owner", and names the agent that wins)");
    }
    if ((rule.merge == Merge::priority) == rule.priority.empty()) {
        return wrong("priority",
                     R"(it goes with "merge": "priority", and lists agents, the strongest first)");
    }
    if (fields.contains("arbiter_within") && rule.arbiter.empty()) {
        return wrong("arbiter_within", R"(it goes with "arbiter")");
    }
    return rule;
}

}  // namespace starling::node
