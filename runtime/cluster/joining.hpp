// A holder of the secret joins a mesh through one member at a time.
//
//   fetch its mesh file in pieces ──> verify it ──> certify the own key ──> the member admits it
//
// Invariants:
//   I1  The file is accepted only if the secret's key can certify members of that mesh, and the
//       node that signed every piece is one of them.
//   I2  Nothing is retransmitted here. Each periodic query brings the first piece again, and the
//       response to that is whichever request is due.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "runtime/cluster/datagrams.hpp"
#include "runtime/identity/mesh_file.hpp"

#include <optional>
#include <string>

namespace starling::io {

class Joining {
public:
    Joining(const SigningKey& root, const Token& own) : root_(root), own_(own) {}

    // The caller has verified that `member` signed the piece. Returns the request to send back.
    [[nodiscard]] std::optional<ClusterRequest> on_piece(const NodeId& member,
                                                         const MeshPiece& piece, Moment now);

    // The mesh file, with this node in it, once the member has admitted the node.
    [[nodiscard]] std::optional<MeshFile> on_verdict(const NodeId& member,
                                                     const AdmissionVerdict& verdict);

    // The mesh file once it is verified (I1), whether or not the member admits the node.
    [[nodiscard]] const std::optional<MeshFile>& mesh() const { return mesh_; }

    // Why the last attempt failed; empty if none did.
    [[nodiscard]] const std::string& trouble() const { return trouble_; }

private:
    [[nodiscard]] Result<void> certify_self(WallTime wall);

    SigningKey root_;
    Token own_;
    NodeId member_;
    Hash256 digest_;
    Bytes text_;
    BootTime progressed_{};
    unsigned stalls_ = 0;
    std::optional<MeshFile> mesh_;
    Bytes certificate_;
    std::string trouble_;
};

}  // namespace starling::io
