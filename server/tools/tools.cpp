#include "server/tools/tools.hpp"

#include "base/assert.hpp"
#include "server/common/catalogue.hpp"
#include "server/common/fresh_key.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/traceparent.hpp"
#include <starling/trace.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t shown_value_bytes = 400;  // in lists

struct Step {
    std::string_view error;
    std::string_view next;
};

// The next step for a model, where the error's own hint is a command for people.
constexpr auto next_steps = std::to_array<Step>({
    {"key_missing", "list the keys with state_list"},
    {"conflict", "read the current value and decide again; pass its version as if_version"},
    {"condition_false", "state_get shows the value as it is now; decide again"},
    {"type_mismatch", "read the key with state_get; use another key, or the tool for its type"},
    {"copies_missing",
     "do not repeat the call: it took effect here, and reaches other nodes when they reconnect"},
    {"not_ready", "the node is starting: call again in a few seconds"},
    {"overloaded", "call again in a few seconds"},
    {"disk_stalled",
     "call again in a minute; if it lasts, tell a person that the disk has stalled"},
    {"disk_low", "tell a person: the disk of this node is full"},
    {"events_full", "tell a person: a consumer group is behind, and the event log is full"},
    {"event_rejected", "do not publish it again: tell a person that a handler has rejected it"},
    {"memory_low", "tell a person: the memory of this node is full"},
    {"no_quorum", "too few nodes are reachable: call again in a few seconds, then tell a person"},
    {"deferred", "do something else; state_get shows when the condition no longer holds"},
    {"not_owner", "ask the owner, with task_offer if it serves a skill"},
    {"key_not_strict", "change it with state_set, without an act"},
    {"task_not_found", "list the stored tasks with task_list"},
    {"message_missing", "mail_list shows your unread messages"},
    {"key_differs", "offer it under another key, or without one"},
    {"needs_key", "call again with a key; the tasks in after need keys too"},
    {"task_ended", "no further action is needed"},
    {"finish_unknown",
     "no further action is needed: the node stores the result and keeps submitting it"},
    {"limit_missing", "limit_list shows the limits"},
    {"limit_reached", "reserve less, or wait until the limit resets; do not spend the amount"},
    {"schedule_missing", "schedule_list shows the schedules"},
    {"broken_contract", "correct the value as the message says, and call again"},
    {"no_answer", "agent_list shows who serves the skill; ask again with a longer wait"},
    {"no_such_option", "vote_show lists the options"},
    {"reservation_ambiguous", "call again with the name of the limit"},
    {"sql_invalid", "correct the query; sql_schema lists the tables and columns"},
    {"sql_limit", "add LIMIT or a narrower condition, or select fewer columns"},
    {"timed_out", "it may still take effect: check before you repeat it"},
});

bool is_about_arguments(const Error& error) {
    return error.name == "query_malformed" || error.name == "json_malformed";
}

std::string next_step(const Tool& tool, const Error& error) {
    if (is_about_arguments(error)) return tool_usage(tool);
    if (tool.name == "act_end" && error.name == "conflict") {
        return "nothing was written; act_begin shows the record as it is now, then decide again";
    }
    if (tool.name == "mail_ack" && error.name == "conflict") return "send the reply with mail_send";
    const auto* step = std::ranges::find(next_steps, error.name, &Step::error);
    if (step != next_steps.end()) return std::string(step->next);
    return error.hint;
}

Value::Map unknown_tool(const ToolRequest& request, bool exists) {
    std::vector<std::string> names;
    for (const std::string& skill : request.choice.skills) names.push_back(SkillTool{skill}.name());
    for (const Tool& tool : tools()) {
        if (request.choice.has(tool)) names.emplace_back(tool.name);
    }
    const std::string name = printable(request.tool);
    const char* why = request.choice.read_only ? " in read-only mode" : "";
    return refusal_document({ErrorCode::invalid, "tool_unknown",
                             exists ? fmt::format("the tool {} is not enabled{}", name, why)
                                    : "there is no tool " + name,
                             "", Changed::no},
                            fmt::format("the tools are {}", fmt::join(names, ", ")));
}

// Refuses a change of a name that belongs to Starling (I4).
std::optional<Error> reserved_target(const Tool& tool, const ToolRequest& request) {
    if (tool.target_field.empty()) return std::nullopt;
    const std::string name = text_at(request.arguments, tool.target_field);
    const bool is_key = tool.target_field == "key";
    const bool is_act_lease = !is_key && name.starts_with("act/starling/");
    if (!name.starts_with("starling/") && !is_act_lease) return std::nullopt;
    const bool is_policy =
        is_key && (name == "starling/policy" || name.starts_with("starling/contract/"));
    if (is_policy && request.allow_policy) return std::nullopt;
    return Error{ErrorCode::conflict, "not_owner",
                 fmt::format("{} cannot change {}: names under starling/ are reserved", tool.name,
                             printable(name)),
                 is_policy ? "ask a person to change it, or to allow it with starling mcp "
                             "--allow-policy (Python: call_tool(block, allow_policy=True))"
                           : "use a name outside starling/",
                 Changed::no};
}

