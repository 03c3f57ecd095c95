// Comparison: the items of arrays and the fields of objects.
#include "base/schema/comparison.hpp"

#include <algorithm>

namespace starling::schemas {
namespace {

bool is_false(Link schema) {
    return schema != nullptr && schema->admits == type::nothing;
}

bool is_closed(Link part) {
    return is_false(part->further) && part->pattern_fields.empty();
}

bool is_restrictive(Link schema) {
    return schema != nullptr && !schema->accepts_all;
}

Link schema_for_pattern(const Subschema& part, const Pattern& pattern) {
    for (const PatternField& each : part.pattern_fields) {
        if (each.pattern.source() == pattern.source()) return each.schema;
    }
    return nullptr;
}

bool mentions(const Subschema& part, const std::string& name) {
    return part.fields.contains(name) || std::ranges::count(part.required, name) > 0 ||
           part.dependent_schemas.contains(name) ||
           std::ranges::any_of(part.dependencies, [&](const Dependency& each) {
               return each.field == name || std::ranges::count(each.required, name) > 0;
           });
}

// Whether the keywords of `to` itself evaluate all items, or all fields, that those of `from` do.
bool evaluates_as_much(const Subschema& from, const Subschema& to, Link Subschema::*keyword) {
    if (keyword == &Subschema::unevaluated_items) {
        return from.items == nullptr && from.prefix.size() <= to.prefix.size();
    }
    const auto has_field = [&](const auto& field) { return to.fields.contains(field.first); };
    const auto has_pattern = [&](const PatternField& each) {
        return schema_for_pattern(to, each.pattern) != nullptr;
    };
    return std::ranges::all_of(from.fields, has_field) &&
           std::ranges::all_of(from.pattern_fields, has_pattern) && from.further == nullptr;
}

}  // namespace

ValueSet Comparison::member_values(const ValueSet& from, const Links& reachable,
                                   const Select& select, const Select& maybe) {
    ValueSet values = prover_.members(from, select);
    const auto add = [&](Link each) {
        if (each == nullptr || !prover_.spend(1 + values.possible.size() / 32)) return;
        if (std::ranges::count(values.parts, each->target) > 0) return;
        if (std::ranges::count(values.possible, each->target) > 0) return;
        values.possible.push_back(each->target);
    };
    if (!prover_.spend(reachable.size())) return values;
    for (const Link part : reachable) {
        std::ranges::for_each(select(*part), add);
        std::ranges::for_each(maybe(*part), add);
    }
    return values;
}

bool Comparison::arrays_fit(const ValueSet& from, const Subschema& to, Place place) {
    Count count = from.count(&Subschema::items_count);
    const Links reachable = prover_.reachable(from);
    std::size_t positions = to.prefix.size();
    for (const Link part : reachable) positions = std::max(positions, part->prefix.size());
    for (const Link part : from.parts) {
        if (is_false(part->items))
            count.max = std::min<std::uint64_t>(count.max, part->prefix.size());
        if (part->contains != nullptr) count.min = std::max(count.min, part->contains_count.min);
    }
    if (!counts_fit(count, to.items_count, place, "Items")) return false;
    if (to.has_unique_items && count.max > 1 &&
        std::ranges::none_of(from.parts, &Subschema::has_unique_items)) {
        return broken(place + "/uniqueItems", "accepts duplicate items", "does not");
    }
    const Select maybe = [](const Subschema& part) {
        return Links{part.contains, part.unevaluated_items};
    };
    // The last index stands for all later ones.
    for (std::size_t index = 0; index <= positions && index < count.max; ++index) {
        const Select select = [&](const Subschema& part) { return Links{part.for_item(index)}; };
        if (to.for_item(index) == nullptr) break;
        if (!child_fits(member_values(from, reachable, select, maybe), to.for_item(index), place)) {
            return false;
        }
    }
    return contains_fits(from, to, place) &&
           (to.items != nullptr ||
            unevaluated_fits(from, to, &Subschema::unevaluated_items, place));
}

bool Comparison::contains_fits(const ValueSet& from, const Subschema& to, Place place) {
    if (to.contains == nullptr) return true;
    Count matches{0, from.count(&Subschema::items_count).max};
    for (const Link part : from.parts) {
        if (!prover_.is_same(part->contains, to.contains)) continue;
        matches = {std::max(matches.min, part->contains_count.min),
                   std::min(matches.max, part->contains_count.max)};
    }
    if (matches.min >= to.contains_count.min && matches.max <= to.contains_count.max) return true;
    return undecided(place + "/contains", "does not guarantee the same matching items",
                     "requires them");
}

// Which members are unevaluated depends on all in-place subschemas, so those must be unchanged.
bool Comparison::unevaluated_fits(const ValueSet& from, const Subschema& to,
                                  Link Subschema::*keyword, Place place) {
    const Link rest = to.*keyword;
    const auto is_unchanged = [&](Link part) {
        const Links before = part->in_place();
        const Links after = to.in_place();
        const auto is_same_keyword = [&](Link one, Link other) {
            return one->step == other->step && prover_.is_same(one, other);
        };
        return prover_.is_same(part->*keyword, rest) && evaluates_as_much(*part, to, keyword) &&
               prover_.is_same(part->contains, to.contains) &&
               part->references.size() == to.references.size() &&
               std::ranges::equal(before, after, is_same_keyword);
    };
    return !is_restrictive(rest) || std::ranges::any_of(from.parts, is_unchanged) ||
           undecided(place + rest->step, "evaluates other members", "restricts unevaluated ones");
}

bool Comparison::objects_fit(const ValueSet& from, const Subschema& to, Place place) {
    const std::set<std::string> required = from.required();
    prover_.spend(required.size() + to.required.size());
    for (const std::string& name : to.required) {
        if (required.contains(name)) continue;
        return broken(place + "/required", "allows objects without " + name, "requires it");
    }
    Count count = from.count(&Subschema::fields_count);
    count.min = std::max<std::uint64_t>(count.min, required.size());
    for (const Link part : from.parts) {
        if (is_closed(part)) count.max = std::min<std::uint64_t>(count.max, part->fields.size());
    }
    return counts_fit(count, to.fields_count, place, "Properties") &&
           named_fields_fit(from, to, place) && other_fields_fit(from, to, place) &&
           names_fit(from, to, place) && dependencies_fit(from, to, place) &&
           (to.further != nullptr ||
            unevaluated_fits(from, to, &Subschema::unevaluated_fields, place));
}

ValueSet Comparison::field_values(const ValueSet& from, const Links& reachable,
                                  const std::string& name) {
    ValueSet values = member_values(
        from, reachable,
        [&](const Subschema& part) { return part.for_field(name, prover_.budget()); },
        [](const Subschema& part) { return Links{part.unevaluated_fields}; });
    for (const Link part : from.parts) {
        if (part->names == nullptr || accepts(*part->names, name, prover_.budget())) continue;
        values.types = type::nothing;
    }
    return values;
}

bool Comparison::is_unused(const Links& reachable, const std::string& name) {
    return std::ranges::none_of(reachable, [&](Link part) {
        prover_.spend(1 + part->required.size() / 16 + part->dependencies.size());
        return mentions(*part, name) || is_restrictive(part->unevaluated_fields) ||
               is_restrictive(part->names) ||
               std::ranges::any_of(part->for_field(name, prover_.budget()), is_restrictive);
    });
}

bool Comparison::named_fields_fit(const ValueSet& from, const Subschema& to, Place place) {
    if (to.fields.empty() && to.pattern_fields.empty() && to.further == nullptr) return true;
    const Links reachable = prover_.reachable(from);
    std::set<std::string> written;
    for (const Link part : reachable) {
        for (const auto& [name, field] : part->fields) written.insert(name);
    }
    std::vector<std::string> names(written.begin(), written.end());
    for (const auto& [name, field] : to.fields) {
        if (!written.contains(name) && !is_unused(reachable, name)) names.push_back(name);
    }
    for (const std::string& name : names) {
        const ValueSet values = field_values(from, reachable, name);
        const std::string rule = pointer_to(place + "/properties", name);
        for (const Link reader : to.for_field(name, prover_.budget())) {
            if (fits(values, reader, rule)) continue;
            const bool is_forbidden = reader == to.further && is_false(reader);
            return is_forbidden && broken(rule, "has this field", "does not allow it");
        }
    }
    return true;
}

bool Comparison::other_fields_fit(const ValueSet& from, const Subschema& to, Place place) {
    for (const PatternField& each : to.pattern_fields) {
        if (!unnamed_fields_fit(from, to, &each, place)) return false;
    }
    if (!is_restrictive(to.further) || unnamed_fields_fit(from, to, nullptr, place)) return true;
    const bool has_doubt = std::ranges::any_of(from.parts, [](Link part) {
        return !part->pattern_fields.empty() || part->names != nullptr;
    });
    if (is_false(to.further)) {
        broken(place + to.further->step, "allows additional fields", "allows none");
    }
    return doubted(has_doubt);
}

// The fields that neither schema names and that match `pattern`, or no pattern of the reader.
bool Comparison::unnamed_fields_fit(const ValueSet& from, const Subschema& to,
                                    const PatternField* pattern, Place place) {
    const Link reader = pattern == nullptr ? to.further : pattern->schema;
    const ValueSet values = member_values(
        from, prover_.reachable(from),
        [&](const Subschema& part) {
            if (part.pattern_fields.empty()) return Links{part.further};
            return Links{pattern == nullptr ? nullptr : schema_for_pattern(part, pattern->pattern)};
        },
        [](const Subschema& part) {
            Links all{part.further, part.unevaluated_fields};
            for (const PatternField& each : part.pattern_fields) all.push_back(each.schema);
            return all;
        });
    if (child_fits(values, reader, place)) return true;
    // Otherwise try each subschema that a writer with patterns may apply to such a field.
    const auto covers = [&](Link part) {
        const auto pattern_fits = [&](const PatternField& each) {
            return (pattern == nullptr && schema_for_pattern(to, each.pattern) != nullptr) ||
                   child_fits(prover_.narrowed(values, each.schema), reader, place);
        };
        if (part->pattern_fields.empty()) return false;
        if (pattern != nullptr && schema_for_pattern(*part, pattern->pattern) != nullptr)
            return false;
        return (child_fits(prover_.narrowed(values, part->further), reader, place) &&
                std::ranges::all_of(part->pattern_fields, pattern_fits)) ||
               doubted(true);
    };
    return std::ranges::any_of(from.parts, covers);
}

bool Comparison::names_fit(const ValueSet& from, const Subschema& to, Place place) {
    if (to.names == nullptr) return true;
    ValueSet names = prover_.members(from, [](const Subschema& part) { return Links{part.names}; });
    names.types &= type::string;
    if (child_fits(names, to.names, place)) return true;
    const auto closed = std::ranges::find_if(from.parts, is_closed);
    if (closed == from.parts.end()) return false;
    return std::ranges::all_of((*closed)->fields, [&](const auto& field) {
        return accepts(*to.names, field.first, prover_.budget()) ||
               broken(place + to.names->step, "has the field " + field.first, "does not allow it");
    });
}

bool Comparison::dependencies_fit(const ValueSet& from, const Subschema& to, Place place) {
    if (to.dependencies.empty() && to.dependent_schemas.empty()) return true;
    const Links reachable = prover_.reachable(from);
    const auto is_absent = [&](const std::string& name) {
        return is_unused(reachable, name) || prover_.is_empty(field_values(from, reachable, name));
    };
    for (const Dependency& needed : to.dependencies) {
        if (is_absent(needed.field)) continue;
        const std::set<std::string> present = from.required(needed.field);
        prover_.spend(present.size());
        for (const std::string& name : needed.required) {
            if (present.contains(name)) continue;
            return broken(place + needed.rule, "allows " + needed.field + " without " + name,
                          "does not");
        }
    }
    for (const auto& entry : to.dependent_schemas) {
        ValueSet with_field = from;
        with_field.types &= type::object;
        for (const Link part : from.parts) {
            const auto given = part->dependent_schemas.find(entry.first);
            if (given == part->dependent_schemas.end()) continue;
            with_field = prover_.narrowed(std::move(with_field), given->second);
        }
        if (is_absent(entry.first) || child_fits(with_field, entry.second, place)) continue;
        return doubted(true);
    }
    return true;
}

}  // namespace starling::schemas
