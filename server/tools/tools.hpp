// The tools of a model that acts in the mesh: a row for each, with what it takes and what it does.
//
//   {arguments, agent} ──call_tool──> the row of this name ──its handler──> {text, is_error}
//
// Each row stands beside its handler, in a table for each file; tools.cpp joins them.  GET and POST
// of /v1/tools (routes_tools.cpp), `starling mcp` and the Python client are made from the rows.
//
// Invariants:
//   I1  Every call is answered once, with the JSON text of what a model needs and no more.
//   I2  A failure is an answer, too: the error's name, what is there now, and the next step in
//       terms of these tools.
//   I3  All rows together have at most 20 KiB as JSON: each conversation of a model carries them.
//   I4  No tool changes a key or lease under starling/. ToolRequest::allow_policy makes an
//       exception for the keys of the policy and of contracts.
//   I5  A field of a result that is too long for a model is truncated; result_read has the rest.
//
// Not thread safe, as server/routes/routes.hpp.
#pragma once

#include "server/routes/fields.hpp"
#include "server/routes/held_acts.hpp"
#include "server/routes/routes.hpp"
#include "server/routes/taken_tasks.hpp"
#include <starling/error.hpp>
#include <starling/node.hpp>
#include <starling/value.hpp>

#include <cstddef>
#include <cstdint>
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

struct Tool;

// Where the answer of one call goes.  Copyable; all but the first answer is dropped.
class ToolAnswer {
public:
    ToolAnswer(const Tool& tool, const Exchange& exchange, std::shared_ptr<CutResults> cut)
        : tool_(&tool), exchange_(exchange), cut_(std::move(cut)) {}

    // Adds a `note` to a successful result.
    void set_note(std::string note) { note_ = std::move(note); }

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

    [[nodiscard]] const Exchange& exchange() const { return exchange_; }

    [[nodiscard]] const CutResults& cut_results() const { return *cut_; }

private:
    const Tool* tool_;
    Exchange exchange_;
    std::shared_ptr<CutResults> cut_;
    std::string note_;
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
};

struct Tool {
    enum Effect : std::uint8_t { reads, changes };

    std::string_view name;  // [a-zA-Z0-9_-]{1,64}
    std::string_view description;
    Effect effect{};
    void (*handler)(ToolCall& call) = nullptr;
    std::vector<Field> fields{};
    std::string_view target_field{};  // the field that names the key or lease that it changes
    std::string_view object_field{};  // a field of kind `value` that takes only a JSON object
};

// The tables, one a file.
[[nodiscard]] std::span<const Tool> state_tools();   // tools_state.cpp
[[nodiscard]] std::span<const Tool> event_tools();   // tools_events.cpp
[[nodiscard]] std::span<const Tool> result_tools();  // tools_results.cpp
[[nodiscard]] std::span<const Tool> act_tools();     // tools_acts.cpp
[[nodiscard]] std::span<const Tool> task_tools();    // tools_tasks.cpp
[[nodiscard]] std::span<const Tool> mail_tools();    // tools_mail.cpp
[[nodiscard]] std::span<const Tool> mesh_tools();    // tools_mesh.cpp
[[nodiscard]] std::span<const Tool> cause_tools();   // tools_causes.cpp

// All of them, in the order in which a model reads them.
[[nodiscard]] std::span<const Tool> tools();

// {items: each {name, description, input_schema, read_only}}; the schema is JSON Schema.
[[nodiscard]] Value::Map tools_document();

// A call of a model.
struct ToolRequest {
    std::string tool;
    Value arguments{};
    std::string agent{};
    std::string trace{};
    std::string session{};
    bool allow_policy = false;  // set by the host of the model, never by the model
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

}  // namespace starling::cli
