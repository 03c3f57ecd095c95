// Encrypts and authenticates packets between their two ends.
//
// Invariants:
//   I1  A key belongs to one direction between two boots, so a packet can be neither reflected nor
//       replayed to a later process. A packet of an earlier boot is refused.
//   I2  The path is authenticated.
//   I3  Nonces count up from a random number, so even a boot that is used twice repeats none.
//
// Not thread safe.
#pragma once

#include "node/routes/route_frames.hpp"
#include "node/routes/router.hpp"

#include <map>
#include <optional>

namespace starling::node::routes {

class Seals {
public:
    struct Opened {
        Bytes contents;
        bool is_newest = false;  // so it is not a replay
    };

    explicit Seals(const RouterSetup& setup);

    // The greatest boot that gossip, a report or a packet has proved.
    [[nodiscard]] Boot boot_of(const RouterHost::Known& member) const;
    void learn(const NodeId& member, Boot boot);

    // Returns nothing if the member's id is not a valid key.
    [[nodiscard]] std::optional<Packet> seal(const RouterHost::Known& to, Path path,
                                             ByteView contents);
    [[nodiscard]] std::optional<Opened> open(const RouterHost::Known& from, const Packet& packet);

    void forget(const NodeId& member) { peers_.erase(member); }

private:
    struct Peer {
        Boot boot;
        std::optional<Hash256> secret;
        std::optional<std::uint64_t> newest;  // of its nonces in that boot
    };

    [[nodiscard]] Peer* with_secret(const NodeId& member);

    const SigningKey& key_;
    Boot boot_;
    std::uint64_t nonce_;
    std::map<NodeId, Peer> peers_;
};

}  // namespace starling::node::routes
