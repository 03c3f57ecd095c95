#include "runtime/cluster/datagrams.hpp"

#include "base/hash.hpp"

#include <utility>

namespace starling::io {
namespace {

std::string datagram_domain(DatagramKind kind) {
    return "starling/v1/cluster/datagram/" + std::to_string(static_cast<unsigned>(kind));
}

}  // namespace

bool SignedDatagram::is_signed_by(const NodeId& key) const {
    return signer == key && Verifier().verify(key, datagram_domain(kind), body, signature);
}

Bytes signed_datagram(DatagramKind kind, Bytes body, const SigningKey& key) {
    const Signature signature = key.sign(datagram_domain(kind), body);
    return encoded(SignedDatagram{kind, std::move(body), key.id(), signature});
}

Bytes other_secret_datagram(const node::PeerQuery& query) {
    return encoded(SignedDatagram{DatagramKind::other_secret, encoded(query), {}, {}});
}

Hash256 digest_of_mesh_file(ByteView text) {
    return Hasher("starling/v1/cluster/mesh").add(text).finish();
}

}  // namespace starling::io
