// Schema: from a document.
#include "base/json_numbers.hpp"
#include "base/json_schema.hpp"
#include "base/nearest.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling {
namespace {

constexpr std::string_view known_keywords =
    "contracts support type, enum, const, anyOf, $ref, minimum, maximum, exclusiveMinimum, "
    "exclusiveMaximum, minLength, maxLength, items, minItems, maxItems, uniqueItems, properties, "
    "required, additionalProperties, minProperties and maxProperties";

// They say nothing about values.
constexpr auto notes = std::to_array<std::string_view>(
    {"$comment", "$defs", "$id", "contentEncoding", "contentMediaType", "contentSchema", "default",
     "definitions", "deprecated", "description", "examples", "format", "readOnly", "title",
     "writeOnly"});

// Drafts in which the known keywords mean the same.
constexpr auto drafts = std::to_array<std::string_view>(
    {"json-schema.org/draft/2020-12/schema", "json-schema.org/draft/2019-09/schema",
     "json-schema.org/draft-07/schema", "json-schema.org/draft-06/schema"});

constexpr std::array<std::pair<std::string_view, std::uint8_t>, 7> types_by_name{{
    {"null", Schema::null},
    {"boolean", Schema::boolean},
    {"integer", Schema::integer},
    {"number", Schema::integer | Schema::fraction},
    {"string", Schema::string},
    {"array", Schema::array},
    {"object", Schema::object},
}};

constexpr std::array<std::pair<std::string_view, std::optional<Value> Schema::*>, 4> bounds{{
    {"minimum", &Schema::minimum},
    {"maximum", &Schema::maximum},
    {"exclusiveMinimum", &Schema::above},
    {"exclusiveMaximum", &Schema::below},
}};

struct Counted {
    std::string_view keyword;
    Schema::Count Schema::*count;
    std::uint64_t Schema::Count::*end;
};

constexpr auto counts = std::to_array<Counted>({
    {"minLength", &Schema::length, &Schema::Count::min},
    {"maxLength", &Schema::length, &Schema::Count::max},
    {"minItems", &Schema::items_count, &Schema::Count::min},
    {"maxItems", &Schema::items_count, &Schema::Count::max},
    {"minProperties", &Schema::fields_count, &Schema::Count::min},
    {"maxProperties", &Schema::fields_count, &Schema::Count::max},
});

bool is_note(std::string_view keyword) {
    return keyword.starts_with("x-") || std::ranges::find(notes, keyword) != notes.end();
}

bool is_known_draft(std::string_view name) {
    if (name.ends_with('#')) name.remove_suffix(1);
    for (const std::string_view scheme :
         {std::string_view("https://"), std::string_view("http://")}) {
        if (name.starts_with(scheme)) name.remove_prefix(scheme.size());
    }
    return std::ranges::find(drafts, name) != drafts.end();
}

}  // namespace

// Keeps the first thing that is wrong.
class Schema::Parser {
public:
    Result<Schema> parse(const Value& document) {
        root_ = &document;
        Schema schema = schema_at({}, document, 0);
        if (fault_) return tl::unexpected(*fault_);
        return schema;
    }

private:
    void fault(const std::string& place, const std::string& what,
               std::string hint = std::string(known_keywords)) {
        if (fault_) return;
        fault_ = Error{ErrorCode::invalid, "contract_malformed",
                       (place.empty() ? "the schema" : place) + ": " + what, std::move(hint),
                       Changed::no};
        fault_->rule = place;
    }

    void unknown(const std::string& place, std::string_view keyword) {
        std::vector<std::string> known{
            "type", "enum", "const", "required", "items", "properties", "additionalProperties"};
        for (const auto& [name, bound] : bounds) known.emplace_back(name);
        for (const Counted& each : counts) known.emplace_back(each.keyword);
        const auto meant = nearest(keyword, known);
        fault(place, "contracts do not support this keyword" +
                         (meant ? ": did you mean " + *meant + "?" : std::string()));
    }

