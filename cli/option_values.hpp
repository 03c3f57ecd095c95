// The values of options as people write them in flags, variables and configuration files.
//
// Invariants:
//   I1  A switch is on only for a word that means true.
//   I2  A path that exists as it is written keeps its meaning, because it may hold a node's data.
//
// Thread safe. It looks at the file system for I2.
#pragma once

#include "cli/arguments.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace starling::cli {

// Nothing: the word means neither true nor false.
[[nodiscard]] std::optional<bool> switch_in(std::string_view word);

// Expands the home directory in a path, and removes the carriage return of a file of variables.
// Sets `warning` if I2 applies. The message of an error does not name the option.
[[nodiscard]] Result<std::string> understood_value(const Command& command, const Option& option,
                                                   const std::string& written,
                                                   const Environment& environment,
                                                   std::string& warning);

// Expands the home directory in those arguments that the command's usage declares as paths.
[[nodiscard]] Result<void> understand_path_words(Invocation& call, const Environment& environment);

}  // namespace starling::cli
