#include "cli/mcp/protocol.hpp"

#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"
#include "server/http/traceparent.hpp"
#include "server/tools/tools.hpp"
#include <starling/version.hpp>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::array<std::string_view, 4> handshake_versions{"2025-11-25", "2025-06-18",
                                                             "2025-03-26", "2024-11-05"};
constexpr std::string_view version_key = "io.modelcontextprotocol/protocolVersion";
constexpr std::string_view client_key = "io.modelcontextprotocol/clientInfo";
constexpr std::string_view capabilities_key = "io.modelcontextprotocol/clientCapabilities";
constexpr std::int64_t list_fresh_ms = 60'000;  // a newer node may have more tools

constexpr std::string_view instructions =
    "Starling connects you with the other agents of a mesh. state_* tools read and write values "
    "that all agents share; task_* tools submit and take tasks; lease_* tools give one agent at a "
    "time exclusive access. Give a reason for each change, because other agents read it. An error "
    "says what to do next.";

Value server_info() {
    return Value::Map{{"name", "starling"}, {"version", std::string(version())}};
}

Value capabilities() {
    return Value::Map{{"tools", Value::Map{}}};
}

bool is_request_id(const Value& id) {
    return id.as<std::string>() != nullptr || id.as<std::int64_t>() != nullptr;
}

McpMessage refused(const Value& id, RpcCode code, std::string why) {
    McpMessage message;
    message.refusal = rpc_error(id, code, std::move(why));
    return message;
}

// JSON that no value of a mesh can hold, such as a whole number of 30 digits.  The model that wrote
// it must hear of it, so the id is read all the same.
McpMessage unheld(std::string_view text, const Error& error) {
    const auto raw = nlohmann::json::parse(text, nullptr, false);
    if (!raw.is_object() || !raw.contains("id")) {
        return refused({}, RpcCode::parse_error, error.message);
    }
    const auto& id = raw["id"];
    Value known;
    if (id.is_string()) known = id.get<std::string>();
    if (id.is_number_integer()) known = id.get<std::int64_t>();
    if (raw.value("method", nlohmann::json()) != "tools/call") {
        return refused(known, RpcCode::invalid_params, error.message);
    }
    McpMessage message;
    const Value::Map told = refusal_document(error);
    message.refusal = {
        {"jsonrpc", "2.0"},
        {"id", known},
        {"result", Value::Map{{"content", Value::List{Value::Map{{"type", "text"},
                                                                 {"text", text_at(told, "text")}}}},
                              {"isError", true},
                              {"resultType", "complete"}}}};
    return message;
}

// The frame that each generation of clients expects around a result.
Value::Map response_to(const McpMessage& request, Value::Map result) {
    if (!version_in(request).empty()) {
        result["resultType"] = "complete";
        result["_meta"] = Value::Map{{"io.modelcontextprotocol/serverInfo", server_info()}};
    }
    return {{"jsonrpc", "2.0"}, {"id", request.id}, {"result", std::move(result)}};
}

// For how long a client may keep the answer, which is the same for everybody.
Value::Map lasting(const McpMessage& request, Value::Map result) {
    if (version_in(request).empty()) return result;
    result["ttlMs"] = list_fresh_ms;
    result["cacheScope"] = "public";
    return result;
}

Value supported_versions() {
    Value::List all{std::string(mcp_latest)};
    for (const std::string_view each : handshake_versions) all.emplace_back(std::string(each));
    return all;
}

Value::Map greeting(const McpMessage& request) {
    const std::string wished = text_at(request.params, "protocolVersion");
    return {{"protocolVersion", std::string(agreed_version(wished))},
            {"capabilities", capabilities()},
            {"serverInfo", server_info()},
            {"instructions", std::string(instructions)}};
}

Value::Map discovery(const McpMessage& request) {
    return lasting(request, {{"supportedVersions", supported_versions()},
                             {"capabilities", capabilities()},
                             {"instructions", std::string(instructions)}});
}

