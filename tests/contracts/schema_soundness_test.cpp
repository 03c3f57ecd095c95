// Compares the verdicts of the compatibility check with validation, on seeded schemas and values.
#include "base/rng.hpp"
#include "base/schema/graph.hpp"
#include "base/schema_changes.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <string>

namespace starling {
namespace {

class Chance {
public:
    explicit Chance(std::uint64_t seed) : rng_(seed, 1) {}

    // A subschema with a few keywords, so that many values match it.
    Value schema(int depth) {
        if (rng_.below(12) == 0) return rng_.below(3) != 0;
        Value::Map map;
        if (rng_.below(2) == 0) map["type"] = types();
        for (std::uint64_t n = rng_.below(4); n > 0; --n) add_keyword(map, depth);
        return map;
    }

    // The same schema with one keyword added, replaced or removed at some depth.
    Value changed(const Value& document, int depth) {
        const auto* map = document.as<Value::Map>();
        if (map == nullptr) return schema(depth);
        Value::Map next = *map;
        if (!next.empty() && depth > 0 && rng_.below(3) != 0) {
            const std::string keyword = pick(next);
            if (change_below(keyword, next[keyword], depth - 1)) return next;
        }
        const std::uint64_t way = next.empty() ? 0 : rng_.below(3);
        if (way != 0) next.erase(pick(next));
        if (way != 1) add_keyword(next, depth);
        return next;
    }

    Value value(int depth) {
        switch (rng_.below(depth == 0 ? 5 : 8)) {
            case 0:
                return {};
            case 1:
                return rng_.below(2) == 0;
            case 2:
            case 3:
                return number();
            case 4:
                return std::string(rng_.below(4), name()[0]);
            case 5: {
                Value::List list;
                for (std::uint64_t n = rng_.below(4); n > 0; --n) list.push_back(value(depth - 1));
                return list;
            }
            default: {
                Value::Map map;
                for (std::uint64_t n = rng_.below(4); n > 0; --n) map[name()] = value(depth - 1);
                return map;
            }
        }
    }

private:
    static constexpr std::array in_place{"not", "if", "then", "else"};
    static constexpr std::array for_members{
        "items",         "contains",         "additionalProperties",
        "propertyNames", "unevaluatedItems", "unevaluatedProperties"};
    static constexpr std::array with_list{"anyOf", "oneOf", "allOf", "prefixItems"};
    static constexpr std::array with_map{"properties", "patternProperties", "dependentSchemas"};
    static constexpr std::array patterns{"^a", "[ab]", "^(?!c)", "^.$"};

    template <std::size_t Size>
    const char* one_of(const std::array<const char*, Size>& words) {
        return words.at(rng_.below(Size));
    }

    // The schema of an item or a field may be the root again.
    Value member(int depth) {
        return rng_.below(8) == 0 ? Value::Map{{"$ref", "#"}} : schema(depth);
    }

    void add_assertion(Value::Map& map) {
        constexpr std::array bounds{"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"};
        constexpr std::array counts{"minLength",     "maxLength",     "minItems",    "maxItems",
                                    "minProperties", "maxProperties", "minContains", "maxContains"};
        const std::uint64_t kind = rng_.below(12);
        const char* keyword = kind < 2 ? one_of(bounds) : one_of(counts);
        if (kind < 2) map[keyword] = number();
        if (kind == 2 || kind == 3) map[keyword] = rng_.below(4);
        if (kind == 4) map["enum"] = Value::List{value(1), value(0), value(0)};
        if (kind == 5) map["const"] = value(0);
        if (kind == 6) map["pattern"] = one_of(patterns);
        if (kind == 7) map["multipleOf"] = 0.5 * static_cast<double>(1 + rng_.below(4));
        if (kind == 8) map["uniqueItems"] = true;
        if (kind == 9) map["dependentRequired"] = Value::Map{{name(), Value::List{name()}}};
        if (kind > 9) map["required"] = Value::List{name()};
    }

