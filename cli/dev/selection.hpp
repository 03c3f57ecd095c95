// Selects the dev mesh that a `dev` command means: --name, else STARLING_DEV, else the default.
//
// Not thread safe: it sets STARLING_DEV for this process, so that the runtime directory and the
// nodes that the process starts follow the selection.
#pragma once

#include "cli/command.hpp"
#include "cli/local_nodes.hpp"

#include <string>

namespace starling::cli {

// STARLING_NAME is the name of a node, so it must not set this option.
inline constexpr Option dev_name_option{
    .name = "name",
    .value = "NAME",
    .help = "the name of the dev mesh (default STARLING_DEV, or dev)",
    .only_flag = true};

// Returns the name of the selected mesh. Error: bad_option for an invalid name.
[[nodiscard]] Result<std::string> select_dev(const Invocation& call);

// Returns the selected mesh. Errors: bad_option, dev_not_running.
[[nodiscard]] Result<DevMesh> selected_running_dev(const Invocation& call);

// Returns " --name NAME" for a command in a hint, or nothing for the default mesh.
[[nodiscard]] std::string dev_name_flag(const std::string& name);

}  // namespace starling::cli
