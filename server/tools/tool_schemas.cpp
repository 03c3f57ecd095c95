// The JSON Schemas of the tools' arguments and results.
#include "server/common/json.hpp"
#include "server/routes/openapi/response_schemas.hpp"
#include "server/tools/tools.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace starling::cli {
namespace {

std::string_view kind_name(Field::Kind kind) {
    switch (kind) {
        case Field::text:
        case Field::moment:
            return "string";
        case Field::texts:
        case Field::maps:
            return "array";
        case Field::number:
        case Field::duration:
            return "integer";
        case Field::flag:
            return "boolean";
        case Field::object:
            return "object";
        case Field::value:
            return "any JSON";
    }
    return "";
}

std::string_view type_name(const Tool& tool, const ToolField& field) {
    if (field.type == "number") return field.type;
    return field.name == tool.object_field ? "object" : kind_name(field.kind);
}

// These functions read the notation of Tool::output, and remove what they read from `text`.
bool skip_sign(std::string_view& text, char sign) {
    const bool found = text.starts_with(sign);
    if (found) text.remove_prefix(1);
    return found;
}

std::string take_until(std::string_view& text, std::string_view ends) {
    std::string word(text.substr(0, text.find_first_of(ends)));
    text.remove_prefix(word.size());
    return word;
}

Value::Map take_members(std::string_view& text);

Value::Map take_type(std::string_view& text) {
    if (skip_sign(text, '(')) return take_members(text);
    if (skip_sign(text, '[')) {
        Value::Map items = take_type(text);
        skip_sign(text, ']');
        return {{"type", "array"}, {"items", std::move(items)}};
    }
    const std::string word = take_until(text, " )]");
    if (word == "int") return {{"type", "integer"}};
    if (word == "null") return {{"type", "null"}};
    return schema_of_type(word);
}

Value::Map take_members(std::string_view& text) {
    Value::Map properties;
    Value::List required;
    while (!text.empty() && !skip_sign(text, ')')) {
        const std::string name = take_until(text, " ?:)");
        if (!skip_sign(text, '?')) required.emplace_back(name);
        properties[name] = skip_sign(text, ':') ? take_type(text) : schema_of_type("string");
        skip_sign(text, ' ');
    }
    Value::Map schema{{"type", "object"}, {"properties", std::move(properties)}};
    if (!required.empty()) schema["required"] = std::move(required);
    return schema;
}

// Every argument names its types: clients send an argument without one as a string.
Value::Map argument_schema(const Tool& tool, const ToolField& field) {
    Value::Map schema{{"type", std::string(type_name(tool, field))}};
    if (field.kind == Field::value && field.name != tool.object_field)
        schema = schema_of_any_json();
    if (field.kind == Field::texts) schema["items"] = Value::Map{{"type", "string"}};
    if (std::string_view type = field.type; !type.empty()) schema = take_type(type);
    if (field.range) {
        schema["minimum"] = static_cast<std::int64_t>(field.range->min);
        schema["maximum"] = static_cast<std::int64_t>(field.range->max);
    }
    if (!field.preset.is_null()) schema["default"] = field.preset;
    schema["description"] = std::string(field.help);
    return schema;
}

}  // namespace

Value::Map schema_of_any_json() {
    return {{"type", Value::List{"object", "array", "string", "number", "boolean", "null"}},
            {"items", Value::Map{}}};  // some providers reject an array type without it
}

Value::Map input_schema_of(const Tool& tool) {
    Value::Map properties;
    Value::List required;
    for (const ToolField& field : tool.fields) {
        properties.emplace(field.name, argument_schema(tool, field));
        if (field.need == Field::required) required.emplace_back(std::string(field.name));
    }
    Value::Map schema{{"type", "object"}, {"properties", std::move(properties)}};
    if (!required.empty()) schema["required"] = std::move(required);
    return schema;
}

// An array or object that is truncated becomes a string (I5 and I6).
Value::Map output_schema_of(const Tool& tool) {
    std::string_view text = tool.output;
    Value::Map schema = take_members(text);
    Value::Map properties{{"note", schema_of_type("string")},
                          {"truncated", schema_of_type("object")}};
    for (const auto& [name, member] : *schema["properties"].as<Value::Map>()) {
        Value::Map widened = *member.as<Value::Map>();
        const std::string type = text_at(member, "type");
        if (type == "array" || type == "object") widened["type"] = Value::List{type, "string"};
        properties[name] = std::move(widened);
    }
    schema["properties"] = std::move(properties);
    return schema;
}

// "state_get takes key (string, required): the name of the value".
std::string tool_usage(const Tool& tool) {
    std::string usage;
    for (const ToolField& field : tool.fields) {
        std::string terms(field.type.starts_with('{') ? field.type : type_name(tool, field));
        if (field.range) terms += fmt::format(", {} to {}", field.range->min, field.range->max);
        if (!field.preset.is_null()) terms += ", default " + json_text(field.preset);
        if (field.need == Field::required) terms += ", required";
        usage += fmt::format("{}{} ({}): {}", usage.empty() ? " takes " : "; ", field.name, terms,
                             field.help);
    }
    return std::string(tool.name) + (usage.empty() ? " takes no arguments" : usage);
}

}  // namespace starling::cli
