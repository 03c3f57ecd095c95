#include "base/schema_changes.hpp"

#include "base/json_numbers.hpp"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

namespace starling {
namespace {

using json::in_short;
using json::order_of;
using Type = Schema::Type;

constexpr std::uint8_t numeric = Schema::integer | Schema::fraction;
constexpr std::uint8_t countable = Schema::null | Schema::boolean;

const Schema anything;

const Schema& of(const Schema::Part& part) {
    return part == nullptr ? anything : *part;
}

// One end of a range of numbers.
struct Bound {
    Value at;
    bool is_open = false;  // without the number itself
    std::string_view keyword;
};

using MaybeBound = std::optional<Bound>;

// The tighter one.  `sign`: 1 of lower ends, -1 of upper ones.
MaybeBound bound_of(const std::optional<Value>& closed, const std::optional<Value>& open, int sign,
                    std::array<std::string_view, 2> keywords) {
    if (!closed && !open) return std::nullopt;
    const MaybeBound inclusive = closed ? MaybeBound({*closed, false, keywords[0]}) : std::nullopt;
    const MaybeBound exclusive = open ? MaybeBound({*open, true, keywords[1]}) : std::nullopt;
    if (!inclusive) return exclusive;
    if (!exclusive) return inclusive;
    const auto order = order_of(*open, *closed);
    const bool is_tighter = sign > 0 ? order >= 0 : order <= 0;
    return is_tighter ? exclusive : inclusive;
}

MaybeBound lower_of(const Schema& schema) {
    return bound_of(schema.minimum, schema.above, 1, {"minimum", "exclusiveMinimum"});
}

MaybeBound upper_of(const Schema& schema) {
    return bound_of(schema.maximum, schema.below, -1, {"maximum", "exclusiveMaximum"});
}

// More than 0 is at least 1, if only integers count.
Bound closed_for_integers(Bound bound, int sign) {
    const auto* at = bound.at.as<std::int64_t>();
    constexpr std::int64_t edge = std::int64_t{1} << 62U;
    if (!bound.is_open || at == nullptr || *at >= edge || *at <= -edge) return bound;
    return {Value(*at + sign), false, bound.keyword};
}

// Whether all numbers within `inner` lie within `outer`.
bool lies_within(const MaybeBound& inner, const MaybeBound& outer, int sign, bool only_integers) {
    if (!outer) return true;
    if (!inner) return false;
    const Bound one = only_integers ? closed_for_integers(*inner, sign) : *inner;
    const Bound other = only_integers ? closed_for_integers(*outer, sign) : *outer;
    const auto order = order_of(one.at, other.at);
    if (order == 0) return one.is_open || !other.is_open;
    return sign > 0 ? order > 0 : order < 0;
}

// Goes down both schemas at once.
class Comparison {
public:
    Comparison(std::string_view writer, std::string_view reader)
        : writer_(writer), reader_(reader) {}

    // Whether `to` takes all that `from` takes.
    bool fits(const Schema& from, const Schema& to, const std::string& place) {
        if (to.takes_all()) return true;
        if (++steps_ > steps_max) return broken(place, "is too large", "cannot be compared");
        const std::uint8_t types = types_of(from);
        if (types == Schema::nothing) return true;
        if (auto values = values_of(from, types)) return choices_fit(*values, to, place);
        if (!from.alternatives.empty()) return alternatives_fit(from, to, place);
        if (!to.alternatives.empty()) return fits_an_alternative(from, to, types, place);
        if (to.types == Schema::nothing) return broken(place, "accepts values", "accepts none");
        if ((types & ~to.types) != 0) {
            return broken(place + "/type", "accepts " + Schema::names_of(types),
                          "accepts " + Schema::names_of(to.types));
        }
        if (to.choices)
            return broken(place + "/enum", "accepts other values too", "lists the allowed values");
        if (to.constant) {
            return broken(place + "/const", "accepts other values too",
                          "accepts " + in_short(*to.constant) + " only");
        }
        return ((types & numeric) == 0 || numbers_fit(from, to, types, place)) &&
               ((types & Schema::string) == 0 ||
                counts_fit(from.length, to.length, place, "Length")) &&
               ((types & Schema::array) == 0 || lists_fit(from, to, place)) &&
               ((types & Schema::object) == 0 || objects_fit(from, to, place));
    }

    [[nodiscard]] std::optional<Breach> take_breach() { return std::move(breach_); }

private:
    bool broken(const std::string& rule, const std::string& one, const std::string& other) {
        breach_ = Breach{rule,
                         "the " + std::string(writer_) + " schema " + one + ", the " +
                             std::string(reader_) + " one " + other,
                         false};
        return false;
    }

