// Turns the results of the quorum into the responses and errors that clients get.
//
// Pure functions, thread safe.
#pragma once

#include "node/calls/agreement.hpp"
#include "quorum/quorum.hpp"

#include <optional>
#include <string>

namespace starling::node {

[[nodiscard]] RegisterOutcome outcome_of(quorum::Outcome outcome);

// Whether the answer shows what is there, instead of an error.
[[nodiscard]] bool shows_contents(const quorum::CallEnded& ended);

// The answer about a lease to a program of node `self`.
[[nodiscard]] LeaseAnswer lease_answer(const quorum::CallEnded& ended, const NodeId& self,
                                       BootTime now);

// Whether it may go better a moment later.
[[nodiscard]] bool may_pass(quorum::Reason reason);

// Zero for an empty text.  session_malformed.
[[nodiscard]] Result<quorum::SessionId> session_of(const std::string& text);

// The error for a lease duration that is out of range.
[[nodiscard]] std::optional<Error> fault_in_term(const std::string& lease, Duration term);

// The error of a reason, for a call about `name`.
[[nodiscard]] Error error_of(quorum::Reason reason, quorum::Outcome outcome,
                             const std::string& name, const quorum::Registers& registers);

}  // namespace starling::node