    void add_keyword(Value::Map& map, int depth) {
        const std::uint64_t kind = depth == 0 ? 0 : rng_.below(12);
        if (kind < 3) return add_assertion(map);
        if (kind == 3) map["if"] = schema(depth - 1);
        if (kind < 7) {
            const char* keyword = kind < 5 ? one_of(in_place) : one_of(for_members);
            map[keyword] = kind < 5 ? schema(depth - 1) : member(depth - 1);
        } else if (kind < 9) {
            Value::List all;
            for (std::uint64_t n = 1 + rng_.below(3); n > 0; --n) all.push_back(schema(depth - 1));
            map[one_of(with_list)] = all;
        } else {
            const std::string keyword = kind == 9 ? "properties" : one_of(with_map);
            map[keyword] = entries(keyword, depth - 1);
        }
    }

    Value::Map entries(const std::string& keyword, int depth) {
        Value::Map all;
        for (std::uint64_t n = 1 + rng_.below(3); n > 0; --n) {
            const std::string key = keyword == "patternProperties" ? one_of(patterns) : name();
            all[key] = keyword == "dependentSchemas" ? schema(depth) : member(depth);
        }
        return all;
    }

    bool change_below(const std::string& keyword, Value& value, int depth) {
        const auto is_in = [&](const auto& all) { return std::ranges::count(all, keyword) > 0; };
        if (is_in(with_list)) {
            Value::List list = *value.as<Value::List>();
            Value& one = list[rng_.below(list.size())];
            one = changed(one, depth);
            value = list;
        } else if (is_in(with_map)) {
            Value::Map map = *value.as<Value::Map>();
            Value& one =
                map.try_emplace(rng_.below(3) == 0 ? name() : pick(map), true).first->second;
            one = changed(one, depth);
            value = map;
        } else if (is_in(in_place) || is_in(for_members)) {
            value = changed(value, depth);
        } else {
            return false;
        }
        return true;
    }

    std::string pick(const Value::Map& map) {
        return std::next(map.begin(), static_cast<long>(rng_.below(map.size())))->first;
    }

    std::string name() { return std::string(1, "abcd"[rng_.below(4)]); }

    Value number() {
        const int whole = static_cast<int>(rng_.below(7)) - 3;
        return rng_.below(4) == 0 ? Value(whole + 0.5) : Value(whole);
    }

    Value types() {
        constexpr std::array names{"null",   "boolean", "integer", "number",
                                   "string", "array",   "object",  "object"};
        Value::List list;
        for (std::uint64_t n = 1 + rng_.below(3); n > 0; --n) {
            list.emplace_back(names.at(rng_.below(names.size())));
        }
        return list;
    }

