// A running dev mesh reserves these, so that meshes on one machine never collide: its ports,
// its runtime directory and its data directory.
//
// A reservation is a descriptor. The kernel releases it when the process ends, even after SIGKILL.
// Thread safe.
#pragma once

#include "base/descriptor.hpp"
#include <starling/error.hpp>

#include <cstdint>
#include <optional>
#include <string>

namespace starling::cli {

// Keeps other dev meshes off a port of 127.0.0.1, also before its node listens and while the node
// is down.
struct ReservedPort {
    std::uint16_t number = 0;
    Descriptor reservation;
};

// Returns nothing if the port is in use or reserved.
[[nodiscard]] std::optional<ReservedPort> reserve_port(std::uint16_t port);

// Reserves any port below those that the system gives to outgoing connections, so that a node that
// restarts finds its port free. Error: system_failed.
[[nodiscard]] Result<ReservedPort> reserve_any_port();

// Whether the port is neither in use nor reserved.
[[nodiscard]] bool is_free(std::uint16_t port);

// Creates the directory if needed and locks it. It waits briefly for a mesh that is stopping.
// Errors: dev_running, system_failed.
[[nodiscard]] Result<Descriptor> lock_dev_directory(const std::string& path);

}  // namespace starling::cli
