// Reads a schema document into a graph, and refuses what validation would otherwise ignore.
#include "base/json_numbers.hpp"
#include "base/nearest.hpp"
#include "base/schema/graph.hpp"
#include "base/schema/references.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling::schemas {
namespace {

constexpr std::string_view keywords_hint =
    "starling help contract push lists the keywords; begin your own annotations with x-";
constexpr std::string_view value_hint = "correct the value at that place in the schema";
constexpr std::size_t patterns_max = 256;
constexpr std::uint64_t patterns_size_max = 250'000;
constexpr std::size_t places_bytes_max = std::size_t{16} << 20U;

// These keywords say nothing about values.
constexpr auto annotations = std::to_array<std::string_view>({"$anchor",
                                                              "$comment",
                                                              "$defs",
                                                              "$dynamicAnchor",
                                                              "$id",
                                                              "contentEncoding",
                                                              "contentMediaType",
                                                              "contentSchema",
                                                              "default",
                                                              "definitions",
                                                              "deprecated",
                                                              "description",
                                                              "discriminator",
                                                              "example",
                                                              "examples",
                                                              "id",
                                                              "markdownDescription",
                                                              "readOnly",
                                                              "title",
                                                              "writeOnly"});

constexpr auto drafts = std::to_array<std::string_view>(
    {"json-schema.org/draft/2020-12/schema", "json-schema.org/draft/2019-09/schema",
     "json-schema.org/draft-07/schema", "json-schema.org/draft-06/schema"});

template <class Meaning>
struct Named {
    std::string_view name;
    Meaning meaning;
};

template <class Meaning, std::size_t Size>
const Meaning* meaning_of(const std::array<Named<Meaning>, Size>& table, std::string_view name) {
    const auto* found = std::ranges::find(table, name, &Named<Meaning>::name);
    return found == table.end() ? nullptr : &found->meaning;
}

constexpr auto types_by_name = std::to_array<Named<Types>>({
    {"null", type::null},
    {"boolean", type::boolean},
    {"integer", type::integer},
    {"number", type::number},
    {"string", type::string},
    {"array", type::array},
    {"object", type::object},
});

constexpr auto number_keywords = std::to_array<Named<std::optional<Value> Subschema::*>>({
    {"minimum", &Subschema::minimum},
    {"maximum", &Subschema::maximum},
    {"exclusiveMinimum", &Subschema::above},
    {"exclusiveMaximum", &Subschema::below},
    {"multipleOf", &Subschema::multiple_of},
});

constexpr auto count_keywords = std::to_array<Named<Count Subschema::*>>({
    {"minLength", &Subschema::length},
    {"maxLength", &Subschema::length},
    {"minItems", &Subschema::items_count},
    {"maxItems", &Subschema::items_count},
    {"minContains", &Subschema::contains_count},
    {"maxContains", &Subschema::contains_count},
    {"minProperties", &Subschema::fields_count},
    {"maxProperties", &Subschema::fields_count},
});

constexpr auto schema_keywords = std::to_array<Named<Link Subschema::*>>({
    {"items", &Subschema::items},
    {"additionalItems", &Subschema::items},
    {"contains", &Subschema::contains},
    {"unevaluatedItems", &Subschema::unevaluated_items},
    {"additionalProperties", &Subschema::further},
    {"propertyNames", &Subschema::names},
    {"unevaluatedProperties", &Subschema::unevaluated_fields},
    {"not", &Subschema::negation},
    {"if", &Subschema::condition},
    {"then", &Subschema::then},
    {"else", &Subschema::otherwise},
});

constexpr auto list_keywords = std::to_array<Named<Links Subschema::*>>({
    {"allOf", &Subschema::all_of},
    {"anyOf", &Subschema::any_of},
    {"oneOf", &Subschema::one_of},
    {"prefixItems", &Subschema::prefix},
});

constexpr auto map_keywords = std::to_array<std::string_view>(
    {"properties", "patternProperties", "dependentRequired", "dependentSchemas", "dependencies"});

bool is_annotation(std::string_view keyword) {
    return keyword.starts_with("x-") || std::ranges::count(annotations, keyword) > 0;
}

bool is_known_draft(std::string_view name) {
    if (name.ends_with('#')) name.remove_suffix(1);
    if (name.starts_with("https://")) name.remove_prefix(8);
    if (name.starts_with("http://")) name.remove_prefix(7);
    return std::ranges::count(drafts, name) > 0;
}

// The first keyword beside $ref that restricts values.
std::optional<std::string> assertion_beside_reference(const Value::Map& keywords) {
    for (const auto& [name, value] : keywords) {
        const bool is_neutral =
            name == "$ref" || name == "$schema" || name == "format" || name == "assertFormats";
        if (!is_neutral && !is_annotation(name)) return name;
    }
    return std::nullopt;
}

std::string unknown_keyword(std::string_view keyword) {
    std::vector<std::string> known{"type",    "enum",   "const",       "required",
                                   "pattern", "format", "uniqueItems", "assertFormats"};
    known.insert(known.end(), map_keywords.begin(), map_keywords.end());
    for (const auto& each : number_keywords) known.emplace_back(each.name);
    for (const auto& each : count_keywords) known.emplace_back(each.name);
    for (const auto& each : schema_keywords) known.emplace_back(each.name);
    for (const auto& each : list_keywords) known.emplace_back(each.name);
    const auto meant = keyword.size() > 3 ? nearest(keyword, known) : std::nullopt;
    return "contracts do not support this keyword" +
           (meant ? ": did you mean " + *meant + "?" : std::string());
}

// One keyword of a subschema.
struct Keyword {
    Subschema& part;
    const Value& siblings;  // the whole subschema
    std::string_view name;
    const Value& value;
    std::string place;
    std::size_t level = 0;
};

// Keeps the first error. Definitions that nothing refers to are not read.
class DocumentReader {
public:
    DocumentReader(const Value& document, Graph& graph)
        : document_(document), graph_(graph), references_(document) {}