    Part part_at(const std::string& place, const Value& value, std::size_t level) {
        return std::make_shared<const Schema>(schema_at(place, value, level + 1));
    }

    Schema schema_at(const std::string& place, const Value& value, std::size_t level) {
        Schema schema;
        if (fault_) return schema;
        if (level == levels_max || ++parts_ > parts_max) {
            fault(place, "the schema is too large",
                  "use at most 4,096 subschemas, nested at most 32 levels deep");
            return schema;
        }
        if (const auto* flag = value.as<bool>()) {
            schema.types = *flag ? any : nothing;
            return schema;
        }
        const auto* keywords = value.as<Value::Map>();
        if (keywords == nullptr) fault(place, "expected an object such as {\"type\": \"string\"}");
        if (keywords == nullptr) return schema;
        if (const auto reference = keywords->find("$ref"); reference != keywords->end()) {
            return schema_of(*keywords, place, reference->second, level);
        }
        for (const auto& [keyword, what] : *keywords) {
            take(schema, keyword, pointer_to(place, keyword), what, level);
            if (fault_) break;
        }
        return schema;
    }

    // Parses the part that a $ref names. Only notes may stand beside it.
    Schema schema_of(const Value::Map& keywords, const std::string& place, const Value& reference,
                     std::size_t level) {
        const std::string here = pointer_to(place, "$ref");
        for (const auto& [keyword, what] : keywords) {
            if (keyword == "$ref" || is_note(keyword) || keyword == "$schema") continue;
            fault(pointer_to(place, keyword), "only annotations may appear beside $ref");
        }
        const auto* text = reference.as<std::string>();
        const Value* found = text == nullptr ? nullptr : part_of_root(*text);
        if (found == nullptr) {
            fault(here, json::in_short(reference) + " is not defined in this schema",
                  "use a reference such as #/$defs/order");
        } else if (std::ranges::find(followed_, *text) != followed_.end()) {
            fault(here, *text + " refers to itself, and recursive schemas are not supported",
                  "write out each level of nesting");
        }
        if (fault_) return {};
        followed_.push_back(*text);
        Schema schema = schema_at(place, *found, level);
        followed_.pop_back();
        return schema;
    }

    // "#/$defs/order"
    const Value* part_of_root(std::string_view reference) const {
        if (!reference.starts_with('#')) return nullptr;
        const Value* at = root_;
        for (std::string_view rest = reference.substr(1); !rest.empty();) {
            if (!rest.starts_with('/')) return nullptr;
            const std::size_t end = std::min(rest.find('/', 1), rest.size());
            const auto* fields = at->as<Value::Map>();
            if (fields == nullptr) return nullptr;
            const auto found = std::ranges::find_if(*fields, [&](const auto& field) {
                return pointer_to({}, field.first) == rest.substr(0, end);
            });
            if (found == fields->end()) return nullptr;
            at = &found->second;
            rest.remove_prefix(end);
        }
        return at;
    }

    void take(Schema& schema, std::string_view keyword, const std::string& place,
              const Value& value, std::size_t level) {
        if (keyword == "type") return take_types(schema, place, value);
        if (keyword == "enum") return take_choices(schema, place, value);
        if (keyword == "required") return take_required(schema, place, value);
        if (keyword == "properties") return take_fields(schema, place, value, level);
        if (keyword == "anyOf") return take_alternatives(schema, place, value, level);
        if (keyword == "uniqueItems") {
            const auto* flag = value.as<bool>();
            if (flag == nullptr) fault(place, "expected true or false");
            schema.has_no_twins = flag != nullptr && *flag;
        } else if (keyword == "const") {
            schema.constant = value;
        } else if (keyword == "items") {
            schema.items = part_at(place, value, level);
        } else if (keyword == "additionalProperties") {
            schema.further = part_at(place, value, level);
        } else if (keyword == "$schema") {
            const auto* draft = value.as<std::string>();
            if (draft == nullptr || !is_known_draft(*draft)) {
                fault(place, "contracts support only JSON Schema draft 2020-12",
                      "write https://json-schema.org/draft/2020-12/schema, or leave it out");
            }
        } else if (!take_bound(schema, keyword, place, value) &&
                   !take_count(schema, keyword, place, value) && !is_note(keyword)) {
            unknown(place, keyword);
        }
    }

