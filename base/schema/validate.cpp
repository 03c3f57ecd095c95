// Validates a value against a linked graph.
#include "base/characters.hpp"
#include "base/json_numbers.hpp"
#include "base/schema/explain.hpp"
#include "base/schema/graph.hpp"

#include <algorithm>
#include <utility>

namespace starling::schemas {
namespace {

// Which items or fields, in order, a keyword has evaluated. It is tracked only below a subschema
// with unevaluatedItems or unevaluatedProperties; elsewhere the pointer to it is null.
using Evaluated = std::vector<bool>;

void mark(Evaluated* evaluated, std::size_t index) {
    if (evaluated != nullptr) (*evaluated)[index] = true;
}

// Each check returns whether the value is valid. The first failure builds the fault, and its
// callers prepend their steps. Trials, such as the alternatives of an anyOf, build none.
class Validation {
public:
    Validation(Budget& budget, bool is_explaining)
        : budget_(budget), is_explaining_(is_explaining) {}

    bool check(const Subschema& link, const Value& value, Evaluated* evaluated) {
        const Subschema& schema = *link.target;
        if (depth_ == depth_max) budget_.exhaust();
        if (!budget_.spend(1 + schema.literal_steps)) return false;
        const Types kind = type_of(value);
        if (!check_literals(schema, value, kind)) return false;
        const bool is_cached = schema.is_referenced && evaluated == nullptr &&
                               (kind & (type::array | type::object)) != 0;
        ++depth_;
        const bool is_valid =
            is_cached ? check_cached(schema, value) : check_keywords(schema, value, evaluated);
        --depth_;
        return is_valid;
    }

    Schema::Fault take_fault() { return std::move(fault_); }

private:
    static constexpr std::size_t depth_max = 512;  // 32 in-place levels for each level of a value
    static constexpr std::size_t verdicts_max = 100'000;
    static constexpr std::uint64_t cached_from_steps = 64;
    static constexpr std::uint64_t lookup_steps = 4;

    template <class Words>
    bool fail(std::string_view rule, const Words& words) {
        if (is_explaining_) fault_ = {{}, std::string(rule), words()};
        return false;
    }

    // Adds the steps to a subschema, and to an item or field, to the fault found there.
    bool failed_in(const Subschema& link, std::optional<std::string_view> member = std::nullopt) {
        if (!is_explaining_) return false;
        fault_.rule.insert(0, link.step);
        if (member) fault_.place.insert(0, pointer_to({}, *member));
        return false;
    }

    bool check_in_place(Link link, const Value& value, Evaluated* evaluated) {
        return link == nullptr || check(*link, value, evaluated) || failed_in(*link);
    }

    // Only a trial that succeeds has evaluated anything.
    bool trial(const Subschema& link, const Value& value, Evaluated* evaluated) {
        const bool was_explaining = std::exchange(is_explaining_, false);
        Evaluated copy;
        if (evaluated != nullptr && budget_.spend(4 + evaluated->size() / 64)) copy = *evaluated;
        const bool is_valid = check(link, value, evaluated == nullptr ? nullptr : &copy);
        if (is_valid && evaluated != nullptr) *evaluated = std::move(copy);
        is_explaining_ = was_explaining;
        return is_valid;
    }

    // In a recursive union, every alternative descends into the same children. Remembering those
    // verdicts keeps the work polynomial.
    bool check_cached(const Subschema& schema, const Value& value) {
        const std::pair key(schema.id, &value);
        if (!verdicts_.empty()) budget_.spend(lookup_steps);
        const auto known = verdicts_.find(key);
        if (known != verdicts_.end() && (known->second || !is_explaining_)) return known->second;
        const std::uint64_t before = budget_.used();
        const bool is_valid = check_keywords(schema, value, nullptr);
        if (budget_.used() - before < cached_from_steps) return is_valid;
        if (verdicts_.size() == verdicts_max) verdicts_.clear();
        verdicts_.emplace(key, is_valid);
        return is_valid;
    }

