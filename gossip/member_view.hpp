// The membership as the other parts of a node see it: members, and their changes.
//
// Values: thread safe to read.
#pragma once

#include "base/ids.hpp"
#include "base/moment.hpp"
#include "gossip/claim.hpp"
#include "gossip/members.hpp"

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace starling::gossip {

// The fields of a member that a program may see.
struct MemberView {
    NodeId id;
    MemberState state{};
    std::shared_ptr<const Claim> claim;  // null: introduced, never met
    // Parts of the table's record, shared: a list of all members copies none of them.
    std::shared_ptr<const Certificate> certificate;
    std::shared_ptr<const std::vector<std::string>> addresses;
    std::optional<BootTime> heard;  // the last frame from it; only linked peers have one
    Duration lag{};                 // of its disk or loop, when it last told
    std::vector<NodeId> accusers;
    std::optional<BootTime> last_heard{};  // like `heard`, but it outlasts the link; for display
    bool had_stalled_disk = false;         // when it was last heard; for display
    bool has_refused = false;              // it is dead because its address refused a connection

    [[nodiscard]] Boot boot() const { return claim ? claim->boot : Boot{}; }

    [[nodiscard]] Incarnation incarnation() const {
        return claim ? claim->incarnation : Incarnation{};
    }

    [[nodiscard]] Mode mode() const { return claim ? claim->mode : Mode::up; }

    // As far as this node can know, it is silent because it has paused itself.
    [[nodiscard]] bool is_stalled() const {
        return had_stalled_disk && (state == MemberState::suspect || state == MemberState::dead);
    }

    [[nodiscard]] bool is_ephemeral() const { return claim && claim->is_ephemeral(); }
};

// A member whose state, mode or boot changed.
struct MemberChange {
    NodeId node;
    MemberState from{};
    MemberState to{};
    Mode mode{};
    Boot boot;
    Incarnation incarnation;
    bool restarted =
        false;  // a boot higher than the one known before: what the old one held is void
    Cause cause = Cause::claim;
    bool is_removed = false;  // it has left for ever, and the table no longer has it
};

// A linked peer whose disk or loop fell behind by limits::degraded_after, or caught up again.
struct LagChange {
    NodeId peer;
    bool behind = false;
};

}  // namespace starling::gossip