// The fault of a request that says its version; nothing: all is well.
std::optional<Value::Map> fault_of(const McpMessage& request, const std::string& spoken) {
    if (spoken != mcp_latest) {
        return rpc_error(request.id, RpcCode::version_unsupported, "Unsupported protocol version",
                         Value::Map{{"supported", supported_versions()}, {"requested", spoken}});
    }
    const Value& meta = at(request.params, "_meta");
    if (at(meta, capabilities_key).as<Value::Map>() != nullptr) return std::nullopt;
    return rpc_error(request.id, RpcCode::invalid_params,
                     "_meta must have " + std::string(capabilities_key));
}

Value tool_item(const Value& tool) {
    return Value::Map{{"name", at(tool, "name")},
                      {"description", at(tool, "description")},
                      {"inputSchema", at(tool, "input_schema")},
                      {"outputSchema", at(tool, "output_schema")},
                      {"annotations", Value::Map{{"readOnlyHint", at(tool, "read_only")}}}};
}

// Clients validate structuredContent against the output schema, so a failure has none.
Value::Map tool_result(const Value& answer) {
    const std::string text = text_at(answer, "text");
    Value::Map result{{"content", Value::List{Value::Map{{"type", "text"}, {"text", text}}}},
                      {"isError", at(answer, "is_error")}};
    if (flag_at(answer, "is_error")) return result;
    if (auto document = json_value(text)) result["structuredContent"] = std::move(*document);
    return result;
}

// The fields that differ from the defaults.
std::map<std::string, std::string> choice_fields(const ToolChoice& choice) {
    std::map<std::string, std::string> fields{
        {"groups", fmt::format("{}", fmt::join(choice.groups, ","))},
        {"skills", fmt::format("{}", fmt::join(choice.skills, ","))},
        {"read_only", choice.read_only ? "true" : ""}};
    std::erase_if(fields, [](const auto& field) { return field.second.empty(); });
    return fields;
}

// No node answered: the model hears why, and who can help.
Value::Map no_answer(const Error& error) {
    const bool nobody = error.name == "no_node" || error.name == "node_unreachable";
    return refusal_document(
        error, nobody
                   ? "no Starling node is running on this machine. Start a mesh with starling dev "
                     "(or ask a person to), then call again; this server finds it automatically"
               : error.name == "connection_lost" ? "the node restarted during the call, which may "
                                                   "have taken effect: check before you repeat it"
                                                 : error.hint);
}

}  // namespace

McpMessage read_message(std::string_view text) {
    const auto document = json_value(text);
    if (!document) return unheld(text, document.error());
    const auto* map = document->as<Value::Map>();
    const Value& id = at(*document, "id");
    const Value known = is_request_id(id) ? id : Value();
    if (map == nullptr || text_at(*document, "jsonrpc") != "2.0") {
        return refused(known, RpcCode::invalid_request, "expected one JSON-RPC 2.0 object");
    }
    if (!map->contains("method") && (map->contains("result") || map->contains("error"))) {
        return {McpMessage::response};
    }
    const std::string method = text_at(*document, "method");
    if (method.empty())
        return refused(known, RpcCode::invalid_request, "the message has no method");
    const Value& params = at(*document, "params");
    if (!map->contains("id")) return {McpMessage::notification, {}, method, params};
    if (!is_request_id(id)) {
        return refused({}, RpcCode::invalid_request, "id must be a string or a whole number");
    }
    if (!params.is_null() && params.as<Value::Map>() == nullptr) {
        return refused(id, RpcCode::invalid_params, "params must be an object");
    }
    return {McpMessage::request, id, method, params};
}

std::string version_in(const McpMessage& message) {
    return text_at(at(message.params, "_meta"), version_key);
}

std::string_view agreed_version(std::string_view wished) {
    return is_handshake_version(wished) ? *std::ranges::find(handshake_versions, wished)
                                        : mcp_latest_handshake;
}

bool is_handshake_version(std::string_view version) {
    return std::ranges::find(handshake_versions, version) != handshake_versions.end();
}

