// The tools of a model that acts in the mesh: a row for each, with what it takes and what it does.
//
//   {arguments, agent} ──call_tool──> the row of this name ──its handler──> {text, is_error}
//
// Each row stands beside its handler, in a table for each group; tool_choice.cpp joins them.
// The routes of /v1/tools (routes_tools.cpp), `starling mcp` and the Python client use the rows.
//
// Invariants:
//   I1  Every call is answered once, with the JSON text of what a model needs and no more.
//   I2  A failure is an answer, too: the error's name, what is there now, and the next step in
//       terms of these tools.
//   I3  The names, descriptions and input schemas of the default groups have at most 20 KiB as
//       JSON: each conversation of a model carries them.
//   I4  No tool changes a key or lease under starling/. ToolRequest::allow_policy makes an
//       exception for the keys of the policy and of contracts.
//   I5  A field of a result that is too long for a model is truncated; result_read has the rest.
//   I6  A successful result matches the output schema of its tool, also when it is truncated.
//
// Not thread safe, as server/routes/routes.hpp.
#pragma once

#include "server/routes/deciding/held_acts.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/routes.hpp"
#include "server/routes/tasks/taken_tasks.hpp"
#include <starling/error.hpp>
#include <starling/node.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {

inline constexpr std::size_t tool_rows_bytes = 20 * 1024;
inline constexpr std::uint64_t tool_wait_seconds_max = 50;  // many clients give up after 60
inline constexpr std::int64_t tool_brief_wait_seconds = 4;  // and some after 5

struct Tool;

// An argument of a tool. Its schema, its default and the check of its range all come from here.
struct ToolField {
    std::string_view name;
    std::string_view help;
    Field::Kind kind = Field::text;
    Field::Need need = Field::optional;
    std::string_view type{};  // in the notation of Tool::output, where `kind` is not precise enough
    std::optional<Range> range{};
    Value preset{};  // replaces an argument that is absent or null
};

[[nodiscard]] inline ToolField ranged(std::string_view name, std::string_view help, Range range,
                                      Value preset = {}) {
    return {name, help, Field::number, Field::optional, {}, range, std::move(preset)};
}

[[nodiscard]] inline ToolField wait_argument(std::string_view help, std::int64_t seconds) {
    return ranged("wait_seconds", help, {0, tool_wait_seconds_max}, seconds);
}

[[nodiscard]] inline ToolField one_of(std::string_view name, std::string_view help,
                                      std::string_view choices) {
    return {.name = name, .help = help, .type = choices};
}

[[nodiscard]] inline ToolField cursor_argument() {
    return {"after", "cursor: more_after of the previous page"};
}

// Where the answer of one call goes.  Copyable; all but the first answer is dropped.
class ToolAnswer {
public:
    ToolAnswer(const Tool& tool, const Exchange& exchange, std::shared_ptr<CutResults> cut)
        : tool_(&tool), exchange_(exchange), cut_(std::move(cut)) {}

    // Adds a `note` to a successful result.
    void set_note(std::string note) { note_ = std::move(note); }

    // Adds `lock` to the response, for the host of the model, which can resume it.
    void set_lock(std::string ticket) { lock_ = std::move(ticket); }

    // Marks the result as an error if it shows a task that has ended without a result.
    void expect_result() { expects_result_ = true; }

    void give(Value::Map document) const;

    // `now` is what is there instead.  The next step is the one for errors of this name, else the
    // error's hint.
    void refuse(const Error& error, Value::Map now = {}) const;

    // The call's answer, made into a document, or its error.
    template <class T, class Show>
    void give(Pending<T> pending, Show show) const {
        pending.then([answer = *this, show](const Result<T>& result) {
            if (result) return answer.give(Value::Map(show(*result)));
            answer.refuse(result.error());
        });
    }

    // The same for a call that ends in the node when the model's client disconnects.
    template <class T, class Show>
    void give_while_connected(Node& node, calls::Request<T> request, Show show) const {
        keep(node.follow(calls::Stream<T>{std::move(request.call), std::move(request.read)},
                         [answer = *this, show](const Result<T>& result) {
                             if (result) return answer.give(Value::Map(show(*result)));
                             answer.refuse(result.error());
                         }));
    }

