// The nodes that may no longer be members: those that were removed, and those that a rotation of
// the authority left out.
//
// Invariants:
//   I1  Removals form a set that only grows.  They are durable and never expire.
//   I2  A removal names a node key, so no certificate brings that node back.
//   I3  Each removal and each rotation has a weight in the root of the membership table.  Nodes
//       that know different ones therefore compare their tables and exchange them.
//
// The caller checks who signed a removal.  Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/fields.hpp"
#include "base/records.hpp"
#include "gossip/authority.hpp"
#include "gossip/member_view.hpp"
#include "gossip/messages.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

namespace starling::gossip {

struct Removal {
    static constexpr std::size_t proof_bytes = 3072;

    NodeId node;
    NodeId signer;  // an authority, the node itself, or the holder of an admin token
    Bytes proof;    // the admin token's grants, or the position of the node itself
    Signature signature;

    STARLING_FIELDS(node, signer, proof, signature)
};

[[nodiscard]] Removal make_removal(const NodeId& node, const SigningKey& signer, Bytes proof = {});

// Whether Removal::signer signed it.
[[nodiscard]] bool is_signed(const Removal& removal, const Verifier& verifier);

// Members exchange these.  The frame proves itself, so it is read even before HELLO: the receiver
// may need the rotations to verify that HELLO.
struct RevocationNews {
    static constexpr Kind kind = Kind::revocations;
    static constexpr std::string_view name = "revocations";
    static constexpr std::size_t body_bytes = limits::body_bytes;
    static constexpr std::size_t removals_max = 64;

    Rotations rotations{};  // may be empty
    std::vector<Removal> removals{};

    void encode(Writer& out) const;
    static bool decode(Reader& in, RevocationNews& out);
};

// The only frame besides HELLO that a removed node still receives.  It is sent once the removal is
// durable at its sender.
struct RemovalNotice : RevocationNews {
    static constexpr Kind kind = Kind::removal_notice;
    static constexpr std::string_view name = "removal_notice";
};

class Revocations {
public:
    static constexpr std::size_t rotations_bucket = 0;
    static constexpr std::size_t latest_kept = 32;

    Revocations(const Genesis& genesis, const RecordSource& records, const Verifier& verifier);

    [[nodiscard]] const Authority& authority() const { return authority_; }

    // These store what is new, and return whether it was.
    bool add(const Removal& removal, Effects& out);
    bool follow(const Rotations& chain, const Verifier& verifier, Effects& out);

    [[nodiscard]] const std::map<NodeId, Removal>& removals() const { return removals_; }

    // Former members, as this node knew them last.
    [[nodiscard]] const std::map<NodeId, MemberView>& former() const { return former_; }

    void set_former(MemberView member);

    // A node that a rotation left out has a valid certificate again.
    void readmit(const NodeId& node) { former_.erase(node); }

    [[nodiscard]] bool is_empty() const { return removals_.empty() && former_.empty(); }

    [[nodiscard]] bool bars(const NodeId& node) const {
        return removals_.contains(node) || former_.contains(node);
    }

    // The removals that this node learned last, for a link that has just come up.
    [[nodiscard]] RevocationNews latest() const;
    // All that has its weight in these buckets of the table, in as many frames as it needs.
    [[nodiscard]] std::vector<RevocationNews> in(const BucketSet& buckets) const;
    // The proof that this node is barred.
    [[nodiscard]] RemovalNotice notice_for(const NodeId& node) const;

    // I3
    [[nodiscard]] static std::uint64_t weight_of(const NodeId& removed);
    [[nodiscard]] std::uint64_t weight_of_rotations() const;

private:
    void note_order(std::uint64_t number, const NodeId& node);

    Authority authority_;
    std::map<NodeId, Removal> removals_;
    std::map<std::uint64_t, NodeId> latest_;  // by the order in which this node learned them
    std::map<NodeId, MemberView> former_;
};

}  // namespace starling::gossip
