// How a cause travels between nodes: in the `trace` text that writes, events, tasks and votes have.
//
// The node stores a traceparent there, with two letters in the place of its version. So the text
// needs no new field in a frame or a record, and differs from any traceparent that a client gave.
//
//   s.-TRACE-STEP-01   STEP caused this thing      .l-   readers see TRACE as its `trace`
//   o.-TRACE-STEP-01   STEP is this thing's own    .n-   readers see an empty `trace`
//
// Invariants:
//   I1  A `trace` of a client that is neither empty nor a trace id is never replaced. Its steps
//       share a trace, but their stored values do not name a direct cause.
//
// Pure functions, thread safe.
#pragma once

#include "crdt/values.hpp"
#include "node/kit/cause_log.hpp"
#include "node/kit/turn.hpp"
#include <starling/value.hpp>

#include <string>
#include <string_view>

namespace starling::node {

// The cause that the call of this turn has passed in its context, if it is well-formed.
[[nodiscard]] Cause cause_of_call(const Turn& turn);

// `named`, or else the agent of the call's context.
[[nodiscard]] std::string_view acting_agent(std::string_view named, const Turn& turn);

// Puts the cause of the call into its `trace`, unless that names another trace.
void adopt_cause_of_call(std::string& trace, const Turn& turn);

// The `trace` of something that `cause` has caused, and that readers see with the trace `before`.
[[nodiscard]] std::string carried_trace(std::string_view before, const Cause& cause);

// The same for something whose step is `own`, and cannot be derived from its identity.
[[nodiscard]] std::string own_step_trace(std::string_view before, const Cause& own);

// The text that readers see.
[[nodiscard]] std::string plain_trace(std::string_view stored);

// The step of the operation `dot`, which was written with this stored text.
[[nodiscard]] Cause step_of_write(std::string_view stored, const crdt::Dot& dot);

// The traceparent of the direct cause in a stored text; empty if it names none.
[[nodiscard]] std::string parent_traceparent(std::string_view stored);

// The step that found these concurrent values. It is the same at every node that has them.
// REQUIRES: the view has siblings, and no rule has merged them.
[[nodiscard]] Cause step_of_conflict(const crdt::View& view);

// Whether the writes of this key have steps. Most reserved keys need an admin token to be read.
[[nodiscard]] bool has_steps(std::string_view key);

// A short text like JSON, for the detail of a step.
[[nodiscard]] std::string value_in_brief(const Value& value);

}  // namespace starling::node
