#include "node/routes/seals.hpp"

#include "base/hash.hpp"

#include <algorithm>
#include <utility>

namespace starling::node::routes {
namespace {

struct End {
    const NodeId& id;
    Boot boot;
};

Hash256 key_between(const Hash256& secret, const End& from, const End& to) {  // I1
    Hasher hasher("starling/v1/routed");
    hasher.add(secret.view()).add(from.id.view()).add(from.boot.value);
    return hasher.add(to.id.view()).add(to.boot.value).finish();
}

Bytes bytes_of_path(const Path& path) {  // I2
    Bytes bytes(sizeof(Prefix) * path.size());
    for (std::size_t i = 0; i < path.size(); ++i) {
        store_u64(std::span(bytes).subspan(sizeof(Prefix) * i), path[i]);
    }
    return bytes;
}

}  // namespace

Seals::Seals(const RouterSetup& setup)
    : key_(setup.key),
      boot_(setup.boot),
      nonce_(Hasher("starling/v1/nonce").add(setup.random_seed).finish64()) {}

Boot Seals::boot_of(const RouterHost::Known& member) const {
    const auto peer = peers_.find(member.id);
    return peer == peers_.end() ? member.boot : std::max(member.boot, peer->second.boot);
}

void Seals::learn(const NodeId& member, Boot boot) {
    Peer& peer = peers_[member];
    if (boot <= peer.boot) return;
    peer.boot = boot;
    peer.newest.reset();
}

Seals::Peer* Seals::with_secret(const NodeId& member) {
    Peer& peer = peers_[member];
    if (!peer.secret) peer.secret = key_.secret_with(member);
    return peer.secret ? &peer : nullptr;
}

std::optional<Packet> Seals::seal(const RouterHost::Known& to, Path path, ByteView contents) {
    const Peer* peer = with_secret(to.id);
    if (peer == nullptr) return std::nullopt;
    const Hash256 key = key_between(*peer->secret, {key_.id(), boot_}, {to.id, boot_of(to)});
    Bytes sealed = encrypted(key, ++nonce_, bytes_of_path(path), contents);
    return Packet{std::move(path), boot_, nonce_, std::move(sealed)};
}

std::optional<Seals::Opened> Seals::open(const RouterHost::Known& from, const Packet& packet) {
    Peer* peer = with_secret(from.id);
    if (peer == nullptr || packet.boot < boot_of(from)) return std::nullopt;
    const Hash256 key = key_between(*peer->secret, {from.id, packet.boot}, {key_.id(), boot_});
    auto contents = decrypted(key, packet.nonce, bytes_of_path(packet.path), packet.sealed);
    if (!contents) return std::nullopt;
    learn(from.id, packet.boot);
    const bool is_newest =
        !peer->newest || static_cast<std::int64_t>(packet.nonce - *peer->newest) > 0;
    if (is_newest) peer->newest = packet.nonce;
    return Opened{std::move(*contents), is_newest};
}

}  // namespace starling::node::routes