    bool check_literals(const Subschema& schema, const Value& value, Types kind) {
        if (schema.types == type::nothing) {
            return fail({}, [] { return "the schema allows no value here"; });
        }
        if ((schema.types & kind) == 0) {
            return fail("/type", [&] {
                return "it is " + names_of(kind) + ", not " + names_of(schema.types);
            });
        }
        const auto is_value = [&](const Value& choice) { return json::equal(choice, value); };
        if (schema.choices && std::ranges::none_of(*schema.choices, is_value)) {
            return fail("/enum", [&] { return not_among(value, *schema.choices); });
        }
        return !schema.constant || is_value(*schema.constant) || fail("/const", [&] {
            return json::in_short(value) + " is not " + json::in_short(*schema.constant);
        });
    }

    bool check_keywords(const Subschema& schema, const Value& value, Evaluated* evaluated) {
        const auto* list = value.as<Value::List>();
        const auto* map = value.as<Value::Map>();
        if (list == nullptr && map == nullptr) {
            return check_combinations(schema, value, nullptr) && check_scalar(schema, value);
        }
        const Link rest = list != nullptr ? schema.unevaluated_items : schema.unevaluated_fields;
        Evaluated own(rest == nullptr ? 0 : list != nullptr ? list->size() : map->size());
        Evaluated* marks = rest == nullptr ? evaluated : &own;
        const bool is_valid = budget_.spend(own.size()) &&
                              check_combinations(schema, value, marks) &&
                              (list != nullptr ? check_array(schema, value, marks)
                                               : check_object(schema, value, marks));
        if (!is_valid || rest == nullptr) return is_valid;
        if (evaluated != nullptr) evaluated->assign(own.size(), true);
        return list != nullptr ? check_other_items(*rest, *list, own)
                               : check_other_fields(schema, *map, own);
    }

    // ---------------------------------------------------------------------------- combinations

    bool check_combinations(const Subschema& schema, const Value& value, Evaluated* evaluated) {
        for (const Link each : schema.references) {
            if (!check(*each, value, evaluated)) return false;
        }
        for (const Link each : schema.all_of) {
            if (!check_in_place(each, value, evaluated)) return false;
        }
        if (!schema.any_of.empty() && !check_any_of(schema, value, evaluated)) return false;
        if (!schema.one_of.empty() && !check_one_of(schema, value, evaluated)) return false;
        if (schema.negation != nullptr && trial(*schema.negation, value, nullptr)) {
            return fail("/not", [&] { return json::in_short(value) + " is excluded by not"; });
        }
        if (schema.condition == nullptr) return true;
        const bool holds = trial(*schema.condition, value, evaluated);
        return check_in_place(holds ? schema.then : schema.otherwise, value, evaluated);
    }

    bool check_any_of(const Subschema& schema, const Value& value, Evaluated* evaluated) {
        bool has_match = false;
        for (const Link each : schema.any_of) {
            if (trial(*each, value, evaluated)) has_match = true;
            if (has_match && evaluated == nullptr) break;
        }
        return has_match || explain_alternatives(schema.any_of, "anyOf", value);
    }

    bool check_one_of(const Subschema& schema, const Value& value, Evaluated* evaluated) {
        Link match = nullptr;
        for (const Link each : schema.one_of) {
            if (!trial(*each, value, evaluated)) continue;
            const Link earlier = std::exchange(match, each);
            if (earlier == nullptr) continue;
            return fail("/oneOf", [&] {
                return json::in_short(value) + " matches both " + earlier->step + " and " +
                       each->step + ", but only one alternative may match";
            });
        }
        return match != nullptr || explain_alternatives(schema.one_of, "oneOf", value);
    }

    bool explain_alternatives(const Links& alternatives, const std::string& keyword,
                              const Value& value) {
        if (!is_explaining_ || budget_.is_spent()) return false;
        const Diagnosis diagnosis = diagnose(alternatives, value);
        if (diagnosis.tag) {
            fault_ = {diagnosis.tag->place, '/' + keyword, diagnosis.tag->what};
            return false;
        }
        std::string what =
            json::in_short(value) + " matches none of the alternatives in " + keyword;
        if (!diagnosis.closest.empty()) {
            const Link first = diagnosis.closest.front();
            check_in_place(first, value, nullptr);
            if (diagnosis.closest.size() == 1) return false;
            what += " (for " + first->step + ": " + fault_.text() + ')';
        }
        fault_ = {{}, '/' + keyword, std::move(what)};
        return false;
    }

    // --------------------------------------------------------------------- numbers and strings

