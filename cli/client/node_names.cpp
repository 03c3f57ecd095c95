#include "cli/client/node_names.hpp"

#include "cli/client/asking.hpp"
#include "server/common/json.hpp"
#include "server/documents/fields.hpp"

#include <algorithm>
#include <array>
#include <set>

namespace starling::cli {
namespace {

constexpr auto asks_apart = std::chrono::seconds(5);
constexpr std::array<std::string_view, 4> id_fields{"node", "winner", "announcer", "elector"};
constexpr std::array<std::string_view, 8> parts{"items", "entry",    "votes", "values",
                                                "acts",  "attempts", "act",   "bids"};

}  // namespace

Value NodeNames::in(const Value& document) {
    if (const auto* list = document.as<Value::List>()) {
        Value::List named;
        for (const Value& each : *list) named.push_back(in(each));
        return named;
    }
    const auto* map = document.as<Value::Map>();
    if (map == nullptr) return document;
    Value::Map named = *map;
    for (auto& [field, value] : named) {
        const auto* text = value.as<std::string>();
        const bool is_id = text != nullptr && is_node_id(*text);
        if (is_id && std::ranges::find(id_fields, field) != id_fields.end()) {
            value = name_of(*text);
        } else if (text == nullptr && std::ranges::find(parts, field) != parts.end()) {
            value = in(value);
        }
    }
    return named;
}

std::string NodeNames::name_of(const std::string& id) {
    if (!names_.contains(id) && Clock::now() >= ask_again_) ask();
    const auto found = names_.find(id);
    return found == names_.end() || found->second.empty() ? id : found->second;
}

void NodeNames::ask() {
    ask_again_ = Clock::now() + asks_apart;
    const auto members = all_members(client_);
    if (!members) return;  // then there are ids
    std::multiset<std::string> taken;
    for (const Value& member : *members) taken.insert(text_at(member, "name"));
    for (const Value& member : *members) {
        const std::string name = text_at(member, "name");
        names_[text_at(member, "id")] = taken.count(name) == 1 ? name : "";
    }
}

}  // namespace starling::cli
