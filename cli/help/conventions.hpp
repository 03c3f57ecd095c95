// What holds for every command: exit codes and environment variables.  The man page and the manual
// have these tables.
//
// Thread safe: constants.
#pragma once

#include "server/common/catalogue.hpp"

#include <span>
#include <string_view>

namespace starling::cli {

struct ExitMeaning {
    Exit exit{};
    std::string_view meaning;
};

[[nodiscard]] std::span<const ExitMeaning> exit_meanings();

struct Variable {
    std::string_view name;
    std::string_view meaning;
};

// Those that are read, then those that are set for the programs that a command runs.
[[nodiscard]] std::span<const Variable> variables_read();
[[nodiscard]] std::span<const Variable> variables_set();

}  // namespace starling::cli