    Rng rng_;
};

using schemas::Link;
using schemas::Links;

// Adds a subschema and those in its place. With a value, it adds only what the value was written
// for: $ref, allOf, and the first matching alternative of each union.
void gather(Link link, const Value* value, Links& all) {
    if (link == nullptr || std::ranges::count(all, link->target) > 0) return;
    const schemas::Subschema& part = *all.emplace_back(link->target);
    Links below = value == nullptr ? part.in_place() : part.references;
    below.insert(below.end(), part.all_of.begin(), part.all_of.end());
    schemas::Budget budget(Schema::steps_max);
    const auto matches = [&](Link each) {
        return value != nullptr && schemas::accepts(*each, *value, budget);
    };
    for (const Links* alternatives : {&part.any_of, &part.one_of}) {
        const auto first = std::ranges::find_if(*alternatives, matches);
        if (first != alternatives->end()) below.push_back(*first);
    }
    for (const Link each : below) gather(each, value, all);
}

bool names_field(const Links& parts, const std::string& field) {
    return std::ranges::any_of(parts, [&](Link part) {
        return part->fields.contains(field) || part->dependent_schemas.contains(field) ||
               std::ranges::count(part->required, field) > 0 ||
               std::ranges::count(part->dependencies, field, &schemas::Dependency::field) > 0;
    });
}

// Whether a value has a field that the writer's schema does not name where the reader's does. The
// compatibility check promises nothing for such a value.
bool uses_unnamed(const Value& value, const Links& writer_roots, const Links& reader_roots) {
    Links writers;
    Links readers;
    for (const Link each : writer_roots) gather(each, &value, writers);
    for (const Link each : reader_roots) gather(each, nullptr, readers);
    const auto descends = [&](const Value& inner, const auto& select) {
        std::array<Links, 2> below;
        for (const Link each : writers) std::ranges::copy(select(each), back_inserter(below[0]));
        for (const Link each : readers) std::ranges::copy(select(each), back_inserter(below[1]));
        return uses_unnamed(inner, below[0], below[1]);
    };
    const auto* list = value.as<Value::List>();
    for (std::size_t index = 0; list != nullptr && index < list->size(); ++index) {
        const auto select = [&](Link part) { return Links{part->for_item(index)}; };
        if (descends((*list)[index], select)) return true;
    }
    const auto* map = value.as<Value::Map>();
    schemas::Budget budget(Schema::steps_max);
    return map != nullptr && std::ranges::any_of(*map, [&](const auto& field) {
               const auto select = [&](Link part) { return part->for_field(field.first, budget); };
               return (names_field(readers, field.first) && !names_field(writers, field.first)) ||
                      descends(field.second, select);
           });
}

std::uint64_t seeds() {
    const char* more = std::getenv("STARLING_SEEDS");
    return more == nullptr ? 10'000 : std::strtoull(more, nullptr, 10);
}

TEST_CASE("a change that is called compatible rejects no old value", "[contracts]") {
    std::size_t compatible = 0;
    std::size_t validated = 0;
    for (std::uint64_t seed = 0; seed < seeds(); ++seed) {
        Chance chance(seed);
        const int depth = 2 + static_cast<int>(seed % 2);
        const Value document = chance.schema(depth);
        const Value next = chance.changed(document, depth);
        const Schema before = Schema::parse(document).value();
        const Schema after = Schema::parse(next).value();
        if (breach_of(before, after, {.backward = true})) continue;
        ++compatible;
        for (int n = 0; n < 40; ++n) {
            const Value value = chance.value(2);
            if (before.fault_in(value)) continue;
            ++validated;
            const auto fault = after.fault_in(value);
            if (!fault || uses_unnamed(value, {&before.root()}, {&after.root()})) continue;
            FAIL("seed " << seed << ": " << document.json() << " -> " << next.json() << " rejects "
                         << value.json() << ": " << fault->rule);
        }
    }
    CHECK(compatible > 4'000);
    CHECK(validated > 50'000);
}

TEST_CASE("an optional field can be added beside any unchanged keywords", "[contracts]") {
    for (std::uint64_t seed = 0; seed < seeds() / 5; ++seed) {
        Chance chance(seed);
        const Value drawn = chance.schema(2);
        if (drawn.as<Value::Map>() == nullptr) continue;
        // These give a meaning to a new field, or make the change reach into other keywords.
        const std::string text = drawn.json();
        constexpr std::array unsuitable{"$ref", "additionalProp", "patternProp", "propertyNames",
                                        "unevaluatedProp"};
        const auto occurs = [&](const char* word) { return text.find(word) != std::string::npos; };
        if (std::ranges::any_of(unsuitable, occurs)) continue;
        Value::Map next = *drawn.as<Value::Map>();
        const auto* known = drawn["properties"].as<Value::Map>();
        Value::Map fields = known == nullptr ? Value::Map{} : *known;
        fields["new"] = Value::Map{{"type", "string"}};
        next["properties"] = fields;
        const auto breach =
            breach_of(Schema::parse(drawn).value(), Schema::parse(next).value(), {true, true});
        if (breach) FAIL(text << " at " << breach->rule << ": " << breach->what);
    }
}

}  // namespace
}  // namespace starling
