#include "server/routes/openapi/openapi.hpp"

#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/routes/events/cloud_events.hpp"
#include "server/routes/openapi/response_schemas.hpp"
#include "server/routes/requests/request_headers.hpp"
#include "server/routes/routes.hpp"
#include <starling/version.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <string>
#include <utility>

namespace starling::cli {
namespace {

Value::Map schema_of(Field::Kind kind) {
    switch (kind) {
        case Field::text:
            return schema_of_type("string");
        case Field::texts:
            return schema_of_type("[string]");
        case Field::number:
            return schema_of_type("int");
        case Field::flag:
            return schema_of_type("bool");
        case Field::duration:
            return {{"type", "integer"}, {"format", "int64"}, {"minimum", 0}};
        case Field::moment:
            return schema_of_type("int|string");
        case Field::value:
            return {};
        case Field::object:
            return schema_of_type("object");
        case Field::maps:
            return schema_of_type("[object]");
    }
    return {};
}

// schemas.txt lists the members of these nested objects.
Value::Map body_schema_of(const Field& field) {
    if (field.kind == Field::object && field.name == "wait") return schema_of_type("NewWait");
    if (field.kind == Field::maps && field.name == "waits") return schema_of_type("[NewWait]");
    if (field.kind == Field::maps && field.name == "runs") return schema_of_type("[Emission]");
    return schema_of(field.kind);
}

Value::Map parameter(std::string_view name, std::string_view place, bool is_required,
                     std::string_view help, Value::Map schema) {
    Value::Map described{{"name", std::string(name)},
                         {"in", std::string(place)},
                         {"required", is_required},
                         {"description", std::string(help)}};
    // A list in a query is one text with commas.
    if (text_at(Value(schema), "type") == "array") {
        described["style"] = "form";
        described["explode"] = false;
    }
    described["schema"] = std::move(schema);
    return described;
}

// "{lease}" of "/v1/leases/{lease}/renew"; empty: the path has no name.
std::string name_in_path(std::string_view path) {
    const auto open = path.find('{');
    if (open == std::string_view::npos) return {};
    return std::string(path.substr(open + 1, path.find('}') - open - 1));
}

Value::List parameters_of(const Route& route) {
    Value::List parameters;
    if (const std::string name = name_in_path(route.path); !name.empty()) {
        parameters.emplace_back(parameter(name, "path", true, "percent-encoded, a slash as %2F",
                                          schema_of(Field::text)));
    }
    for (const HeaderUse& header : headers_of(route)) {
        std::string help(header.help);
        if (!header.field.empty()) help += fmt::format("; stands for the field {}", header.field);
        parameters.emplace_back(
            parameter(header.name, "header", false, help, schema_of(Field::text)));
    }
    if (route.method != "GET" && route.method != "DELETE") return parameters;
    for (const Field& field : route.fields) {
        parameters.emplace_back(parameter(field.name, "query", field.need == Field::required,
                                          field.help, schema_of(field.kind)));
    }
    return parameters;
}

// By media type: the bodies that a route accepts besides its fields in JSON.
Value::Map other_bodies_of(const Route& route) {
    Value::Map content;
    const auto add = [&](std::string_view type, Value::Map schema, const char* help) {
        schema["description"] = help;
        content[std::string(type)] = Value::Map{{"schema", std::move(schema)}};
    };
    if (takes_merge_patch(route)) {
        add(merge_patch_type, {}, "the patch itself (RFC 7396); other fields go into the query");
    }
    if (takes_cloud_events(route)) {
        add(cloud_event_type, schema_of_type("object"), "a CloudEvent in the JSON format");
        add(cloud_event_batch_type, schema_of(Field::maps),
            "up to 256 CloudEvents; the response has an item for each");
        add("*/*", {}, "the data of a CloudEvent whose attributes are in ce- headers");
    }
    return content;
}

Value::Map body_of(const Route& route) {
    Value::Map properties;
    Value::List required;
    for (const Field& field : route.fields) {
        Value::Map schema = body_schema_of(field);
        schema["description"] = std::string(field.help);
        properties[std::string(field.name)] = std::move(schema);
        if (field.need == Field::required) required.emplace_back(std::string(field.name));
    }
    Value::Map schema{
        {"type", "object"}, {"properties", std::move(properties)}, {"additionalProperties", false}};
    const bool is_required = !required.empty();
    if (is_required) schema["required"] = std::move(required);
    Value::Map content = other_bodies_of(route);
    content["application/json"] = Value::Map{{"schema", std::move(schema)}};
    return {{"required", is_required}, {"content", std::move(content)}};
}

std::string media_type_of(const Route& route) {
    if (route.answer == Answer::events) return "text/event-stream";
    return route.answer == Answer::text ? "text/plain" : "application/json";
}

Value::Map error_content() {
    return {{"application/problem+json", Value::Map{{"schema", schema_of_type("Error")}}}};
}

Value::Map answer_of(const Route& route, const ResponseSchema& response) {
    const bool is_plain = response.description.empty();
    Value::Map answer{
        {"description", is_plain ? std::string(route.summary) : response.description}};
    if (response.schema.is_null()) return answer;
    if (response.status.starts_with('4')) {
        answer["content"] = error_content();
        return answer;
    }
    // A status of its own hides 5XX, although the server can still respond with an error.
    Value::Map content = response.status.starts_with('5') ? error_content() : Value::Map{};
    content[media_type_of(route)] = Value::Map{{"schema", response.schema}};
    answer["content"] = std::move(content);
    if (has_etag(route)) {
        const Value::Map etag{{"description", "the version, if the key holds one plain value"},
                              {"schema", schema_of(Field::text)}};
        answer["headers"] = Value::Map{{"ETag", etag}};
    }
    return answer;
}

Value::Map answers_of(const Route& route) {
    const Value::Map refusal{{"$ref", "#/components/responses/Refusal"}};
    Value::Map answers{{"4XX", refusal}, {"5XX", refusal}};
    for (const ResponseSchema& response : response_schemas(route.responses)) {
        answers[response.status] = answer_of(route, response);
    }
    if (has_etag(route)) {
        answers["304"] = Value::Map{{"description", "the key matches If-None-Match"}};
    }
    return answers;
}

// "GET /v1/tasks/{task}" is get_tasks_task.
std::string operation_id(const Route& route) {
    std::string id;
    for (const char letter : route.method)
        id += static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
    for (const std::string& part : split(route.path, '/')) {
        if (part == "v1") continue;
        id += '_';
        for (const char letter : part) {
            if (letter != '{' && letter != '}') id += letter == '-' ? '_' : letter;
        }
    }
    return id;
}

// What the route is about: the word behind /v1/.
std::string tag_of(const Route& route) {
    const auto parts = split(route.path, '/');
    return parts.front() == "v1" ? parts[1] : "health";
}

// The alternatives that let a client of a TCP port use the route.
Value::List security_of(const Route& route) {
    const RouteAccess access = route.access;
    if (access.kind == RouteAccess::open) return {};
    Value::List ways{Value::Map{{"token", Value::List{}}}};
    if (access.kind != RouteAccess::scoped) return ways;
    for (const std::string& scope : node::scope_names(access.scopes | node::scope::admin)) {
        ways.emplace_back(Value::Map{{"accessToken", Value::List{scope}}});
    }
    return ways;
}

Value::Map operation_of(const Route& route) {
    Value::Map operation{{"operationId", operation_id(route)},
                         {"summary", std::string(route.summary)},
                         {"description", std::string(route.summary)},
                         {"tags", Value::List{tag_of(route)}},
                         {"responses", answers_of(route)}};
    operation["security"] = security_of(route);
    if (Value::List parameters = parameters_of(route); !parameters.empty()) {
        operation["parameters"] = std::move(parameters);
    }
    const bool has_body = route.method != "GET" && route.method != "DELETE";
    if (has_body && !route.fields.empty()) operation["requestBody"] = body_of(route);
    return operation;
}

Value::Map components() {
    const auto bearer = [](const char* description) {
        return Value::Map{{"type", "http"}, {"scheme", "bearer"}, {"description", description}};
    };
    const Value::Map refusal{{"description", "an error"}, {"content", error_content()}};
    return {{"schemas", named_schemas()},
            {"responses", Value::Map{{"Refusal", refusal}}},
            {"securitySchemes",
             Value::Map{{"token", bearer("DIR/http.token, only on the loopback port")},
                        {"accessToken", bearer("from starling token create, with this scope")}}}};
}

}  // namespace

Value::Map openapi_document() {
    Value::Map paths;
    std::vector<std::string> tags;
    for (const Route& route : routes()) {
        std::string method(route.method);
        for (char& letter : method)
            letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
        Value::Map operations;
        if (const auto found = paths.find(route.path); found != paths.end()) {
            operations = *found->second.as<Value::Map>();
        }
        operations[method] = operation_of(route);
        paths[std::string(route.path)] = std::move(operations);
        if (std::ranges::find(tags, tag_of(route)) == tags.end()) tags.push_back(tag_of(route));
    }
    Value::List tag_list;
    for (const std::string& tag : tags) {
        tag_list.emplace_back(Value::Map{{"name", tag}, {"description", "routes about " + tag}});
    }
    return {
        {"openapi", "3.1.0"},
        {"info",
         Value::Map{{"title", "Starling"},
                    {"version", std::string(version())},
                    {"description", "The local interface of a node: docs/guides/http.md"},
                    {"contact", Value::Map{{"name", "Starling"}}},
                    {"license", Value::Map{{"name", "Apache-2.0"}, {"identifier", "Apache-2.0"}}}}},
        {"servers", Value::List{Value::Map{{"url", "http://127.0.0.1:7900"},
                                           {"description", "starling node --tcp"}}}},
        {"security", Value::List{Value::Map{{"token", Value::List{}}}}},
        {"tags", std::move(tag_list)},
        {"paths", std::move(paths)},
        {"components", components()}};
}

}  // namespace starling::cli