// Decodes an array that arrived as a string. False if it begins like an array of strings but is not
// valid JSON; a name such as [id].tsx stays as it is.
bool decode_list(Value& value) {
    if (auto decoded = json_in_string(value)) value = std::move(*decoded);
    const auto* text = value.as<std::string>();
    return text == nullptr || !(text->starts_with("[\"") || text->starts_with("['"));
}

// Fills in defaults, decodes arrays and objects that arrived as strings, and rejects a non-object
// where one is needed.
Result<Value::Map> arguments_for(const Tool& tool, const Value& given) {
    const auto* map = given.as<Value::Map>();
    if (map == nullptr && !given.is_null()) {
        return failure(ErrorCode::invalid, "query_malformed",
                       "the arguments must be a JSON object");
    }
    Value::Map arguments = map == nullptr ? Value::Map{} : *map;
    for (const ToolField& field : tool.fields) {
        if (!field.preset.is_null() && at(given, field.name).is_null()) {
            arguments[std::string(field.name)] = field.preset;
        }
        if (field.kind != Field::texts && field.kind != Field::maps) continue;
        const auto list = arguments.find(field.name);
        if (list == arguments.end() || decode_list(list->second)) continue;
        return failure(ErrorCode::invalid, "query_malformed",
                       fmt::format("{} must be a JSON array, not {}", field.name,
                                   shortened(json_text(list->second), shown_value_bytes)));
    }
    const auto found = arguments.find(tool.object_field);
    if (tool.object_field.empty() || found == arguments.end()) return arguments;
    Value& value = found->second;
    if (auto decoded = json_in_string(value)) value = std::move(*decoded);
    if (value.is_null() || value.as<Value::Map>() != nullptr) return arguments;
    return failure(ErrorCode::invalid, "query_malformed",
                   fmt::format("{} must be a JSON object, not {}", tool.object_field,
                               shortened(json_text(value), shown_value_bytes)));
}

// Where any JSON is allowed a string stays a string, but the model may not have meant that.
std::string note_on_strings(const Tool& tool, const Value::Map& arguments) {
    for (const ToolField& field : tool.fields) {
        const auto found = arguments.find(field.name);
        if (field.kind != Field::value || found == arguments.end()) continue;
        const bool is_decoded = field.name == "labels" || field.name == "bid";
        if (is_decoded || !json_in_string(found->second)) continue;
        return fmt::format("the {} is a string that contains JSON; readers see a string",
                           field.name);
    }
    return {};
}

Value::Map text_document(Value::Map document, bool is_error) {
    return {{"text", json_text(std::move(document))}, {"is_error", is_error}};
}

// The call's own traceparent, else the task that the model holds, else the request's header.
std::string cause_of_call(const Served& served, const ToolRequest& request) {
    std::string cause = request.trace.empty()
                            ? served.taken->traceparent_of(request.agent, request.session)
                            : valid_traceparent(request.trace);
    // An MCP client over HTTP takes tasks without a session, and writes with that of its locks.
    if (cause.empty() && request.trace.empty())
        cause = served.taken->traceparent_of(request.agent, {});
    return cause.empty() ? current_context().traceparent : cause;
}

void run_tool(const Served& served, const Tool& tool, const ToolRequest& request,
              const std::string& cause, const Exchange& exchange) {
    if (const auto error = reserved_target(tool, request)) {
        return exchange.reply(Value(refusal_document(*error, error->hint)));
    }
    ToolAnswer answer(tool, exchange, served.cut);
    if (request.tool != tool.name) answer.expect_result();  // the tool of a skill
    auto arguments = arguments_for(tool, request.arguments);
    if (!arguments) return answer.refuse(arguments.error());
    answer.set_note(note_on_strings(tool, *arguments));
    ToolCall call{*served.node,  served.taken,  served.acts,     Fields(std::move(*arguments)),
                  request.agent, request.trace, request.session, answer,
                  tool};
    // A model's act belongs to its session, and its program may have begun acts around the call.
    const std::string& outer = current_context().act;
    const TraceScope scope({cause,
                            request.agent,
                            {},
                            outer.empty() ? request.session : request.session + ',' + outer});
    tool.handler(call);
}

