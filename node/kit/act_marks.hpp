// Tells the writes that are made inside an act from those of other clients with its agent's name.
//
//   the call that begins an act ── its first scope, and the act's step ──> marks of the act
//   a write ── all its scopes, or else its direct cause ──> marks of the write
//
// A client sends its scopes in CallContext::act. The cause stands in for them, so that a program
// which only passes TRACEPARENT on also writes inside the act. A scope grants nothing: a client
// that invents one could as well overwrite the key.
//
// Pure functions, thread safe.
#pragma once

#include "node/kit/carried_causes.hpp"
#include "quorum/record.hpp"
#include <starling/trace.hpp>

#include <algorithm>
#include <string_view>

namespace starling::node {

// The innermost first.
[[nodiscard]] inline quorum::ActMarks marks_of_scopes(const Turn& turn) {
    quorum::ActMarks marks;
    std::string_view rest = turn.context == nullptr ? std::string_view() : turn.context->act;
    while (!rest.empty() && marks.size() < quorum::act_marks_max) {
        const std::string_view scope = rest.substr(0, rest.find_first_of(", "));
        rest.remove_prefix(std::min(scope.size() + 1, rest.size()));
        if (!scope.empty() && scope != no_act) marks.push_back(step_id(StepKind::act, scope));
    }
    return marks;
}

[[nodiscard]] inline quorum::ActMarks marks_of_write(const Turn& turn) {
    if (turn.context != nullptr && !turn.context->act.empty()) return marks_of_scopes(turn);
    const StepId cause = cause_of_call(turn).step;
    return cause == 0 ? quorum::ActMarks() : quorum::ActMarks{cause};
}

}  // namespace starling::node
