// Deletes the data of a dev mesh: `starling dev --reset`.
//
// Invariants:
//   I1  It deletes only files that a dev mesh creates, each by its name, and never a tree.
//   I2  It deletes nothing unless mesh.json is the mesh file of the nodes in dev-1 .. dev-N.
//   I3  After an interruption, a second reset finishes the job.
//
// Not thread safe. The caller holds the lock of the directory.
#pragma once

#include <starling/error.hpp>

#include <string>

namespace starling::cli {

// A directory without a mesh file is left as it is. Errors: mesh_foreign if the directory holds
// another kind of mesh, journal_locked if one of its nodes is running, system_failed.
[[nodiscard]] Result<void> reset_dev(const std::string& directory);

}  // namespace starling::cli
