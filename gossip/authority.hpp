// The authority of a mesh is the key that admits and removes members.  It begins as the root key of
// the genesis, and each rotation replaces it.
//
//   genesis root ──rotation 1──> key 1 ──rotation 2──> key 2 (current)
//
// Invariants:
//   I1  The old key and the new key both sign a rotation, for one mesh and one place in the chain.
//   I2  The chain only grows.  A rival of a known rotation is refused, so a retired key cannot take
//       the mesh back.
//   I3  A certificate of a retired key is valid only if the latest rotation lists its node together
//       with its transport key.
//
// Values: thread safe to read.
#pragma once

#include "base/crypto.hpp"
#include "base/fields.hpp"
#include "gossip/certificate.hpp"
#include "gossip/genesis.hpp"

#include <cstddef>
#include <cstdint>
#include <vector>

namespace starling::gossip {

// Stands for a member's node key and transport key.
using MemberPin = Id<struct MemberPinTag, 16>;

[[nodiscard]] MemberPin pin_of(const Certificate& certificate);
[[nodiscard]] Hash256 hash_of_pins(const std::vector<MemberPin>& pins);

struct Rotation {
    NodeId next;
    Hash256 members;      // the hash of the pins of the members that stay
    Signature signature;  // by the key that it retires
    Signature consent;    // by `next`

    STARLING_FIELDS(next, members, signature, consent)

    friend bool operator==(const Rotation&, const Rotation&) = default;
};

// `number` counts from 1.
[[nodiscard]] Rotation make_rotation(const MeshId& mesh, std::uint64_t number,
                                     const Hash256& members, const SigningKey& current,
                                     const SigningKey& next);

struct Rotations {
    static constexpr std::size_t steps_max = 256;
    static constexpr std::size_t pins_max = 2048;

    std::vector<Rotation> steps;
    std::vector<MemberPin> pins;  // of the last step, ascending

    void encode(Writer& out) const;
    static bool decode(Reader& in, Rotations& out);

    friend bool operator==(const Rotations&, const Rotations&) = default;
};

class Authority {
public:
    explicit Authority(const Genesis& genesis) : mesh_(genesis.mesh_id()), root_(genesis.root) {}

    [[nodiscard]] const NodeId& key() const {
        return rotations_.steps.empty() ? root_ : rotations_.steps.back().next;
    }

    [[nodiscard]] bool is_or_was(const NodeId& key) const;

    [[nodiscard]] const Rotations& rotations() const { return rotations_; }

    [[nodiscard]] std::size_t generation() const { return rotations_.steps.size(); }

    // Takes the chain if it is valid and continues this one.  Returns whether anything changed.
    bool follow(const Rotations& chain, const Verifier& verifier);

    [[nodiscard]] CertificateVerdict verify(const Certificate& certificate, std::uint64_t wall_ms,
                                            const Verifier& verifier) const;

    // Whether a rotation has ended this certificate, which was valid before.
    [[nodiscard]] bool excludes(const Certificate& certificate, const Verifier& verifier) const;

private:
    [[nodiscard]] bool pins(const Certificate& certificate) const;

    MeshId mesh_;
    NodeId root_;
    Rotations rotations_;
};

}  // namespace starling::gossip