    bool check_scalar(const Subschema& schema, const Value& value) {
        if (json::is_number(value)) return check_number(schema, value);
        return value.as<std::string>() == nullptr || check_string(schema, value);
    }

    bool check_number(const Subschema& schema, const Value& value) {
        constexpr std::uint64_t division_steps = 8;
        const auto wrong = [&](std::string_view rule, const char* should, const Value& bound) {
            return fail(rule, [&] {
                return json::in_short(value) + " is not " + should + ' ' + json::in_short(bound);
            });
        };
        using json::order_of;
        if (schema.minimum && !(order_of(value, *schema.minimum) >= 0)) {
            return wrong("/minimum", "at least", *schema.minimum);
        }
        if (schema.maximum && !(order_of(value, *schema.maximum) <= 0)) {
            return wrong("/maximum", "at most", *schema.maximum);
        }
        if (schema.above && !(order_of(value, *schema.above) > 0)) {
            return wrong("/exclusiveMinimum", "more than", *schema.above);
        }
        if (schema.below && !(order_of(value, *schema.below) < 0)) {
            return wrong("/exclusiveMaximum", "less than", *schema.below);
        }
        if (!schema.multiple_of) return true;
        return (budget_.spend(division_steps) && json::is_multiple(value, *schema.multiple_of)) ||
               wrong("/multipleOf", "a multiple of", *schema.multiple_of);
    }

    bool check_count(std::uint64_t count, const Count& allowed, std::string_view noun,
                     std::string_view keyword) {
        if (allowed.has(count)) return true;
        if (!is_explaining_) return false;
        return fail((count < allowed.min ? "/min" : "/max") + std::string(keyword),
                    [&] { return wrong_count(count, allowed, noun); });
    }

    bool check_string(const Subschema& schema, const Value& value) {
        constexpr std::uint64_t format_steps = 16;
        const std::string& text = *value.as<std::string>();
        if (schema.length != Count{} &&
            !(budget_.spend(text.size() / 32) &&
              check_count(character_count(text), schema.length, "character", "Length"))) {
            return false;
        }
        const Format* format = schema.format;
        if (format != nullptr &&
            !(budget_.spend(format_steps + text.size() / 4) && format->accepts(text))) {
            return fail("/format", [&] {
                return json::in_short(value) + " is not a valid " + std::string(format->name) +
                       " such as " + std::string(format->example);
            });
        }
        return !schema.pattern || schema.pattern->search(text, budget_) || fail("/pattern", [&] {
            return json::in_short(value) + " does not match the pattern " +
                   json::in_short(schema.pattern->source());
        });
    }

    // ---------------------------------------------------------------------------------- arrays

    bool check_item(const Subschema& link, const Value::List& list, std::size_t index) {
        if (check(link, list[index], nullptr)) return true;
        return is_explaining_ && failed_in(link, std::to_string(index));
    }

    bool check_array(const Subschema& schema, const Value& value, Evaluated* evaluated) {
        const Value::List& list = *value.as<Value::List>();
        if (!check_count(list.size(), schema.items_count, "item", "Items")) return false;
        if (schema.has_unique_items) {
            if (!budget_.spend(4 * values_in(value))) return false;
            if (const auto twin = json::twin_in(list)) {
                return fail("/uniqueItems",
                            [&] { return json::in_short(list[*twin]) + " appears twice"; });
            }
        }
        for (std::size_t index = 0; index < list.size(); ++index) {
            const Link item = schema.for_item(index);
            if (item == nullptr) break;
            if (!check_item(*item, list, index)) return false;
            mark(evaluated, index);
        }
        return schema.contains == nullptr || check_contains(schema, list, evaluated);
    }

    bool check_contains(const Subschema& schema, const Value::List& list, Evaluated* evaluated) {
        std::uint64_t matches = 0;
        for (std::size_t index = 0; index < list.size() && !budget_.is_spent(); ++index) {
            if (!trial(*schema.contains, list[index], nullptr)) continue;
            ++matches;
            mark(evaluated, index);
        }
        if (matches == 0 && schema.contains_count.min == 1) {
            return fail("/contains", [] { return "no item matches the schema in contains"; });
        }
        return check_count(matches, schema.contains_count, "matching item", "Contains");
    }