    std::optional<Error> read() {
        part_at({}, document_, 0);
        // Following references from a queue keeps the recursion as shallow as the document.
        for (; !unread_.empty() && !error_; unread_.pop_front()) {
            const auto& [from, target] = unread_.front();
            const Link link = &part_at(target.place, *target.value, 0);
            from->references.push_back(link);
        }
        return error_;
    }

private:
    void fail(const std::string& place, const std::string& what,
              std::string_view hint = value_hint) {
        if (!error_) error_ = malformed(place, what, std::string(hint));
    }

    Subschema& part_at(const std::string& place, const Value& value, std::size_t level) {
        if (const auto known = ids_.find(place); known != ids_.end()) {
            return graph_.parts[known->second];
        }
        places_bytes_ += place.size();
        if (level == Schema::levels_max || graph_.parts.size() == Schema::parts_max ||
            places_bytes_ > places_bytes_max) {
            fail(place, "the schema is too large",
                 "use at most 4,096 subschemas, nested at most 32 levels deep");
        }
        if (error_) return graph_.parts.front();
        Subschema& part = graph_.parts.emplace_back();
        part.id = ids_[place] = graph_.parts.size() - 1;
        part.place = place;
        if (value == Value(false)) {
            part.types = type::nothing;
            part.assertions["type"] = Value::List{};
        } else if (const auto* keywords = value.as<Value::Map>()) {
            for (const auto& [name, each] : *keywords) {
                if (!error_) take({part, value, name, each, pointer_to(place, name), level});
            }
        } else if (value != Value(true)) {
            fail(place, "expected an object such as {\"type\": \"string\"}");
        }
        return part;
    }

    Link child(const Keyword& key, const std::string& place, const Value& value) {
        Subschema& part = part_at(place, value, key.level + 1);
        part.step = place.substr(key.part.place.size());
        key.part.children.push_back(&part);
        return &part;
    }

    void take(const Keyword& key) {
        if (is_annotation(key.name)) return;
        if (key.name == "$schema") return take_draft(key);
        if (key.name == "assertFormats") return take_asserted_formats(key);
        if (key.name == "format") return take_format(key);
        if (key.name == "$ref" || key.name == "$dynamicRef") return take_reference(key);
        if (std::ranges::count(map_keywords, key.name) > 0) return take_map(key);
        if (const auto* list = meaning_of(list_keywords, key.name)) return take_list(key, *list);
        // Before draft 2020-12, a tuple has a list in `items` and the rest in `additionalItems`.
        const bool is_old_tuple = key.siblings["items"].as<Value::List>() != nullptr &&
                                  key.siblings["prefixItems"].is_null();
        if (key.name == "items" && is_old_tuple) return take_list(key, &Subschema::prefix);
        if (key.name == "additionalItems" && !is_old_tuple) return;
        if (const auto* member = meaning_of(schema_keywords, key.name)) {
            key.part.*(*member) = child(key, key.place, key.value);
            return;
        }
        key.part.assertions[std::string(key.name)] = key.value;
        take_assertion(key);
    }

