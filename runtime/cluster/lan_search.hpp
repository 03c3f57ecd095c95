// A holder of the secret seeks its mesh on the LAN, and joins it through a member that responds.
//
// Invariants:
//   I1  The search never founds a mesh, because silence may also be a partition.
//   I2  It compares the verified mesh files of those that respond first. If the secret has two
//       meshes, it joins neither.
//   I3  It follows a bounded number of responders, and asks one at a time for admission.
//
// Not thread safe.
#pragma once

#include "runtime/cluster/joining.hpp"
#include "runtime/os/datagram_socket.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace starling::io {

class LanSearch {
public:
    // The socket outlives this object.
    LanSearch(const SigningKey& root, const Token& own, const DatagramSocket& socket);

    void on_tick(BootTime now);

    [[nodiscard]] BootTime next_deadline() const { return query_at_; }

    [[nodiscard]] bool has_asked(const node::PeerQuery& query) const { return query.run == run_; }

    // The caller has verified that `member` signed these. Error: mesh_foreign (I2).
    [[nodiscard]] Result<void> on_piece(const NodeId& member, const MeshPiece& piece,
                                        const Endpoint& from, Moment now);
    [[nodiscard]] std::optional<MeshFile> on_verdict(const NodeId& member,
                                                     const AdmissionVerdict& verdict);

    [[nodiscard]] std::string waiting_for() const;

private:
    struct Responder {
        Joining joining;
        BootTime since{};
    };

    SigningKey root_;
    Token own_;
    const DatagramSocket& socket_;
    std::uint64_t run_ = 0;
    std::uint64_t round_ = 0;
    BootTime query_at_{};
    std::map<NodeId, Responder> responders_;
    std::optional<MeshId> mesh_;
    BootTime compared_until_{};
    NodeId sponsor_;
    std::string trouble_;
    std::string fault_;  // of the last query
};

}  // namespace starling::io
