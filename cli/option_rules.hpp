// Options that would have no effect in a given command line. They are rejected by name.
//
// Only flags are rejected. An environment variable or a config file sets an option for many
// commands, so it may set one that this command line does not use.
//
// Pure functions and constants, thread safe.
#pragma once

#include "cli/command.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

struct OptionRule {
    enum Kind : std::uint8_t {
        needs,     // each of `options` requires one of `others`
        excludes,  // each of `options` has no effect with any of `others`
        unused,    // these common options have no effect on the commands
    };

    std::vector<std::string_view> commands;
    std::vector<std::string_view> options;
    Kind kind{};
    std::vector<std::string_view> others{};  // "json" stands for every output format but text
    std::string_view why{};
};

[[nodiscard]] std::span<const OptionRule> option_rules();

// Returns bad_option for the first of `flags`, the options on the command line, that has no effect.
// `written` gives the name by which the user has passed an option.
[[nodiscard]] std::optional<Error> ineffective_option(
    const Invocation& call, std::span<const std::string_view> flags,
    const std::function<std::string(std::string_view)>& written);

// Returns a warning if `flags` has --node for a command that only describes the program, such as
// version; else an empty string. It is no error because wrapper scripts pass --node to every
// command, and the output is still what they ask for.
[[nodiscard]] std::string unused_node_warning(const Invocation& call,
                                              std::span<const std::string_view> flags);

}  // namespace starling::cli
