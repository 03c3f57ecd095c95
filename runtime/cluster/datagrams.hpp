// The datagrams by which holders of a cluster secret find each other.
//
// They use UDP with the number of the node's TCP port, because that port accepts only peers that
// already know the node's key. They are signed but not encrypted: a mesh file has no secrets.
//
//   ClusterRequest (root key) ──> a node without a mesh ──> PeerReport (root key)
//                             ──> a member ──> MeshPiece or AdmissionVerdict (its node key)
//                             ──> a node with another root key ──> other_secret (unsigned)
//   LanPresence (a member's node key) ──> the LAN's group; no response
//
// A request gets at most one datagram, and a stranger gets fewer bytes than it sent.
// Values and pure functions: thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/crypto.hpp"
#include "base/fields.hpp"
#include "base/ids.hpp"
#include "node/founding/founding.hpp"

#include <cstdint>
#include <optional>
#include <string>

namespace starling::io {

// Small enough to avoid IP fragmentation.
inline constexpr std::size_t mesh_piece_bytes = 1000;

enum class DatagramKind : std::uint8_t { request, report, piece, verdict, other_secret, presence };

constexpr DatagramKind last_of(DatagramKind /*kind*/) {
    return DatagramKind::presence;
}

struct ClusterRequest {
    node::PeerQuery query;
    std::uint64_t offset = 0;  // asks a member for this piece of its mesh file
    Bytes certificate{};       // if not empty: asks a member to admit this instead

    STARLING_FIELDS(query, offset, certificate)
};

struct MeshPiece {
    node::PeerQuery query;
    Hash256 digest;  // of the whole file
    std::uint64_t size = 0;
    std::uint64_t offset = 0;
    Bytes bytes;

    STARLING_FIELDS(query, digest, size, offset, bytes)
};

struct AdmissionVerdict {
    node::PeerQuery query;
    std::string refusal;  // empty: admitted

    STARLING_FIELDS(query, refusal)
};

// A member that misses others says where it is: at the source of this datagram.
struct LanPresence {
    node::PeerQuery query;
    NodeId tag;  // mesh_tag()

    STARLING_FIELDS(query, tag)
};

struct SignedDatagram {
    DatagramKind kind{};
    Bytes body;
    NodeId signer;
    Signature signature;

    STARLING_FIELDS(kind, body, signer, signature)

    [[nodiscard]] bool is_signed_by(const NodeId& key) const;
};

[[nodiscard]] Bytes signed_datagram(DatagramKind kind, Bytes body, const SigningKey& key);

// The response to a request that another root key signed. A member puts its mesh_tag() in the
// place of the signer.
[[nodiscard]] Bytes other_secret_datagram(const node::PeerQuery& query, const NodeId& tag = {});

// It lets a node recognize its own mesh, and does not reveal the mesh id to a stranger.
[[nodiscard]] NodeId mesh_tag(const MeshId& mesh, const node::PeerQuery& query);

[[nodiscard]] Hash256 digest_of_mesh_file(ByteView text);

template <class Message>
[[nodiscard]] std::optional<Message> message_in(ByteView bytes) {
    Decoder decoder;
    return decoded<Message>(decoder, bytes);
}

}  // namespace starling::io
