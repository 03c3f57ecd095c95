// Commands that users expect from other tools, and what to use instead.
//
// A guess is never run: the error for an unknown command points to the right one.
// Pure functions and constants, thread safe.
#pragma once

#include <span>
#include <string_view>
#include <vector>

namespace starling::cli {

struct Guess {
    std::vector<std::string_view> typed;  // each has one or two words
    std::string_view command;             // the command that does it; empty if there is none
    std::string_view advice{};            // what to do; required if there is no such command
};

[[nodiscard]] std::span<const Guess> guesses();

// Returns null if `typed` is not a known guess.
[[nodiscard]] const Guess* guess_for(std::string_view typed);

}  // namespace starling::cli