// The call of a skill's tool is a call of task_offer.
void run_skill_tool(const Served& served, const SkillTool& skill, ToolRequest request,
                    const std::string& cause, const Exchange& exchange) {
    const Value given = request.arguments.is_null() ? Value(Value::Map{}) : request.arguments;
    const auto* map = given.as<Value::Map>();
    if (map == nullptr || (skill.is_wrapped(*map) && map->size() > map->count("data"))) {
        return exchange.reply(Value(refusal_document(
            {ErrorCode::invalid, "query_malformed",
             skill.wraps() ? "the arguments must be a JSON object whose only field is data"
                           : "the arguments must be a JSON object",
             "", Changed::no},
            "call it again as its input schema says")));
    }
    // Inside a task step, the node derives the key.
    const std::string key = current_context().step.empty() ? fresh_key("tool") : std::string();
    request.arguments =
        Value::Map{{"skill", skill.skill}, {"key", key}, {"data", skill.payload(*map)}};
    run_tool(served, *std::ranges::find(tools(), "task_offer", &Tool::name), request, cause,
             exchange);
}

}  // namespace

void ToolAnswer::give(Value::Map document) const {
    cut_long_fields(document, *cut_);
    if (!note_.empty()) document["note"] = note_;
    const bool has_failed = expects_result_ && (document["state"] == Value("dead") ||
                                                document["state"] == Value("cancelled"));
    if (has_failed) document["next"] = "the skill gave no result; task_show lists its attempts";
    Value::Map response = text_document(std::move(document), has_failed);
    put_text(response, "lock", lock_);
    exchange_.reply(Value(std::move(response)));
}

void ToolAnswer::refuse(const Error& error, Value::Map now) const {
    exchange_.reply(Value(refusal_document(error, next_step(*tool_, error), std::move(now))));
}

void ToolAnswer::keep(Result<Watch> watch) const {
    if (!watch) return refuse(watch.error());
    const auto kept = std::make_shared<std::optional<Watch>>(std::move(*watch));
    exchange_.when_abandoned([kept] { kept->reset(); });
}

std::uint32_t ToolCall::number(std::string_view name) {
    const auto field = std::ranges::find(tool.fields, name, &ToolField::name);
    STARLING_ASSERT(field != tool.fields.end());
    const Range range = field->range.value_or(Range{0, UINT32_MAX});
    return static_cast<std::uint32_t>(arguments.number(name, 0, range));
}

std::chrono::seconds ToolCall::seconds(std::string_view name) {
    return std::chrono::seconds(number(name));
}

double ToolCall::real(std::string_view name) {
    Value given = arguments.value(name);
    if (const auto* text = given.as<std::string>()) given = json_value(*text).value_or(Value());
    if (const auto* whole = given.as<std::int64_t>()) return static_cast<double>(*whole);
    if (const auto* fraction = given.as<double>()) return *fraction;
    arguments.fault(name, fmt::format("{} must be a number", name));
    return 0;
}

void call_tool(const Served& served, const ToolRequest& request, const Exchange& exchange) {
    const std::string cause = cause_of_call(served, request);
    for (const std::string& skill : request.choice.skills) {
        if (SkillTool{skill}.name() != request.tool) continue;
        return find_skill_tools(
            *served.node, {skill}, false, [served, request, cause, exchange](const auto& found) {
                if (found) {
                    return run_skill_tool(served, found->front(), request, cause, exchange);
                }
                exchange.reply(Value(refusal_document(found.error())));
            });
    }
    const auto tool = std::ranges::find(tools(), request.tool, &Tool::name);
    if (tool == tools().end() || !request.choice.has(*tool)) {
        return exchange.reply(Value(unknown_tool(request, tool != tools().end())));
    }
    run_tool(served, *tool, request, cause, exchange);
}

Value::Map refusal_document(const Error& error, const std::string& next, Value::Map now) {
    Value::Map document{{"error", error.name}, {"message", error.message}};
    if (!now.empty()) document["now"] = std::move(now);
    const std::string step = next.empty() ? std::string(entry_of(error).next) : next;
    if (!step.empty()) document["next"] = step;
    if (error.changed != Changed::no) document["changed"] = std::string(name_of(error.changed));
    return text_document(std::move(document), true);
}

std::optional<Value> json_in_string(const Value& value) {
    const auto* text = value.as<std::string>();
    if (text == nullptr) return std::nullopt;
    const std::size_t first = text->find_first_not_of(" \t\r\n");
    if (first == std::string::npos || ((*text)[first] != '{' && (*text)[first] != '[')) {
        return std::nullopt;
    }
    auto decoded = json_value(*text);
    return decoded ? std::optional(std::move(*decoded)) : std::nullopt;
}

void put_cut(Value::Map& item, const Value& value) {
    const std::string text = json_text(value);
    item["value"] =
        text.size() <= shown_value_bytes ? value : Value(shortened(text, shown_value_bytes));
    if (text.size() > shown_value_bytes) item["bytes"] = static_cast<std::int64_t>(text.size());
}

}  // namespace starling::cli