std::string client_in(const McpMessage& message) {
    const Value& info = message.method == "initialize"
                            ? at(message.params, "clientInfo")
                            : at(at(message.params, "_meta"), client_key);
    return shortened(text_at(info, "name"), 64);
}

Value::Map rpc_error(const Value& id, RpcCode code, std::string message, Value data) {
    Value::Map error{{"code", static_cast<std::int64_t>(code)}, {"message", std::move(message)}};
    if (!data.is_null()) error["data"] = std::move(data);
    Value::Map response{{"jsonrpc", "2.0"}, {"error", std::move(error)}};
    if (!id.is_null()) response["id"] = id;
    return response;
}

std::optional<std::int64_t> error_code_of(const Value::Map& response) {
    const auto found = response.find("error");
    if (found == response.end()) return std::nullopt;
    return number_at(found->second, "code");
}

std::uint64_t McpServer::take(const McpMessage& request, const McpAgent& agent,
                              const Reply& reply) {
    const std::string& method = request.method;
    const std::string spoken = version_in(request);
    const auto answer = [&](Value::Map result) {
        reply(response_to(request, std::move(result)));
        return std::uint64_t{0};
    };
    if (spoken.empty() && method == "initialize") return answer(greeting(request));
    if (spoken.empty() && method == "ping") return answer({});
    if (!spoken.empty()) {
        if (auto fault = fault_of(request, spoken)) return reply(std::move(*fault)), 0;
        if (method == "server/discover") return answer(discovery(request));
    }
    if (method == "tools/list") return list_tools(request, reply);
    if (method == "tools/call") return call_tool(request, agent, reply);
    reply(rpc_error(request.id, RpcCode::method_unknown, "Method not found: " + printable(method)));
    return 0;
}

// Without a node the list is the one of this program, which most likely is the node's, too: clients
// ask once and keep it.
std::uint64_t McpServer::list_tools(const McpMessage& request, const Reply& reply) {
    if (!text_at(request.params, "cursor").empty()) {
        reply(rpc_error(request.id, RpcCode::invalid_params,
                        "invalid cursor: the list has only one page"));
        return 0;
    }
    std::string target = "/v1/tools";
    char separator = '?';
    for (const auto& [name, text] : choice_fields(tools_)) {
        target += std::exchange(separator, '&') + name + '=' + percent_encoded(text);
    }
    return node_->get(target, [request, reply, choice = tools_](const Result<Value>& answer) {
        Value::List items;
        const Value list = answer ? *answer : Value(tools_document(choice));
        for (const Value& tool : list_at(list, "items")) items.push_back(tool_item(tool));
        reply(response_to(request, lasting(request, {{"tools", std::move(items)}})));
    });
}

std::uint64_t McpServer::call_tool(const McpMessage& request, const McpAgent& agent,
                                   const Reply& reply) {
    const std::string name = text_at(request.params, "name");
    if (name.empty()) {
        reply(rpc_error(request.id, RpcCode::invalid_params, "the name of a tool is missing"));
        return 0;
    }
    Value::Map body{{"arguments", at(request.params, "arguments")},
                    {"agent", agent.name},
                    {"session", agent.session}};
    std::string cause = valid_traceparent(text_at(at(request.params, "_meta"), "traceparent"));
    if (cause.empty()) cause = valid_traceparent(agent.traceparent);
    if (!cause.empty()) body["trace"] = cause;
    if (agent.allow_policy) body["allow_policy"] = true;
    for (const auto& [field, text] : choice_fields(tools_)) body[field] = text;
    if (agent.locks && !agent.locks->empty()) body["locks"] = agent.locks->joined();
    return node_->post(
        "/v1/tools/" + percent_encoded(name), body,
        [request, reply, name, locks = agent.locks](const Result<Value>& answer) {
            const std::string handle = text_at(at(request.params, "arguments"), "handle");
            if (answer && locks) locks->on_response(name, handle, *answer);
            reply(response_to(request,
                              tool_result(answer ? *answer : Value(no_answer(answer.error())))));
        });
}

}  // namespace starling::cli
