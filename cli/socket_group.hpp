// Opens a node's Unix socket to the members of a Unix group (starling node --socket-group).
//
// Invariants:
//   I1  The socket gets the group and mode 0660. No directory that already exists is changed,
//       because it may hold other files.
//   I2  The node does not start if the members of the group cannot reach the socket.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include <starling/error.hpp>

#include <sys/types.h>

#include <string>
#include <utility>

namespace starling::cli {

class SocketGroup {
public:
    // No group: prepare() and share() do nothing.
    SocketGroup() = default;

    // The group of --socket-group, by name or number. Error: bad_option.
    [[nodiscard]] static Result<SocketGroup> of(const Invocation& call);

    // Before the socket exists: creates its directory with the group and mode 0750 if that is
    // missing, and checks that the group may enter each directory above the socket. Errors:
    // bad_option, system_failed.
    [[nodiscard]] Result<void> prepare(const std::string& socket) const;

    // Error: bad_option, if this user may not give a file to the group.
    [[nodiscard]] Result<void> share(const std::string& socket) const;

private:
    SocketGroup(std::string name, gid_t id) : name_(std::move(name)), id_(id) {}

    [[nodiscard]] Result<void> give(const std::string& path, mode_t mode) const;

    std::string name_;
    gid_t id_ = 0;
};

}  // namespace starling::cli