    bool check_other_items(const Subschema& rest, const Value::List& list, const Evaluated& done) {
        for (std::size_t index = 0; index < list.size(); ++index) {
            if (!done[index] && !check_item(rest, list, index)) return false;
        }
        return true;
    }

    // --------------------------------------------------------------------------------- objects

    using Field = Value::Map::value_type;

    bool check_object(const Subschema& schema, const Value& value, Evaluated* evaluated) {
        const Value::Map& map = *value.as<Value::Map>();
        if (!check_presence(schema, map) ||
            !check_count(map.size(), schema.fields_count, "field", "Properties")) {
            return false;
        }
        for (const auto& [name, link] : schema.dependent_schemas) {
            if (!budget_.spend(1)) return false;
            if (map.contains(name) && !check_in_place(link, value, evaluated)) return false;
        }
        if (schema.fields.empty() && schema.pattern_fields.empty() && schema.further == nullptr &&
            schema.names == nullptr) {
            return true;
        }
        std::size_t index = 0;
        for (const Field& field : map) {
            if (!budget_.spend(1) || !check_name(schema, field.first)) return false;
            if (!check_field(schema, field, evaluated, index++)) return false;
        }
        return true;
    }

    bool check_presence(const Subschema& schema, const Value::Map& map) {
        const auto is_missing = [&](const std::string& name) {
            return !budget_.spend(1) || !map.contains(name);
        };
        const auto missing = std::ranges::find_if(schema.required, is_missing);
        if (missing != schema.required.end()) {
            return fail("/required", [&] { return "it lacks the required field " + *missing; });
        }
        for (const Dependency& each : schema.dependencies) {
            if (is_missing(each.field)) continue;
            const auto needed = std::ranges::find_if(each.required, is_missing);
            if (needed == each.required.end()) continue;
            return fail(each.rule, [&] {
                return "it has the field " + each.field + ", which requires the field " + *needed;
            });
        }
        return true;
    }

    bool check_name(const Subschema& schema, const std::string& name) {
        if (schema.names == nullptr) return true;
        if (budget_.spend(name.size() / 32) && check(*schema.names, name, nullptr)) return true;
        if (is_explaining_) fault_.what.insert(0, "the field name is not allowed: ");
        return failed_in(*schema.names, name);
    }

    bool check_field(const Subschema& schema, const Field& field, Evaluated* evaluated,
                     std::size_t index) {
        const auto satisfies = [&](const Subschema& link) {
            return check(link, field.second, nullptr) || failed_in(link, field.first);
        };
        const auto known = schema.fields.find(field.first);
        bool is_declared = known != schema.fields.end();
        if (is_declared && !satisfies(*known->second)) return false;
        for (const PatternField& each : schema.pattern_fields) {
            if (!each.pattern.search(field.first, budget_)) continue;
            is_declared = true;
            if (!satisfies(*each.schema)) return false;
        }
        if (!is_declared && schema.further == nullptr) return true;
        mark(evaluated, index);
        return is_declared || check_undeclared(schema, *schema.further, field);
    }

    bool check_undeclared(const Subschema& schema, const Subschema& link, const Field& field) {
        if (check(link, field.second, nullptr)) return true;
        if (is_explaining_ && link.target->types == type::nothing) {
            fault_.what = unknown_field(field.first, schema.fields);
        }
        return failed_in(link, field.first);
    }

    bool check_other_fields(const Subschema& schema, const Value::Map& map, const Evaluated& done) {
        std::size_t index = 0;
        for (const Field& field : map) {
            if (done[index++]) continue;
            if (!check_undeclared(schema, *schema.unevaluated_fields, field)) return false;
        }
        return true;
    }

    Budget& budget_;
    bool is_explaining_;
    Schema::Fault fault_;
    std::size_t depth_ = 0;
    // By subschema and value. It is only searched, so the order of addresses has no effect.
    std::map<std::pair<std::size_t, const Value*>, bool> verdicts_;
};

}  // namespace

bool accepts(const Subschema& schema, const Value& value, Budget& budget) {
    return Validation(budget, false).check(schema, value, nullptr);
}

std::optional<Schema::Fault> first_fault(const Subschema& schema, const Value& value,
                                         Budget& budget) {
    Validation validation(budget, true);
    if (validation.check(schema, value, nullptr)) return std::nullopt;
    return validation.take_fault();
}

}  // namespace starling::schemas
