// DIR/peers.json: some members of a mesh whose mesh file names only this node.
//
// A node that began alone knows later members only from its journal. If it loses the journal, this
// file tells it that it is not the only member, and from whom it can copy the state.
//
// Invariants:
//   I1  The file is a mesh file that names at least one other member.
//   I2  It is written only when its text changes, because the driver's thread waits for the disk.
//
// Errors: none. A node that lacks both this file and its journal refuses to start.
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "runtime/driver/call_queue.hpp"
#include "runtime/driver/file_writer.hpp"
#include "runtime/identity/mesh_file.hpp"

#include <span>
#include <string>

namespace starling::io {

class PeerFile {
public:
    explicit PeerFile(const std::string& directory)
        : path_(directory + "/peers.json"), writer_(path_) {}

    // Adds the file's members to a mesh file that names only one.
    void add_to(MeshFile& mesh) const;

    // Updates the file if these records show a change of the members. It must outlive the call.
    void follow(std::span<const TraceRecord> traced, CallQueue& calls);

private:
    void store(const MeshFile& mesh, bool follows_removal);

    std::string path_;
    FileWriter writer_;
};

}  // namespace starling::io
