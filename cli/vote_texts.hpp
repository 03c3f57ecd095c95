// The document of a vote whose electors are asked, as text for people.
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <string>

namespace starling::cli {

// The outcome, the question, and a line for each vote and each missing elector.
[[nodiscard]] std::string asked_vote_text(const Value& decision);

}  // namespace starling::cli
