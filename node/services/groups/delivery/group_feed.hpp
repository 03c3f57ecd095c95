// Fills the queues of a group's slots from an event log, and knows when they can be trusted.
//
//   this node's log, or a peer's (group_source.hpp) ──look──> the queue of the event's slot
//
// Invariants:
//   I1  No event is delivered, and no floor moves, until the events that this node missed have come
//       and were looked at.
//   I2  The same holds for a slot while the source lacks events that no gap event has counted.
//   I3  No event is delivered while this node lacks a page that the checkpoints refer to.
//
// Not thread safe.
#pragma once

#include "node/services/groups/delivery/group_partition.hpp"
#include "node/services/groups/delivery/group_source.hpp"
#include <starling/group.hpp>

#include <cstdint>
#include <optional>
#include <string>

namespace starling::node {

class GroupFeed {
public:
    // All four outlive it. Most functions require that the record exists.
    GroupFeed(GroupContext& context, const std::string& name,
              const std::optional<GroupRecord>& record, GroupPartitions& slots)
        : context_(context), name_(name), record_(record), slots_(slots), source_(context, name) {}

    // Covers every event that this node has received.
    [[nodiscard]] Checkpoint all_received() const;
    // The events that a new group leaves out.
    [[nodiscard]] Checkpoint beginning(const GroupOptions& options, const Turn& turn) const;

    // The group was created, reset or removed.
    void begin_again();

    // A group that is under way need not sort all that is in the log before it delivers.
    void continue_at_once() { level_at_.reset(); }

    // Requeued events can be anywhere in the log.
    void rewind() {
        cursor_ = 0;
        forget_log();
    }

    // The next event of this node's log that it wants to see; nothing: not now.
    [[nodiscard]] std::optional<std::uint64_t> wanted() const;
    // Returns whether the event is one of the group.
    bool look(std::uint64_t number, const crdt::StoredEvent& stored, WallTime now);
    void looked_up_to(std::uint64_t end);

    void follow_log();

    // Chooses the source for the slots that fall to consumers here, which have a bit in `mine`.
    // Returns whether the source has changed.
    [[nodiscard]] bool follow_losses(std::uint32_t mine, const Turn& turn);

    // Asks a peer that is the source for its next page.
    void read_on(const Turn& turn) { source_.read_on(cursor_, turn); }

    // Takes a page of the peer's log. If the response is for a delivery, it returns its tag.
    [[nodiscard]] std::optional<std::uint64_t> on_given(const NodeId& from,
                                                        const GroupLogGiven& given,
                                                        const Turn& turn);

    [[nodiscard]] bool is_done(const GroupPartition& slot, const QueuedEvent& event) const;
    [[nodiscard]] bool may_deliver(const GroupPartition& slot, const Turn& turn) const;

    [[nodiscard]] bool may_pass(const GroupPartition& slot) const {
        return !level_at_ && !slot.has_losses;
    }

    // Lets the slot's next checkpoint drop the floors of departed nodes whose events it has.
    void pass_departed(GroupPartition& slot, Checkpoint& next) const;

    [[nodiscard]] bool is_sorting() const { return level_at_.has_value(); }

    // The events of the source that were not looked at yet.
    [[nodiscard]] std::uint64_t unread() const {
        return source_.end() - std::min(cursor_, source_.end());
    }

    [[nodiscard]] GroupSource& source() { return source_; }

    [[nodiscard]] const GroupSource& source() const { return source_; }

private:
    // The cursor has gone back for the slots that had left events out.
    struct Reread {
        std::uint64_t until = 0;  // all other slots were offered the events before this one
        std::uint32_t slots = 0;  // a bit for each
    };

    // How far the order of the group's events in the log differs from that of their times.
    struct LogOrder {
        std::uint64_t end = 0;  // of the events that it knows
        HybridTime newest{};
        std::uint64_t disorder = 0;  // no packed time is further below that of an earlier event
        HybridTime last{};           // of the event before the cursor

        void note(std::uint64_t number, HybridTime time);
    };

    [[nodiscard]] GroupSource::Owed owed() const;
    [[nodiscard]] bool may_keep(const GroupPartition& slot) const;
    void forget_log();
    void reopen_slots();
    [[nodiscard]] bool is_refilled() const;

    GroupContext& context_;
    const std::string& name_;
    const std::optional<GroupRecord>& record_;
    GroupPartitions& slots_;
    GroupSource source_;
    std::uint64_t cursor_ = 0;               // all events before it were looked at
    std::optional<std::uint64_t> level_at_;  // I1: the cursor has to come here first
    Reread reread_;
    LogOrder order_;
    bool has_gaps_ = false;
    std::uint32_t mine_ = 0;
};

}  // namespace starling::node