    // Each of them does, or what stands beside them says enough.
    bool alternatives_fit(const Schema& from, const Schema& to, const std::string& place) {
        std::set<std::string> names;
        gather_names(from, names);
        Schema beside = from;
        beside.alternatives.clear();
        if (!beside.takes_all() && fits(naming(std::move(beside), names), to, place)) return true;
        return std::ranges::all_of(from.alternatives, [&](const Schema::Part& each) {
            return fits(naming(*each, names), to, place);
        });
    }

    static void gather_names(const Schema& schema, std::set<std::string>& names) {
        for (const auto& [name, part] : schema.fields) names.insert(name);
        names.insert(schema.required.begin(), schema.required.end());
        for (const Schema::Part& each : schema.alternatives) gather_names(*each, names);
    }

    // The same schema, but that it names the fields: so they count as used (I1).
    static Schema naming(Schema schema, const std::set<std::string>& names) {
        for (const std::string& name : names) schema.fields.try_emplace(name, schema.further);
        return schema;
    }

    // Whatever the type of a value, one alternative takes it.
    bool fits_an_alternative(const Schema& from, const Schema& to, std::uint8_t types,
                             const std::string& place) {
        Schema beside = to;
        beside.alternatives.clear();
        if (!fits(from, beside, place)) return false;
        for (const std::uint8_t type :
             {std::uint8_t{Schema::null}, std::uint8_t{Schema::boolean}, numeric,
              std::uint8_t{Schema::string}, std::uint8_t{Schema::array},
              std::uint8_t{Schema::object}, std::uint8_t{Schema::bytes}}) {
            Schema part = from;
            part.types = types & type;
            if (part.types == Schema::nothing) continue;
            std::size_t meant = 0;
            const bool has_place = std::ranges::any_of(to.alternatives, [&](const auto& each) {
                if ((each->types & part.types) != 0) ++meant;
                return fits(part, *each, place);
            });
            if (has_place) continue;
            if (meant == 1) {  // say what is wrong with the one that is meant
                return std::ranges::all_of(to.alternatives, [&](const auto& each) {
                    return (each->types & part.types) == 0 || fits(part, *each, place);
                });
            }
            return broken(place + "/anyOf", "accepts " + Schema::names_of(part.types),
                          "has no alternative that covers all of it");
        }
        return true;
    }

    // Without those of which no value can be: the schema contradicts itself.
    static std::uint8_t types_of(const Schema& schema) {
        std::uint8_t types = schema.types;
        const auto drop = [&](std::uint8_t type) { types &= static_cast<std::uint8_t>(~type); };
        const auto is_empty = [](const Schema::Count& count) { return count.min > count.max; };
        if (is_empty(schema.length)) drop(Schema::string);
        if (is_empty(schema.items_count)) drop(Schema::array);
        if (is_empty(schema.fields_count)) drop(Schema::object);
        const MaybeBound low = lower_of(schema);
        const MaybeBound high = upper_of(schema);
        if (low && high && order_of(low->at, high->at) > 0) drop(numeric);
        return types;
    }

    // All values, if they can be listed.
    static std::optional<Value::List> values_of(const Schema& schema, std::uint8_t types) {
        Value::List all;
        if (schema.constant) {
            all = {*schema.constant};
        } else if (schema.choices) {
            all = *schema.choices;
        } else if ((types & ~countable) == 0) {
            all = {Value(), Value(false), Value(true)};
        } else {
            return std::nullopt;
        }
        std::erase_if(all, [&](const Value& value) { return schema.fault_in(value).has_value(); });
        return all;
    }

    bool choices_fit(const Value::List& values, const Schema& to, const std::string& place) {
        for (const Value& value : values) {
            const auto fault = to.fault_in(value);
            if (fault) return broken(place + fault->rule, "accepts " + in_short(value), "does not");
        }
        return true;
    }

    bool numbers_fit(const Schema& from, const Schema& to, std::uint8_t types,
                     const std::string& place) {
        const bool only_integers = (types & Schema::fraction) == 0;
        const MaybeBound low = lower_of(to);
        if (!lies_within(lower_of(from), low, 1, only_integers)) {
            return bound_breaks(*low, lower_of(from), place);
        }
        const MaybeBound high = upper_of(to);
        return lies_within(upper_of(from), high, -1, only_integers) ||
               bound_breaks(*high, upper_of(from), place);
    }

