#include "base/schema/graph.hpp"

#include "base/json_numbers.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling::schemas {
namespace {

constexpr std::array<std::pair<Types, std::string_view>, 8> type_names{{
    {type::null, "null"},
    {type::boolean, "a boolean"},
    {type::integer, "an integer"},
    {type::fraction, "a number with a fraction"},
    {type::string, "a string"},
    {type::array, "an array"},
    {type::object, "an object"},
    {type::bytes, "bytes"},
}};

bool is_alias(const Subschema& part) {
    return part.references.size() == 1 && part.assertions.empty() && part.children.empty();
}

Types admitted_by_any(const Links& alternatives) {
    Types types = alternatives.empty() ? type::any : type::nothing;
    for (const Link each : alternatives) types |= each->admits;
    return types;
}

bool has_no_assertion(const Subschema& part) {
    const Count every;
    return part.types == type::any && !part.choices && !part.constant && !part.minimum &&
           !part.maximum && !part.above && !part.below && !part.multiple_of && !part.pattern &&
           part.format == nullptr && part.length == every && part.items_count == every &&
           part.fields_count == every && !part.has_unique_items && part.required.empty() &&
           part.dependencies.empty() && part.one_of.empty() && part.negation == nullptr &&
           part.contains == nullptr;
}

// Visits each subschema after those that apply in its place. It keeps its own stack, because a
// chain of references can be thousands long.
class Linker {
public:
    explicit Linker(Graph& graph) : graph_(graph), marks_(graph.parts.size()) {}

    std::optional<Error> visit(const Subschema& start) {
        Links stack{&start};
        while (!stack.empty()) {
            const Subschema& part = *stack.back();
            Mark& mark = marks_[part.id];
            if (mark.is_entered) {
                stack.pop_back();
                if (auto error = finish(graph_.parts[part.id])) return error;
                continue;
            }
            mark.is_entered = true;
            for (const Link next : part.in_place()) {
                if (marks_[next->id].is_entered && next->target == nullptr) return cycle(part);
                stack.push_back(next);
            }
        }
        return std::nullopt;
    }

private:
    struct Mark {
        bool is_entered = false;
        std::size_t depth = 1;
        std::uint64_t applications = 1;
    };

    static Error cycle(const Subschema& part) {
        return malformed(part.references.empty() ? part.place : part.place + "/$ref",
                         "the schema refers to itself without descending into the value",
                         "put the recursive $ref under properties or items");
    }

    std::optional<Error> finish(Subschema& part) {
        if (part.target != nullptr) return std::nullopt;
        Mark& mark = marks_[part.id];
        part.target = is_alias(part) ? part.references[0]->target : &part;
        for (const Link next : part.in_place()) {
            mark.depth = std::max(mark.depth, marks_[next->id].depth + (is_alias(part) ? 0 : 1));
            mark.applications += marks_[next->id].applications;
        }
        part.admits = part.types & admitted_by_any(part.any_of) & admitted_by_any(part.one_of);
        for (const Link each : part.all_of) part.admits &= each->admits;
        for (const Link each : part.references) {
            part.admits &= each->admits;
            graph_.parts[each->target->id].is_referenced = true;
        }
        if (mark.depth <= Schema::levels_max && mark.applications <= Graph::applications_max) {
            return std::nullopt;
        }
        return malformed(part.place, "too many subschemas apply to one value",
                         "let $ref, allOf, anyOf and oneOf expand to at most 16,384 subschemas "
                         "for each value, nested at most 32 levels deep");
    }

    Graph& graph_;
    std::vector<Mark> marks_;
};

}  // namespace

Types type_of(const Value& value) {
    if (value.is_null()) return type::null;
    if (value.as<bool>() != nullptr) return type::boolean;
    if (json::is_number(value)) return json::is_whole(value) ? type::integer : type::fraction;
    if (value.as<std::string>() != nullptr) return type::string;
    if (value.as<Value::List>() != nullptr) return type::array;
    return value.as<Value::Map>() != nullptr ? type::object : type::bytes;
}

std::string names_of(Types types) {
    if (types == type::any) return "any value";
    std::string names;
    const bool is_number = (types & type::number) == type::number;
    for (const auto& [one, name] : type_names) {
        if ((types & one) == 0 || (is_number && one == type::integer)) continue;
        if (!names.empty()) names += " or ";
        names += is_number && one == type::fraction ? "a number" : name;
    }
    return names.empty() ? "nothing" : names;
}

Links Subschema::in_place() const {
    Links all = references;
    for (const Links* list : {&all_of, &any_of, &one_of}) {
        all.insert(all.end(), list->begin(), list->end());
    }
    for (const Link each : {negation, condition, then, otherwise}) {
        if (each != nullptr) all.push_back(each);
    }
    for (const auto& [name, each] : dependent_schemas) all.push_back(each);
    return all;
}

Links Subschema::for_field(const std::string& name, Budget& budget) const {
    Links all;
    if (const auto known = fields.find(name); known != fields.end()) all.push_back(known->second);
    for (const PatternField& each : pattern_fields) {
        if (each.pattern.search(name, budget)) all.push_back(each.schema);
    }
    if (all.empty() && further != nullptr) all.push_back(further);
    return all;
}

std::optional<Error> link(Graph& graph) {
    Linker linker(graph);
    for (const Subschema& part : graph.parts) {
        if (auto error = linker.visit(part)) return error;
    }
    // Children mostly come after their parents. One that does not counts as restrictive.
    const auto is_open = [](Link each) { return each->accepts_all; };
    for (auto part = graph.parts.rbegin(); part != graph.parts.rend(); ++part) {
        part->accepts_all = has_no_assertion(*part) &&
                            std::ranges::all_of(part->children, is_open) &&
                            std::ranges::all_of(part->references, is_open);
    }
    return std::nullopt;
}

Error malformed(const std::string& place, const std::string& what, std::string hint) {
    Error error{ErrorCode::invalid, "contract_malformed",
                (place.empty() ? "the schema" : place) + ": " + what, std::move(hint), Changed::no};
    error.rule = place;
    return error;
}

std::uint64_t values_in(const Value& value) {
    std::uint64_t count = 1;
    if (const auto* list = value.as<Value::List>()) {
        for (const Value& item : *list) count += values_in(item);
    } else if (const auto* map = value.as<Value::Map>()) {
        for (const auto& [name, field] : *map) count += values_in(field);
    } else if (const auto* text = value.as<std::string>()) {
        count += text->size() / 256;
    }
    return count;
}

}  // namespace starling::schemas