    // Ends the call of a Watch when the client has been answered, or disconnects.
    void keep(Result<Watch> watch) const;

    [[nodiscard]] const Exchange& exchange() const { return exchange_; }

    [[nodiscard]] const CutResults& cut_results() const { return *cut_; }

private:
    const Tool* tool_;
    Exchange exchange_;
    std::shared_ptr<CutResults> cut_;
    std::string note_;
    std::string lock_;
    bool expects_result_ = false;
};

// A call on its way: handlers take the arguments first, then ask arguments.error().
struct ToolCall {
    Node& node;
    std::shared_ptr<TakenTasks> taken;
    std::shared_ptr<HeldActs> acts;
    Fields arguments;
    std::string agent;    // who acts; may be empty
    std::string trace;    // W3C trace id or traceparent; may be empty
    std::string session;  // of its /v1/session, if it has one
    ToolAnswer answer;
    const Tool& tool;

    // An argument that has a range in the tool's row; 0 if it is absent and has no default.
    [[nodiscard]] std::uint32_t number(std::string_view name);
    [[nodiscard]] std::chrono::seconds seconds(std::string_view name);

    // An argument that is any number, or the text of one.
    [[nodiscard]] double real(std::string_view name);
};

struct Tool {
    enum Effect : std::uint8_t { reads, changes };

    std::string_view name;  // [a-zA-Z0-9_-]{1,64}
    std::string_view description;
    Effect effect{};
    void (*handler)(ToolCall& call) = nullptr;
    // The members of a result, separated by spaces: NAME, NAME:TYPE, or NAME?:TYPE if it may be
    // absent. TYPE is string (the default), int, number, bool, null, object, any, {a,b} for one of
    // these strings, [TYPE] for an array, or (MEMBERS) for an object.
    std::string output{};
    std::vector<ToolField> fields{};
    std::string_view target_field{};  // the field that names the key or lease that it changes
    std::string_view object_field{};  // a field of kind `value` that takes only a JSON object
    std::string_view group{};         // set by tools()
};

// The tables, one for each group.
[[nodiscard]] std::span<const Tool> state_tools();     // tools_state.cpp
[[nodiscard]] std::span<const Tool> search_tools();    // tools_state.cpp
[[nodiscard]] std::span<const Tool> event_tools();     // tools_events.cpp
[[nodiscard]] std::span<const Tool> result_tools();    // tools_results.cpp
[[nodiscard]] std::span<const Tool> act_tools();       // tools_acts.cpp
[[nodiscard]] std::span<const Tool> claim_tools();     // tools_acts.cpp
[[nodiscard]] std::span<const Tool> task_tools();      // tools_tasks.cpp
[[nodiscard]] std::span<const Tool> work_tools();      // tools_tasks.cpp
[[nodiscard]] std::span<const Tool> mail_tools();      // tools_mail.cpp
[[nodiscard]] std::span<const Tool> mesh_tools();      // tools_mesh.cpp
[[nodiscard]] std::span<const Tool> lease_tools();     // tools_mesh.cpp
[[nodiscard]] std::span<const Tool> cause_tools();     // features/causes/tools.cpp
[[nodiscard]] std::span<const Tool> sql_tools();       // tools_sql.cpp
[[nodiscard]] std::span<const Tool> mark_tools();      // features/marks/tools.cpp
[[nodiscard]] std::span<const Tool> feature_tools();   // features/derived/tools.cpp
[[nodiscard]] std::span<const Tool> ask_tools();       // features/asking/tools.cpp
[[nodiscard]] std::span<const Tool> human_tools();     // features/questions/tools.cpp
[[nodiscard]] std::span<const Tool> vote_tools();      // tools_votes.cpp
[[nodiscard]] std::span<const Tool> limit_tools();     // tools_limits.cpp
[[nodiscard]] std::span<const Tool> schedule_tools();  // features/schedules/tools.cpp
[[nodiscard]] std::span<const Tool> pause_tools();     // tools_pauses.cpp
[[nodiscard]] std::span<const Tool> output_tools();    // features/output/tools.cpp

[[nodiscard]] std::span<const Tool> transaction_tools();  // tools_state.cpp

// All of them, in the order in which a model reads them.
[[nodiscard]] std::span<const Tool> tools();