    bool bound_breaks(const Bound& bound, const MaybeBound& other, const std::string& place) {
        const std::string keyword(bound.keyword);
        return broken(pointer_to(place, keyword),
                      other ? "has " + std::string(other->keyword) + ' ' + in_short(other->at)
                            : "has no such bound",
                      "has " + keyword + ' ' + in_short(bound.at));
    }

    bool counts_fit(const Schema::Count& from, const Schema::Count& to, const std::string& place,
                    std::string_view keyword) {
        const auto told = [&](std::string_view end, std::uint64_t one, std::uint64_t other,
                              std::uint64_t unbounded) {
            const std::string name = std::string(end) + std::string(keyword);
            return broken(
                pointer_to(place, name),
                one == unbounded ? "has no " + name : "has " + name + ' ' + std::to_string(one),
                "has " + name + ' ' + std::to_string(other));
        };
        constexpr Schema::Count every;
        if (from.min < to.min) return told("min", from.min, to.min, every.min);
        return from.max <= to.max || told("max", from.max, to.max, every.max);
    }

    bool lists_fit(const Schema& from, const Schema& to, const std::string& place) {
        if (!counts_fit(from.items_count, to.items_count, place, "Items")) return false;
        if (to.has_no_twins && !from.has_no_twins && from.items_count.max > 1) {
            return broken(place + "/uniqueItems", "accepts duplicate items", "does not");
        }
        return from.items_count.max == 0 || fits(of(from.items), of(to.items), place + "/items");
    }

    bool objects_fit(const Schema& from, const Schema& to, const std::string& place) {
        const auto is_required = [](const Schema& schema, const std::string& name) {
            return std::ranges::find(schema.required, name) != schema.required.end();
        };
        for (const std::string& name : to.required) {
            if (is_required(from, name)) continue;
            return broken(place + "/required", "allows objects without " + name, "requires it");
        }
        Schema::Count count = from.fields_count;
        std::vector<std::string> needed = from.required;
        std::ranges::sort(needed);
        needed.erase(std::unique(needed.begin(), needed.end()), needed.end());
        count.min = std::max<std::uint64_t>(count.min, needed.size());
        const bool is_closed = of(from.further).types == Schema::nothing;
        if (is_closed) count.max = std::min<std::uint64_t>(count.max, from.fields.size());
        if (!counts_fit(count, to.fields_count, place, "Properties")) return false;
        for (const auto& [name, part] : from.fields) {
            const auto known = to.fields.find(name);
            const bool is_known = known != to.fields.end();
            const Schema& there = is_known ? of(known->second) : of(to.further);
            if (!field_fits(of(part), there, pointer_to(place + "/properties", name), is_known)) {
                return false;
            }
        }
        const bool is_open = of(from.further).takes_all();
        for (const auto& [name, part] : to.fields) {
            const bool is_unused = is_open && !is_required(from, name);  // I1
            if (from.fields.contains(name) || is_unused) continue;
            if (!fits(of(from.further), of(part), pointer_to(place + "/properties", name))) {
                return false;
            }
        }
        const std::string further = place + "/additionalProperties";
        if (!is_closed && of(to.further).types == Schema::nothing) {
            return broken(further, "allows additional fields", "allows none");
        }
        return fits(of(from.further), of(to.further), further);
    }

    bool field_fits(const Schema& from, const Schema& to, const std::string& place, bool is_known) {
        const bool is_taken = is_known || to.types != Schema::nothing;
        if (is_taken || types_of(from) == Schema::nothing) return fits(from, to, place);
        return broken(place, "has this field", "does not allow it");
    }

    static constexpr std::size_t steps_max = 20'000;  // then it is in doubt

    std::size_t steps_ = 0;
    std::string_view writer_;
    std::string_view reader_;
    std::optional<Breach> breach_;
};

std::optional<Breach> breach_between(const Schema& writer, const Schema& reader, bool is_forward) {
    Comparison comparison(is_forward ? "new" : "old", is_forward ? "old" : "new");
    if (comparison.fits(writer, reader, {})) return std::nullopt;
    auto breach = comparison.take_breach();
    if (breach) breach->is_forward = is_forward;
    return breach;
}

}  // namespace

std::optional<SchemaLevel> schema_level(std::string_view name) {
    const auto* found =
        std::ranges::find(schema_levels, name, &std::pair<std::string_view, SchemaLevel>::first);
    return found == schema_levels.end() ? std::nullopt : std::optional(found->second);
}

std::optional<Breach> breach_of(const Schema& before, const Schema& after, SchemaLevel level) {
    if (level.backward) {
        if (auto breach = breach_between(before, after, false)) return breach;
    }
    return level.forward ? breach_between(after, before, true) : std::nullopt;
}

}  // namespace starling
