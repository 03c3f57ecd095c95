// This node's part in one consumer group: it keeps its consumers listed, takes and releases their
// slots, has them fed (group_feed.hpp), and writes their commits.
//
//   consumer joins ──> listed as a member ──> takes the free slots that fall to it
//   consumer drains, is stuck or ends ──> its slots are released ──> no member any more
//
// Committed state arrives as replicas of the group's records.
//
// Invariants:
//   I1  Events are delivered only from slots whose record names a consumer here.
//   I2  No event is delivered, and no floor moves, unless the feed allows it.
//   I3  A slot moves only while it has nothing in flight, unless its owner is gone. A long handler
//       that keeps it from moving does not delay its other subjects.
//   I4  Handlers do not wait for commits. A slot pauses only while a write is overdue or follows a
//       failed one, or while the node is cut off. That bounds the duplicates of such a node.
//
// Not thread safe.
#pragma once

#include "node/kit/activity.hpp"
#include "node/services/groups/delivery/consumer_liveness.hpp"
#include "node/services/groups/delivery/group_deliveries.hpp"
#include "node/services/groups/delivery/group_feed.hpp"
#include "node/services/groups/delivery/group_partition.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <string>

namespace starling::node {

class GroupShare {
public:
    // Both outlive it. It must not be destroyed before is_over(), because its writes refer to it.
    GroupShare(GroupContext& context, const ConsumerLiveness& liveness, const std::string& name)
        : context_(context),
          liveness_(liveness),
          name_(name),
          feed_(context, name_, record_, slots_),
          deliveries_(context, name, slots_, feed_.source()) {}

    GroupShare(const GroupShare&) = delete;
    GroupShare& operator=(const GroupShare&) = delete;

    void join(CallId call, const GroupServeAsk& ask);
    void drain(CallId call);
    void leave(CallId call);

    // Events are in flight, or reports are not committed yet.
    [[nodiscard]] bool is_busy() const;

    // No consumer is left, and the mesh knows it.
    [[nodiscard]] bool is_over() const;

    // The replica of a slot's record changed; nothing: that of the group itself.
    void on_copy(const std::optional<std::uint32_t>& slot, const Turn& turn);

    // It needs no tick until one of its events, records or consumers, or a member, changes.
    [[nodiscard]] bool is_idle() const;

    [[nodiscard]] GroupFeed& feed() { return feed_; }

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // Nothing for a mailbox, and while the group or its backlog is still being read.
    [[nodiscard]] std::optional<GroupProgress> progress() const;

    // Adds the other nodes that have consumers of the group.
    void add_peers(std::set<NodeId>& peers) const;

    [[nodiscard]] GroupDeliveries& deliveries() { return deliveries_; }

    [[nodiscard]] const GroupDeliveries& deliveries() const { return deliveries_; }

    void check(Invariants& found) const {
        for (const GroupPartition& slot : slots_) slot.queue.check(found);
    }

private:
    [[nodiscard]] GroupConsumer* consumer_of(const GroupMember& member);
    [[nodiscard]] bool is_listed(const GroupMember& member) const;
    [[nodiscard]] std::uint32_t own_slots();
    [[nodiscard]] bool may_work(const GroupPartition& slot, const GroupConsumer& owner) const;

    void read_group(const Turn& turn);
    [[nodiscard]] bool note_if_done(GroupPartition& slot, const QueuedEvent& event);
    void drop_done(GroupPartition& slot);
    void begin_again(const Turn& turn);
    void end_consumers_if_undecodable(const Turn& turn);
    void tell_members(const Turn& turn);
    void tend_members(const Turn& turn);

    void tend_writing(std::uint32_t number, const Turn& turn);
    [[nodiscard]] std::optional<GroupWrite> tend_slot(std::uint32_t number, const Turn& turn);
    [[nodiscard]] std::optional<GroupWrite> tend_owned(std::uint32_t number, GroupConsumer& owner,
                                                       const Turn& turn);
    [[nodiscard]] std::optional<GroupWrite> take(std::uint32_t number, Effects& out);
    [[nodiscard]] std::optional<GroupWrite> tidy(std::uint32_t number, WallTime now);
    [[nodiscard]] GroupWrite write_of(std::uint32_t number, const SlotRecord& record) const;
    void write_slot(std::uint32_t number, GroupWrite write);

    GroupContext& context_;
    const ConsumerLiveness& liveness_;
    std::string name_;
    GroupPartitions slots_;
    std::optional<GroupRecord> record_;  // nothing: the group does not exist, or was removed
    GroupFeed feed_;
    GroupDeliveries deliveries_;
    std::uint64_t last_reset_ = 0;  // also of a removed group
    std::uint64_t pages_ = 0;       // of departed floors, when the slots were last read
    std::string version_;
    bool is_read_ = false;
    bool writing_ = false;
    BootTime rests_{};
    std::uint32_t first_slot_ = 0;  // the next one to get work: each in its turn
    BootTime acted_{};
};

}  // namespace starling::node
