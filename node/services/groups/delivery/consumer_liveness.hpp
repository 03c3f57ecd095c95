// Decides when the consumers of another node lose their partitions. A wrong decision only costs
// redeliveries, because every commit is a compare-and-set, so it does not wait for a node's death.
//
//   paused or silent:  most of its observers accuse it ──1 s──> gone
//   cannot be dialled: it still sends heartbeats, but notices that it hears no quorum ──> says so
//
// Invariants:
//   I1  A node that cannot reach a quorum changes no membership.
//   I2  A node without consumers sends nothing and has no deadline.
//
// Not thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/kinds.hpp"
#include "gossip/gossip.hpp"
#include "node/kit/turn.hpp"
#include "node/services/groups/records/group_records.hpp"
#include "quorum/quorum.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>

namespace starling::node {

// Repeated while the sender has consumers and cannot reach a quorum.
struct ConsumersCutOff {
    static constexpr Kind kind = Kind::consumers_cut_off;
    static constexpr std::string_view name = "consumers_cut_off";
    static constexpr std::size_t body_bytes = 16;

    Boot boot;

    STARLING_FIELDS(boot)
};

class ConsumerLiveness {
public:
    ConsumerLiveness(const gossip::Gossip& gossip, const quorum::Quorum& quorum, Boot boot)
        : gossip_(gossip), quorum_(quorum), boot_(boot) {}

    void on_member(const gossip::MemberChange& change, BootTime now);
    void on_cut_off(const NodeId& from, const ConsumersCutOff& frame, BootTime now);

    // `peers` returns the nodes that share a group with this one.
    void on_tick(bool has_consumers, const std::function<std::set<NodeId>()>& peers,
                 const Turn& turn);

    // Of this node.
    [[nodiscard]] bool is_cut_off() const { return is_cut_off_; }

    // Whether is_gone() or is_cut_off() may change without a change of a member.
    [[nodiscard]] bool is_in_doubt() const {
        return next_ || lacks_since_ || !suspects_.empty() || !cut_off_.empty();
    }

    // Of a consumer on another node.
    [[nodiscard]] bool is_gone(const GroupMember& member, BootTime now) const;

    // Whether the process of the consumer's node has ended. A node that is only silent or
    // unreachable has not crashed, so the events that it had in flight are not to blame.
    [[nodiscard]] bool has_crashed(const GroupMember& member) const;

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return next_; }

private:
    struct Notice {
        Boot boot;
        BootTime until{};
    };

    [[nodiscard]] bool lacks_quorum() const;

    const gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    Boot boot_;
    std::map<NodeId, BootTime> suspects_;  // since when
    std::set<NodeId> exited_;              // dead, and nothing listens at their addresses
    std::map<NodeId, Notice> cut_off_;
    std::optional<BootTime> lacks_since_;
    bool is_cut_off_ = false;
    BootTime sends_{};
    std::optional<BootTime> next_;
};

}  // namespace starling::node
