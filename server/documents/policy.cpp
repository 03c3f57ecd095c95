#include "server/documents/policy.hpp"

#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include <starling/policy.hpp>

#include <utility>

namespace starling::cli {
namespace {

Value change_at(const std::string& path, const Value* before, const Value* after) {
    Value::Map change{{"field", path}};
    if (before != nullptr) change["before"] = *before;
    if (after != nullptr) change["after"] = *after;
    return change;
}

const Value* member_in(const Value::Map* fields, const std::string& name) {
    if (fields == nullptr) return nullptr;
    const auto found = fields->find(name);
    return found == fields->end() ? nullptr : &found->second;
}

void compare_fields(const std::string& path, const Value* before, const Value* after,
                    Value::List& changes) {
    if (before != nullptr && after != nullptr && *before == *after) return;
    const auto* old = before == nullptr ? nullptr : before->as<Value::Map>();
    const auto* next = after == nullptr ? nullptr : after->as<Value::Map>();
    Value::Map names = old == nullptr ? Value::Map{} : *old;
    if (next != nullptr) names.insert(next->begin(), next->end());
    // "owners" can change between a name and an object. An empty rule hides a shorter prefix.
    const bool has_scalar =
        (before != nullptr && old == nullptr) || (after != nullptr && next == nullptr);
    if (has_scalar || names.empty()) return changes.push_back(change_at(path, before, after));
    for (const auto& [name, value] : names) {
        std::string place = path;
        if (!place.empty()) place += '.';
        place += name;
        compare_fields(place, member_in(old, name), member_in(next, name), changes);
    }
}

}  // namespace

Value::List policy_changes(const Value& before, const Value& after) {
    Value::List changes;
    compare_fields({}, &before, &after, changes);
    return changes;
}

Value::List policy_removals(const Value& before, const Value& after) {
    Value::List removals;
    for (const DroppedRule& each : dropped_rules(before, after)) {
        removals.emplace_back(Value::Map{{"field", each.field}, {"before", each.before}});
    }
    return removals;
}

std::string policy_changes_text(const Value::List& changes) {
    std::string text;
    for (const Value& change : changes) {
        const Value& before = at(change, "before");
        const Value& after = at(change, "after");
        text += printable(text_at(change, "field")) + ": ";
        text += before.is_null() ? "none" : json_text(before);
        text += " -> " + (after.is_null() ? "none" : json_text(after)) + '\n';
    }
    return text;
}

Value::List policy_warning_items(const Value& policy) {
    Value::List items;
    for (const PolicyWarning& each : policy_warnings(policy)) {
        items.emplace_back(Value::Map{{"field", each.field}, {"message", each.message}});
    }
    return items;
}

}  // namespace starling::cli
