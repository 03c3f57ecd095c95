// Finds the rules that one policy has and another lacks.
#include <starling/policy.hpp>

#include <algorithm>
#include <utility>

namespace starling {
namespace {

// The policy accepts one name wherever it accepts a list of names.
Value::List listed_rules(const Value& value) {
    const auto* list = value.as<Value::List>();
    return list == nullptr ? Value::List{value} : *list;
}

// A prefix inherits nothing, so a new one replaces the rule that has applied to its keys so far.
Value with_new_prefixes(const Value& before, const Value& after) {
    const auto* old = before["records"].as<Value::Map>();
    const auto* next = after["records"].as<Value::Map>();
    if (old == nullptr || next == nullptr) return before;
    Value::Map records = *old;
    for (const auto& [prefix, rules] : *next) {
        for (std::size_t size = prefix.size(); size > 0 && !records.contains(prefix); --size) {
            const auto covering = old->find(prefix.substr(0, size));
            if (covering != old->end()) records[prefix] = covering->second;
        }
    }
    Value::Map policy = *before.as<Value::Map>();
    policy["records"] = std::move(records);
    return policy;
}

void find_dropped(const std::string& path, const Value& before, const Value& after,
                  std::vector<DroppedRule>& dropped) {
    const auto* fields = before.as<Value::Map>();
    const bool has_fields = after.as<Value::Map>() != nullptr;
    if (fields != nullptr && (has_fields || after.is_null())) {
        for (const auto& [name, rule] : *fields) {
            const std::string place = path.empty() ? name : path + '.' + name;
            // An empty rule for records hides that of a shorter prefix.
            if (path == "records" && rule == Value(Value::Map{}) && after[name].is_null()) {
                dropped.push_back({place, rule});
            }
            find_dropped(place, rule, after[name], dropped);
        }
    } else if (after.is_null() || has_fields || fields != nullptr) {
        // "owners" can change between a name and an object.
        if (!before.is_null()) dropped.push_back({path, before});
    } else if (before.as<Value::List>() != nullptr || after.as<Value::List>() != nullptr) {
        const Value::List kept = listed_rules(after);
        Value::List gone = listed_rules(before);
        std::erase_if(gone, [&](const Value& each) { return std::ranges::count(kept, each) > 0; });
        if (!gone.empty()) dropped.push_back({path, std::move(gone)});
    }
}

}  // namespace

std::vector<DroppedRule> dropped_rules(const Value& before, const Value& after) {
    std::vector<DroppedRule> dropped;
    find_dropped({}, with_new_prefixes(before, after), after, dropped);
    return dropped;
}

}  // namespace starling