    bool take_bound(Schema& schema, std::string_view keyword, const std::string& place,
                    const Value& value) {
        for (const auto& [name, bound] : bounds) {
            if (name != keyword) continue;
            schema.*bound = value;
            if (!json::is_number(value)) fault(place, "expected a number");
            return true;
        }
        return false;
    }

    bool take_count(Schema& schema, std::string_view keyword, const std::string& place,
                    const Value& value) {
        for (const Counted& each : counts) {
            if (each.keyword != keyword) continue;
            const auto count = json::whole_in(value);  // 2.0 is one, too
            if (!count || *count < 0) fault(place, "expected an integer of at least 0");
            schema.*(each.count).*(each.end) = static_cast<std::uint64_t>(count.value_or(0));
            return true;
        }
        return false;
    }

    void take_types(Schema& schema, const std::string& place, const Value& value) {
        const auto* list = value.as<Value::List>();
        const Value::List names = list == nullptr ? Value::List{value} : *list;
        schema.types = nothing;
        for (const Value& name : names) {
            const auto* text = name.as<std::string>();
            const auto* found =
                std::ranges::find(types_by_name, text == nullptr ? "" : *text,
                                  &std::pair<std::string_view, std::uint8_t>::first);
            if (found != types_by_name.end()) {
                schema.types |= found->second;
                continue;
            }
            fault(place, json::in_short(name) + " is not a valid type",
                  "use null, boolean, integer, number, string, array or object");
        }
        if (names.empty()) fault(place, "expected at least one type");
    }

    void take_choices(Schema& schema, const std::string& place, const Value& value) {
        const auto* list = value.as<Value::List>();
        if (list == nullptr) return fault(place, "expected a list of allowed values");
        if (list->size() > choices_max) return fault(place, "expected at most 1,000 values");
        schema.choices = *list;
    }

    void take_alternatives(Schema& schema, const std::string& place, const Value& value,
                           std::size_t level) {
        const auto* list = value.as<Value::List>();
        if (list == nullptr || list->empty() || list->size() > alternatives_max) {
            return fault(place, "expected a list of 1 to 32 schemas");
        }
        for (std::size_t each = 0; each < list->size(); ++each) {
            schema.alternatives.push_back(
                part_at(pointer_to(place, std::to_string(each)), (*list)[each], level));
        }
    }

    void take_required(Schema& schema, const std::string& place, const Value& value) {
        const auto* list = value.as<Value::List>();
        if (list == nullptr) return fault(place, "expected a list of field names");
        for (const Value& name : *list) {
            const auto* text = name.as<std::string>();
            if (text == nullptr) return fault(place, "expected a list of field names");
            schema.required.push_back(*text);
        }
    }

    void take_fields(Schema& schema, const std::string& place, const Value& value,
                     std::size_t level) {
        const auto* fields = value.as<Value::Map>();
        if (fields == nullptr)
            return fault(place, "expected an object with a schema for each field");
        for (const auto& [name, part] : *fields) {
            schema.fields.emplace(name, part_at(pointer_to(place, name), part, level));
        }
    }

    std::optional<Error> fault_;
    std::size_t parts_ = 0;
    const Value* root_ = nullptr;
    std::vector<std::string> followed_;  // references, each within the one before
};

Result<Schema> Schema::parse(const Value& document) {
    return Parser().parse(document);
}

}  // namespace starling
