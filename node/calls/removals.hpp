// Calls that remove members and replace the authority of the mesh.
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/removal.hpp>

namespace starling {

STARLING_DESCRIBE(MeshAuthority, mesh, key, rotations, members, members_hash)
STARLING_DESCRIBE(RemovalOptions, force, timeout)
STARLING_DESCRIBE(MemberRemoval, id, name, known, voter, held_secret, notified)

}  // namespace starling

namespace starling::node {

struct AuthorityAsk {
    static constexpr Call call{327, Effect::none};
    using Answer = MeshAuthority;

    STARLING_NO_FIELDS
};

struct RemoveMemberAsk {
    static constexpr Call call{328, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = MemberRemoval;

    Bytes removal;  // a gossip::Removal
    RemovalOptions options{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(removal, options)
};

struct RotateAuthorityAsk {
    static constexpr Call call{329, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = MeshAuthority;

    Bytes rotation;  // a gossip::Rotation
    Duration timeout = std::chrono::seconds{4};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(rotation, timeout)
};

// Answered once another member has stored this node's removal.
struct LeaveForeverAsk {
    static constexpr Call call{330, Effect::some, Repeat::shutdown, Values::small, Causes::none};
    using Answer = Done;

    Duration timeout = std::chrono::minutes{2};
    bool keep_tokens = false;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((timeout), keep_tokens)
};

}  // namespace starling::node