    void take_assertion(const Keyword& key) {
        Subschema& part = key.part;
        if (key.name == "type") {
            take_types(key);
        } else if (key.name == "enum") {
            take_choices(key);
        } else if (key.name == "const") {
            part.constant = key.value;
            part.literal_steps += values_in(key.value) - 1;
        } else if (key.name == "required") {
            part.required = names_in(key.place, key.value);
        } else if (key.name == "pattern") {
            const auto* source = key.value.as<std::string>();
            if (source == nullptr) return fail(key.place, "expected a regular expression");
            part.pattern = pattern_at(key.place, *source);
        } else if (key.name == "uniqueItems") {
            if (key.value.as<bool>() == nullptr) fail(key.place, "expected true or false");
            part.has_unique_items = key.value == Value(true);
        } else if (const auto* number = meaning_of(number_keywords, key.name)) {
            part.*(*number) = key.value;
            if (!json::is_number(key.value)) fail(key.place, "expected a number");
            const bool is_positive = json::order_of(key.value, 0) > 0;
            if (key.name == "multipleOf" && !is_positive) fail(key.place, "expected more than 0");
        } else if (const auto* member = meaning_of(count_keywords, key.name)) {
            const auto count = json::whole_in(key.value);  // 2.0 is one, too
            if (!count || *count < 0) return fail(key.place, "expected an integer of at least 0");
            Count& bounds = part.*(*member);
            (key.name.starts_with("min") ? bounds.min : bounds.max) =
                static_cast<std::uint64_t>(*count);
        } else {
            fail(key.place, unknown_keyword(key.name), keywords_hint);
        }
    }

    void take_draft(const Keyword& key) {
        const auto* draft = key.value.as<std::string>();
        if (draft != nullptr && is_known_draft(*draft)) return;
        // Stored contracts can name any draft beside a lone $ref.
        const Value::Map& keywords = *key.siblings.as<Value::Map>();
        if (keywords.contains("$ref") && !assertion_beside_reference(keywords)) return;
        fail(key.place, "contracts support JSON Schema drafts 6, 7, 2019-09 and 2020-12",
             "write https://json-schema.org/draft/2020-12/schema, or leave it out");
    }

    void take_asserted_formats(const Keyword& key) {
        if (key.part.id != 0) {
            return fail(key.place, "assertFormats applies to the whole contract",
                        "move it to the root of the schema");
        }
        if (key.value.as<bool>() != nullptr) return;
        const auto* list = key.value.as<Value::List>();
        if (list == nullptr) return fail(key.place, "expected true, false or a list of formats");
        for (const Value& each : *list) {
            const auto* name = each.as<std::string>();
            if (name != nullptr && find_format(*name) != nullptr) continue;
            fail(key.place, "contracts cannot check the format " + json::in_short(each));
        }
    }

    void take_format(const Keyword& key) {
        const Value& asked = document_["assertFormats"];
        const auto* list = asked.as<Value::List>();
        const bool is_listed = list != nullptr && std::ranges::count(*list, key.value) > 0;
        if (!is_listed && asked != Value(true)) return;
        const auto* name = key.value.as<std::string>();
        if (name == nullptr) return fail(key.place, "expected the name of a format");
        key.part.format = find_format(*name);
        if (key.part.format != nullptr) {
            key.part.assertions["format"] = key.value;
            return;
        }
        // zod defines each of its own formats by patterns beside it.
        const bool has_pattern = !key.siblings["pattern"].is_null() ||
                                 !key.siblings["allOf"][std::size_t{0}]["pattern"].is_null();
        if (has_pattern || is_descriptive_format(*name)) return;
        fail(key.place, "contracts cannot check the format " + json::in_short(key.value),
             "add a pattern, or list the formats to check: \"assertFormats\": [\"uuid\"]");
    }

    void take_reference(const Keyword& key) {
        const auto* text = key.value.as<std::string>();
        if (text == nullptr) return fail(key.place, "expected a reference such as #/$defs/order");
        const auto* draft = document_["$schema"].as<std::string>();
        const auto beside = assertion_beside_reference(*key.siblings.as<Value::Map>());
        if (beside && draft != nullptr && draft->find("/draft-0") != std::string::npos) {
            return fail(pointer_to(key.part.place, *beside),
                        "drafts 6 and 7 ignore keywords beside $ref",
                        "put the $ref into an allOf, or declare draft 2020-12");
        }
        const auto standard = references_.resolve(key.part.place, *text);
        const auto literal = references_.resolve_literally(*text);
        const auto& target = literal ? literal : standard;
        if (!target) {
            return fail(key.place, json::in_short(key.value) + " is not defined in this schema",
                        "copy the target into $defs, and use a reference such as #/$defs/order");
        }
        if (literal && standard && literal->value != standard->value && !graph_.ambiguity) {
            graph_.ambiguity = malformed(
                key.place, *text + " can mean " + standard->place + " or " + literal->place,
                "rename one of the two definitions");
        }
        if (key.name == "$dynamicRef" && references_.is_dynamic(*text, *target->value)) {
            return fail(key.place, "several subschemas declare this $dynamicAnchor",
                        "use $ref: contracts resolve references when they are pushed");
        }
        unread_.emplace_back(&key.part, *target);
    }

