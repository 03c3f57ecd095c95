#include "server/routes/openapi/response_schemas.hpp"

#include "base/assert.hpp"
#include "server/common/words.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

namespace starling::cli {

extern const std::string_view schemas_text;  // in response_texts.cpp.in

namespace {

struct SchemaLine {
    std::string name;
    std::string type;
    std::string description;
};

struct SchemaDefinition {
    SchemaLine head;
    std::vector<SchemaLine> members{};
};

// The lines of a table without comments, and with their continuations joined.
std::vector<std::string> logical_lines(std::string_view table) {
    std::vector<std::string> lines;
    for (const std::string& line : split(table, '\n')) {
        if (line.starts_with("    ")) {
            lines.back() += line.substr(3);
        } else if (!line.starts_with('#')) {
            lines.push_back(line);
        }
    }
    return lines;
}

SchemaLine schema_line(std::string_view text) {
    const auto take_word = [&text] {
        const std::size_t end = std::min(text.find(' '), text.size());
        std::string word(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
        return word;
    };
    return {take_word(), take_word(), std::string(text)};
}

std::map<std::string, SchemaDefinition> schema_definitions() {
    std::map<std::string, SchemaDefinition> all;
    std::string last;
    for (const std::string& line : logical_lines(schemas_text)) {
        if (line.starts_with("  ...")) {
            const auto base = all.find(line.substr(5));
            STARLING_ASSERT(base != all.end());
            std::ranges::copy(base->second.members, std::back_inserter(all[last].members));
        } else if (line.starts_with("  ")) {
            all[last].members.push_back(schema_line(line.substr(2)));
        } else {
            const SchemaLine head = schema_line(line);
            last = head.name;
            const bool is_new = all.emplace(last, SchemaDefinition{head}).second;
            STARLING_ASSERT(is_new);
        }
    }
    return all;
}

Value::Map described_schema(const SchemaLine& line) {
    Value::Map schema = schema_of_type(line.type);
    schema["description"] = line.description;
    return schema;
}

Value::Map schema_or_null(Value::Map schema) {
    if (schema.contains("type") && !schema.contains("enum")) {
        schema["type"] = Value::List{schema.at("type"), "null"};
        return schema;
    }
    return {{"anyOf", Value::List{std::move(schema), Value::Map{{"type", "null"}}}}};
}

Value::Map object_schema(const SchemaDefinition& definition) {
    Value::Map properties;
    Value::List required;
    for (const SchemaLine& member : definition.members) {
        const std::string name = member.name.substr(0, member.name.find('?'));
        const bool is_new = properties.emplace(name, described_schema(member)).second;
        if (is_new && name == member.name) required.emplace_back(name);
    }
    Value::Map schema = described_schema(definition.head);
    schema["properties"] = std::move(properties);
    if (!required.empty()) schema["required"] = std::move(required);
    return schema;
}

// OpenAPI 3.1 has no keyword for the items of a stream, so the schema describes one event.
Value::Map stream_schema(const SchemaDefinition& definition) {
    std::vector<SchemaLine> events = definition.members;
    events.push_back({"error", "Error", "The stream failed, and ends."});
    events.push_back({"lagged", "Empty", "The client read too slowly, and should reconnect."});
    Value::List choices;
    for (const SchemaLine& event : events) {
        choices.emplace_back(object_schema({{"", "record", event.description},
                                            {{"event", "{" + event.name + "}", "The event's name."},
                                             {"data", event.type, "The data, decoded from JSON."},
                                             {"id?", "string", "The `id` line, if it has one."}}}));
    }
    return {{"description", definition.head.description}, {"oneOf", std::move(choices)}};
}

Value::Map schema_of_word(std::string_view word) {
    if (word == "any") return {};
    if (word == "string" || word == "number") return {{"type", std::string(word)}};
    if (word == "time") return {{"type", "string"}, {"format", "date-time"}};
    if (word == "int") return {{"type", "integer"}, {"format", "int64"}};
    if (word == "bool") return {{"type", "boolean"}};
    if (word == "true" || word == "false") return {{"type", "boolean"}, {"const", word == "true"}};
    if (word == "record") return {{"type", "object"}};
    if (word == "object") return {{"type", "object"}, {"additionalProperties", true}};
    return {{"$ref", "#/components/schemas/" + std::string(word)}};
}

}  // namespace

Value::Map schema_of_type(std::string_view type) {
    if (const auto types = split(type, '|'); types.size() > 1) {
        Value::List choices;
        for (const std::string& each : types) choices.emplace_back(schema_of_type(each));
        return {{"anyOf", std::move(choices)}};
    }
    if (type.ends_with('?')) return schema_or_null(schema_of_type(type.substr(0, type.size() - 1)));
    const std::string_view inner = type.substr(1, type.size() - 2);
    if (type.starts_with('[')) return {{"type", "array"}, {"items", schema_of_type(inner)}};
    if (!type.starts_with('{')) return schema_of_word(type);
    const auto names = split(inner, ',');
    return {{"type", "string"}, {"enum", Value::List(names.begin(), names.end())}};
}

Value::Map named_schemas() {
    Value::Map schemas;
    for (const auto& [name, definition] : schema_definitions()) {
        const std::string& type = definition.head.type;
        if (type == "fragment") continue;
        schemas[name] = type == "stream"             ? stream_schema(definition)
                        : definition.members.empty() ? described_schema(definition.head)
                                                     : object_schema(definition);
    }
    return schemas;
}

std::vector<ResponseSchema> response_schemas(std::string_view lines) {
    std::vector<ResponseSchema> responses;
    for (const std::string& text : split(lines, '\n')) {
        const bool has_status = text.find_first_of("12345") == 0;
        const SchemaLine line = schema_line(has_status ? text : "200 " + text);
        const Value schema = line.type == "none" ? Value() : Value(schema_of_type(line.type));
        responses.push_back({line.name, schema, line.description});
    }
    return responses;
}

}  // namespace starling::cli
