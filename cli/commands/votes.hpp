// The options and output that starling decide ask and starling task decide share.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/terminal.hpp"

#include <string>
#include <vector>

namespace starling::cli {

// The options that typed_motion() reads, followed by `more`.
[[nodiscard]] std::vector<Option> motion_options(const std::vector<Option>& more);

// The body of POST /v1/votes without its id. Errors: missing_argument, bad_option.
[[nodiscard]] Result<Value::Map> typed_motion(const Invocation& call, const std::string& question);

// Prints `text`, or the vote as a document.
[[nodiscard]] Exit print_closed_vote(const Value& closed, const std::string& text,
                                     Terminal& terminal);

}  // namespace starling::cli
