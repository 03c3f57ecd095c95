// Turns the copy of a backup into a separate mesh of one node, on which a restore is rehearsed.
//
// Invariants:
//   I1  The root key, the mesh id and the node's keys are new, so neither mesh accepts the other's
//       nodes, tokens or invitations.
//   I2  The node keeps no address of the original mesh, whose members it has all removed.
//   I3  The node does not start with an option that looks for other nodes. The mesh's name marks
//       it, because the name is part of the mesh id and cannot be edited.
//
// Thread safe: functions of their arguments and the file system.
#pragma once

#include <starling/error.hpp>
#include <starling/node.hpp>

#include "journal/journal.hpp"

#include <string>

namespace starling::io {

// Error: file_exists, if a node has used the directory.
[[nodiscard]] Result<void> check_unused_directory(const std::string& directory);

// Writes the keys and the mesh file, and adds the changes of the copy to `out`.
// REQUIRES: the directory is unused. Errors: record_undecodable, key_unwritable, file_unwritable.
[[nodiscard]] Result<void> found_rehearsal(const journal::Journal& copy,
                                           const std::string& directory, Effects& out);

// Deletes the files of found_rehearsal().
void discard_rehearsal(const std::string& directory);

// Error: mesh_foreign (I3).
[[nodiscard]] Result<void> check_rehearsal_options(const Options& options);

}  // namespace starling::io