// The tools that a host gives to its model (tool_choice.cpp). Without groups and skills, they are
// those of the default groups. result_read is always one of them, and so is task_show with skills.
struct ToolChoice {
    std::vector<std::string> groups{};  // names of groups or single tools, "default" or "all"
    std::vector<std::string> skills{};  // each becomes a tool
    bool read_only = false;

    [[nodiscard]] bool has(const Tool& tool) const;

    // tool_unknown for a name in `groups`; invalid if the skills cannot be tools.
    [[nodiscard]] std::optional<Error> fault() const;
};

// The description and contract of a skill that is served as a tool (tools_skills.cpp).
struct SkillTool {
    std::string skill;
    std::string description{};
    Value contract{};  // the JSON Schema of its payloads; null if there is none

    // Where that schema is from. Without a contract and a worker, it is unknown.
    enum class Source : std::uint8_t { unknown, worker, policy };
    Source source{};

    // A name that model providers accept, and that no built-in tool has.
    [[nodiscard]] std::string name() const;

    // Whether the payload is the argument `data`. Otherwise the arguments are the payload.
    [[nodiscard]] bool wraps() const;
    [[nodiscard]] Value::Map input_schema() const;

    // Whether the payload of this call is its `data`. Workers come and go, so the model may have
    // seen another schema than wraps() stands for.
    [[nodiscard]] bool is_wrapped(const Value::Map& arguments) const;

    // Drops the optional arguments that are null but may not be, and decodes the arrays and objects
    // that arrived as strings.
    [[nodiscard]] Value payload(Value::Map arguments) const;
};

// Contracts come from the policy, and descriptions and other schemas from the connected workers.
// Without `describe`, other nodes are asked only about skills whose contract is not known.
void find_skill_tools(Node& node, const std::vector<std::string>& skills, bool describe,
                      std::function<void(const Result<std::vector<SkillTool>>&)> then);

// {items: each {name, description, input_schema, output_schema, read_only, group}}. The item of a
// skill also has {skill, wraps, guessed}. A chosen skill that `known` lacks takes any data.
[[nodiscard]] Value::Map tools_document(const ToolChoice& choice = {},
                                        std::span<const SkillTool> known = {});

// JSON Schemas and their text form (tool_schemas.cpp).
[[nodiscard]] Value::Map input_schema_of(const Tool& tool);
[[nodiscard]] Value::Map output_schema_of(const Tool& tool);
[[nodiscard]] Value::Map schema_of_any_json();
[[nodiscard]] std::string tool_usage(const Tool& tool);

// A call of a model.
struct ToolRequest {
    std::string tool;
    Value arguments{};
    std::string agent{};
    std::string trace{};
    std::string session{};
    bool allow_policy = false;  // set by the host of the model, never by the model
    ToolChoice choice{};        // likewise; a call of any other tool is refused
};

// Calls the tool.  A name that there is not, and arguments that do not fit, are answers that a
// model can act on.
void call_tool(const Served& served, const ToolRequest& request, const Exchange& exchange);

// {text, is_error} of an error that no row answers: the node is gone, or the JSON is broken.
[[nodiscard]] Value::Map refusal_document(const Error& error, const std::string& next = {},
                                          Value::Map now = {});

// The object or array that a string holds as JSON; nothing for any other value. Some clients send
// structured arguments this way.
[[nodiscard]] std::optional<Value> json_in_string(const Value& value);

// Replaces each overlong field by its beginning, and says under `truncated` how to read on.
void cut_long_fields(Value::Map& document, CutResults& results);

// Puts a value into an item of a list.  Of a long one only the beginning, with its size in `bytes`.
void put_cut(Value::Map& item, const Value& value);

// Omits an empty text, which would only cost tokens.
inline void put_text(Value::Map& item, const char* name, const std::string& text) {
    if (!text.empty()) item[name] = text;
}

template <class Item, class Show>
[[nodiscard]] Value::List shown_each(const std::vector<Item>& items, Show show) {
    Value::List shown;
    for (const Item& item : items) shown.emplace_back(show(item));
    return shown;
}

template <class Page>
[[nodiscard]] Value::Map shown_page(const Page& page, Value::List items) {
    Value::Map shown{{"items", std::move(items)}};
    if (page.more) shown["more_after"] = page.last;
    return shown;
}

}  // namespace starling::cli
