// A parsed JSON Schema: subschemas that point to each other, with cycles where it is recursive.
//
// A subschema applies "in place" if it validates the same value as its parent: $ref, allOf, anyOf,
// oneOf, not, if, then, else and dependentSchemas.
//
// Invariants of a linked graph:
//   I1  Every cycle passes through an item or a field, so validation ends with the value.
//   I2  In-place subschemas are nested at most Schema::levels_max deep, and one value meets at most
//       applications_max of them.
//
// A linked graph is immutable, and thread safe.
#pragma once

#include "base/json_schema.hpp"
#include "base/schema/budget.hpp"
#include "base/schema/formats.hpp"
#include "base/schema/pattern.hpp"

#include <cstdint>
#include <deque>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::schemas {

// Sets of kinds of values.
using Types = unsigned;

namespace type {
inline constexpr Types nothing = 0;
inline constexpr Types null = 1;
inline constexpr Types boolean = 2;
inline constexpr Types integer = 4;
inline constexpr Types fraction = 8;  // any other number
inline constexpr Types number = integer | fraction;
inline constexpr Types string = 16;
inline constexpr Types array = 32;
inline constexpr Types object = 64;
inline constexpr Types bytes = 128;  // JSON has none, so no `type` allows them
inline constexpr Types any = 255;
}  // namespace type

[[nodiscard]] Types type_of(const Value& value);
// Such as "an integer or a string".
[[nodiscard]] std::string names_of(Types types);

// The bounds of a length or a count.
struct Count {
    std::uint64_t min = 0;
    std::uint64_t max = std::numeric_limits<std::uint64_t>::max();

    [[nodiscard]] bool has(std::uint64_t count) const { return count >= min && count <= max; }

    friend bool operator==(const Count&, const Count&) = default;
};

struct Subschema;
using Link = const Subschema*;  // null: the keyword is absent
using Links = std::vector<Link>;
using NamedLinks = std::map<std::string, Link, std::less<>>;

struct PatternField {
    Pattern pattern;
    Link schema = nullptr;
};

struct Dependency {
    std::string field;
    std::vector<std::string> required;
    std::string rule;  // such as /dependentRequired/card
};

struct Subschema {
    std::size_t id = 0;  // its index in the graph
    std::string place;   // a JSON pointer into the document
    std::string step;    // the end of `place` that leads here from the parent: /properties/sku

    Types types = type::any;
    std::optional<Value::List> choices;  // enum
    std::optional<Value> constant;
    std::uint64_t literal_steps = 0;  // the cost of comparing a value with those two

    std::optional<Value> minimum;
    std::optional<Value> maximum;
    std::optional<Value> above;  // exclusiveMinimum
    std::optional<Value> below;  // exclusiveMaximum
    std::optional<Value> multiple_of;

    Count length;  // in characters
    std::optional<Pattern> pattern;
    const Format* format = nullptr;  // only if the contract asserts it

    Count items_count;
    bool has_unique_items = false;
    Links prefix;
    Link items = nullptr;
    Link contains = nullptr;
    Count contains_count{1};
    Link unevaluated_items = nullptr;

    Count fields_count;
    std::vector<std::string> required;
    std::vector<Dependency> dependencies;
    NamedLinks fields;  // properties
    std::vector<PatternField> pattern_fields;
    Link further = nullptr;  // additionalProperties
    Link names = nullptr;    // propertyNames
    Link unevaluated_fields = nullptr;

    Links references;
    Links all_of;
    Links any_of;
    Links one_of;
    Link negation = nullptr;
    Link condition = nullptr;  // if
    Link then = nullptr;
    Link otherwise = nullptr;
    NamedLinks dependent_schemas;

    // The same keywords in a uniform shape, to recognize unchanged subschemas.
    Value::Map assertions;  // those that hold no subschema
    Links children;         // the subschemas of the others, except references

    // Set by link().
    Link target = nullptr;     // itself, or what it refers to if it has only a $ref
    Types admits = type::any;  // `types`, narrowed by the in-place subschemas
    bool accepts_all = false;  // false if in doubt
    bool is_referenced = false;

    [[nodiscard]] Links in_place() const;
    // The subschemas that apply to a field, apart from unevaluatedProperties.
    [[nodiscard]] Links for_field(const std::string& name, Budget& budget) const;

    [[nodiscard]] Link for_item(std::size_t index) const {
        return index < prefix.size() ? prefix[index] : items;
    }
};

struct Graph {
    static constexpr std::uint64_t applications_max = 16'384;

    std::deque<Subschema> parts;  // the root is first
    std::optional<Error> ambiguity;
};

// Fills an empty graph with the root and all that it uses. Error: contract_malformed.
[[nodiscard]] std::optional<Error> read_document(const Value& document, Graph& graph);
// Computes the derived members and checks the invariants. Error: contract_malformed.
[[nodiscard]] std::optional<Error> link(Graph& graph);

[[nodiscard]] Error malformed(const std::string& place, const std::string& what, std::string hint);

// The number of values in a value, itself included. A long string counts as several.
[[nodiscard]] std::uint64_t values_in(const Value& value);

// Both results are meaningless once the budget is spent.
[[nodiscard]] bool accepts(const Subschema& schema, const Value& value, Budget& budget);
[[nodiscard]] std::optional<Schema::Fault> first_fault(const Subschema& schema, const Value& value,
                                                       Budget& budget);

}  // namespace starling::schemas