    void take_types(const Keyword& key) {
        const auto* list = key.value.as<Value::List>();
        const Value::List names = list == nullptr ? Value::List{key.value} : *list;
        key.part.types = type::nothing;
        for (const Value& name : names) {
            const auto* text = name.as<std::string>();
            const Types* types = text == nullptr ? nullptr : meaning_of(types_by_name, *text);
            if (types == nullptr) {
                return fail(key.place, json::in_short(name) + " is not a valid type",
                            "use null, boolean, integer, number, string, array or object");
            }
            key.part.types |= *types;
        }
        if (names.empty()) fail(key.place, "expected at least one type");
    }

    void take_choices(const Keyword& key) {
        const auto* list = key.value.as<Value::List>();
        if (list == nullptr) return fail(key.place, "expected a list of allowed values");
        if (list->size() > Schema::choices_max) {
            return fail(key.place, "expected at most 1,000 values");
        }
        key.part.choices = *list;
        key.part.literal_steps += values_in(key.value) - 1;
    }

    void take_list(const Keyword& key, Links Subschema::*member) {
        const auto* list = key.value.as<Value::List>();
        const bool is_union = member == &Subschema::any_of || member == &Subschema::one_of;
        // zod writes an empty list for an empty tuple.
        if (list == nullptr || (list->empty() && member != &Subschema::prefix) ||
            (is_union && list->size() > Schema::alternatives_max)) {
            return fail(key.place, is_union ? "expected a list of 1 to 128 schemas"
                                            : "expected a list of schemas");
        }
        for (std::size_t index = 0; index < list->size() && !error_; ++index) {
            const std::string place = pointer_to(key.place, std::to_string(index));
            (key.part.*member).push_back(child(key, place, (*list)[index]));
        }
    }

    void take_map(const Keyword& key) {
        const auto* map = key.value.as<Value::Map>();
        if (map == nullptr)
            return fail(key.place, "expected an object with an entry for each field");
        for (const auto& [name, value] : *map) {
            if (!error_) take_entry(key, name, value);
        }
    }

    void take_entry(const Keyword& key, const std::string& name, const Value& value) {
        Subschema& part = key.part;
        const std::string place = pointer_to(key.place, name);
        const bool is_list = value.as<Value::List>() != nullptr;
        if (key.name == "properties") {
            part.fields.emplace(name, child(key, place, value));
        } else if (key.name == "patternProperties") {
            const auto pattern = pattern_at(place, name);
            if (pattern) part.pattern_fields.push_back({*pattern, child(key, place, value)});
        } else if (key.name == "dependentRequired" || (key.name == "dependencies" && is_list)) {
            const std::string rule = place.substr(part.place.size());
            part.dependencies.push_back({name, names_in(place, value), rule});
            part.assertions[rule] = value;
        } else if (!part.dependent_schemas.emplace(name, child(key, place, value)).second) {
            fail(place, "dependencies has a schema for this field too", "keep one of the two");
        }
    }

    std::vector<std::string> names_in(const std::string& place, const Value& value) {
        std::vector<std::string> names;
        const auto* list = value.as<Value::List>();
        for (std::size_t index = 0; list != nullptr && index < list->size(); ++index) {
            if (const auto* name = (*list)[index].as<std::string>()) names.push_back(*name);
        }
        if (list == nullptr || names.size() != list->size()) {
            fail(place, "expected a list of field names");
        }
        return names;
    }

    std::optional<Pattern> pattern_at(const std::string& place, const std::string& source) {
        if (const auto known = patterns_.find(source); known != patterns_.end()) {
            return known->second;
        }
        const auto pattern = Pattern::compile(source);
        if (!pattern) {
            fail(place, "the pattern " + json::in_short(source) + " is refused: " + pattern.error(),
                 "use ECMA-262 syntax without flags and backreferences");
            return std::nullopt;
        }
        patterns_.emplace(source, *pattern);
        patterns_size_ += pattern->size();
        if (patterns_.size() > patterns_max || patterns_size_ > patterns_size_max) {
            fail(place, "the patterns of the schema are too many or too large",
                 "use at most 256 different patterns, and maxLength rather than large counts");
        }
        return *pattern;
    }

    const Value& document_;
    Graph& graph_;
    References references_;
    std::optional<Error> error_;
    std::map<std::string, std::size_t> ids_;  // by place
    std::size_t places_bytes_ = 0;
    std::deque<std::pair<Subschema*, Located>> unread_;  // references and their targets
    std::map<std::string, Pattern> patterns_;
    std::uint64_t patterns_size_ = 0;
};

}  // namespace

std::optional<Error> read_document(const Value& document, Graph& graph) {
    return DocumentReader(document, graph).read();
}

}  // namespace starling::schemas
