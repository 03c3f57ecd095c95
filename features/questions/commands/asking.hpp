// Shared by the commands that ask a person a question.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/terminal.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <array>
#include <string>

namespace starling::cli {

inline constexpr std::array question_options{
    Option{"options", "A,B", "the possible answers; without them any value is an answer", "", 0,
           true},
    Option{"default", "ANSWER", "the answer that applies if the question expires"},
    Option{"within", "TIME", "how long people have to answer", "24h"},
    Option{"to", "NAME", "the only person who may answer"},
    Option{"as", "AGENT", "the asking agent"},
    Option{"key", "KEY", "evidence: a key with its current value; repeatable", "", 0, true},
    Option{"details", "VALUE", "evidence: any value"}};

// The fields of POST /v1/questions for this text and the call's options.
[[nodiscard]] Result<Value> question_body(const Invocation& call, const std::string& text);

// Prints the answer. Returns Exit::no_quorum if the question ended without one.
[[nodiscard]] Result<Exit> print_question_end(const Result<Value>& ended, Terminal& terminal);

}  // namespace starling::cli
