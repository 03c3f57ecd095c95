#include "base/json_schema.hpp"

#include "base/json_numbers.hpp"
#include "base/nearest.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling {
namespace {

using Fault = Schema::Fault;

constexpr std::array<std::pair<Schema::Type, std::string_view>, 8> type_names{{
    {Schema::null, "null"},
    {Schema::boolean, "a boolean"},
    {Schema::integer, "an integer"},
    {Schema::fraction, "a number with a fraction"},
    {Schema::string, "a string"},
    {Schema::array, "an array"},
    {Schema::object, "an object"},
    {Schema::bytes, "bytes"},
}};

Fault here(std::string_view rule, std::string what) {
    return {{}, '/' + std::string(rule), std::move(what)};
}

// A fault of a part, seen from what it is a part of.
std::optional<Fault> within(std::string_view step, const std::string& rule,
                            std::optional<Fault> fault) {
    if (!fault) return fault;
    fault->place = pointer_to({}, step) + fault->place;
    fault->rule = rule + fault->rule;
    return fault;
}

std::uint64_t characters_in(const std::string& text) {
    return static_cast<std::uint64_t>(std::ranges::count_if(
        text, [](char c) { return (static_cast<unsigned char>(c) & 0xC0U) != 0x80U; }));
}

std::string several(std::uint64_t count, std::string_view thing) {
    return std::to_string(count) + ' ' + std::string(thing) + (count == 1 ? "" : "s");
}

std::optional<Fault> fault_in_count(std::uint64_t count, const Schema::Count& allowed,
                                    std::string_view thing, std::string_view rule) {
    if (allowed.has(count)) return std::nullopt;
    const bool is_short = count < allowed.min;
    return here((is_short ? "min" : "max") + std::string(rule),
                "it has " + several(count, thing) + (is_short ? ", at least " : ", at most ") +
                    std::to_string(is_short ? allowed.min : allowed.max) + " are allowed");
}

std::string list_of(const Value::List& choices) {
    constexpr std::size_t shown = 5;
    std::string text;
    for (std::size_t place = 0; place < std::min(choices.size(), shown); ++place) {
        if (place > 0) text += ", ";
        text += json::in_short(choices[place]);
    }
    return choices.size() > shown ? text + ", .." : text;
}

std::string unknown_field(const std::string& name,
                          const std::map<std::string, Schema::Part, std::less<>>& fields) {
    std::vector<std::string> names;
    for (const auto& [known, part] : fields) names.push_back(known);
    const auto meant = nearest(name, names);
    return "the field is not allowed" + (meant ? ": did you mean " + *meant + "?" : std::string());
}

}  // namespace

std::string pointer_to(std::string_view place, std::string_view step) {
    std::string pointer(place);
    pointer += '/';
    for (const char c : step) {
        if (c == '~') {
            pointer += "~0";
        } else if (c == '/') {
            pointer += "~1";
        } else {
            pointer += c;
        }
    }
    return pointer;
}

Schema::Type Schema::type_of(const Value& value) {
    if (value.is_null()) return null;
    if (value.as<bool>() != nullptr) return boolean;
    if (json::is_number(value)) return json::is_whole(value) ? integer : fraction;
    if (value.as<std::string>() != nullptr) return string;
    if (value.as<Value::List>() != nullptr) return array;
    return value.as<Value::Map>() != nullptr ? object : bytes;
}

std::string Schema::names_of(std::uint8_t types) {
    constexpr std::uint8_t number = integer | fraction;
    if (types == any) return "any value";
    std::string names;
    const auto add = [&](std::string_view name) {
        if (!names.empty()) names += " or ";
        names += name;
    };
    const bool is_number = (types & number) == number;
    for (const auto& [type, name] : type_names) {
        if ((types & type) == 0 || (is_number && type == integer)) continue;
        add(is_number && type == fraction ? "a number" : name);
    }
    return names.empty() ? "nothing" : names;
}

bool Schema::takes_all() const {
    const Count every;
    const auto is_open = [&](const Count& count) {
        return count.min == every.min && count.max == every.max;
    };
    const auto all = [](const Part& part) { return part == nullptr || part->takes_all(); };
    return types == any && !has_no_twins && !choices && !constant && !minimum && !maximum &&
           !above && !below && is_open(length) && is_open(items_count) && is_open(fields_count) &&
           required.empty() && alternatives.empty() && all(items) && all(further) &&
           std::ranges::all_of(fields, [&](const auto& field) { return all(field.second); });
}

std::optional<Fault> Schema::fault_in(const Value& value) const {
    std::size_t steps = 0;
    return judge(value, steps);
}

std::optional<Fault> Schema::judge(const Value& value, std::size_t& steps) const {
    steps += 1 + (choices ? choices->size() : 0);
    if (steps > steps_max) return Fault{{}, {}, "the value is too large to validate"};
    if (types == nothing) return Fault{{}, {}, "the schema allows no value here"};
    const Type type = type_of(value);
    if ((types & type) == 0) {
        return here("type", "it is " + names_of(type) + ", not " + names_of(types));
    }
    const auto is_value = [&](const Value& choice) { return json::equal(choice, value); };
    if (choices && std::ranges::none_of(*choices, is_value)) {
        return here("enum", json::in_short(value) + " is not one of " + list_of(*choices));
    }
    if (constant && !is_value(*constant)) {
        return here("const", json::in_short(value) + " is not " + json::in_short(*constant));
    }
    if (!alternatives.empty()) {
        if (auto fault = judge_alternatives(value, steps)) return fault;
    }
    if (json::is_number(value)) return judge_number(value);
    if (const auto* text = value.as<std::string>()) {
        return fault_in_count(characters_in(*text), length, "character", "Length");
    }
    if (const auto* list = value.as<Value::List>()) return judge_list(*list, steps);
    if (const auto* map = value.as<Value::Map>()) return judge_fields(*map, steps);
    return std::nullopt;
}

// Of the alternative that was meant, if only one is for such a value.
std::optional<Fault> Schema::judge_alternatives(const Value& value, std::size_t& steps) const {
    const Type type = type_of(value);
    std::optional<Fault> told;
    std::size_t meant = 0;
    for (std::size_t place = 0; place < alternatives.size(); ++place) {
        auto fault = alternatives[place]->judge(value, steps);
        if (!fault) return std::nullopt;
        if ((alternatives[place]->types & type) == 0) continue;
        fault->rule = "/anyOf/" + std::to_string(place) + fault->rule;
        told = std::move(fault);
        ++meant;
    }
    if (meant == 1) return told;
    return here("anyOf", json::in_short(value) + " matches none of the alternatives in anyOf");
}

std::optional<Fault> Schema::judge_number(const Value& value) const {
    const auto wrong = [&](std::string_view rule, std::string_view should, const Value& bound) {
        return here(rule, json::in_short(value) + " is not " + std::string(should) + ' ' +
                              json::in_short(bound));
    };
    using json::order_of;
    if (minimum && !(order_of(value, *minimum) >= 0)) return wrong("minimum", "at least", *minimum);
    if (maximum && !(order_of(value, *maximum) <= 0)) return wrong("maximum", "at most", *maximum);
    if (above && !(order_of(value, *above) > 0)) {
        return wrong("exclusiveMinimum", "more than", *above);
    }
    if (below && !(order_of(value, *below) < 0)) {
        return wrong("exclusiveMaximum", "less than", *below);
    }
    return std::nullopt;
}

std::optional<Fault> Schema::judge_list(const Value::List& list, std::size_t& steps) const {
    if (auto fault = fault_in_count(list.size(), items_count, "item", "Items")) return fault;
    if (has_no_twins) {
        steps += list.size();
        if (const auto twin = json::twin_in(list)) {
            return here("uniqueItems", json::in_short(list[*twin]) + " appears twice");
        }
    }
    if (items == nullptr) return std::nullopt;
    for (std::size_t place = 0; place < list.size(); ++place) {
        auto fault = within(std::to_string(place), "/items", items->judge(list[place], steps));
        if (fault) return fault;
    }
    return std::nullopt;
}

std::optional<Fault> Schema::judge_fields(const Value::Map& map, std::size_t& steps) const {
    for (const std::string& name : required) {
        if (!map.contains(name)) return here("required", "it lacks the required field " + name);
    }
    if (auto fault = fault_in_count(map.size(), fields_count, "field", "Properties")) return fault;
    for (const auto& [name, value] : map) {
        const auto known = fields.find(name);
        const bool is_known = known != fields.end();
        const Part& part = is_known ? known->second : further;
        if (part == nullptr) continue;
        auto fault =
            within(name, is_known ? pointer_to("/properties", name) : "/additionalProperties",
                   part->judge(value, steps));
        if (!fault) continue;
        if (!is_known && part->types == nothing) fault->what = unknown_field(name, fields);
        return fault;
    }
    return std::nullopt;
}

}  // namespace starling
