// One slot (partition) of a group on this node: its record, its unfinished events, and the reports
// on their way into a commit.
//
//   report ──> done ──commit()──> committing ──the replica has them──> gone
//                ^───────the write failed────────┘
//
// The local replica of the record is authoritative, whatever a write returned.
//
// Invariants:
//   I1  One write is under way at a time, and it fits into a value.
//   I2  A slot with a backlog gathers reports for a moment: a commit costs every node the same for
//       one event as for a hundred. Without a backlog it commits at once.
//   I3  Outputs leave the record only after a write that contains them has reached a second node.
//       Until then, later commits carry them along.
//   I4  Of events that are twins (crdt/twin_events.hpp), one is delivered. The others are settled
//       after it, so the checkpoint has a twin only if one of them was handled.
//
// Not thread safe.
#pragma once

#include "node/kit/cause_log.hpp"
#include "node/kit/turn.hpp"
#include "node/services/groups/delivery/slot_queue.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

inline constexpr std::size_t group_output_bytes = 32 * 1024;  // of a report, and of a commit

// Events that a consumer has acknowledged, or that are dead-lettered.
struct Settled {
    std::vector<QueueKey> keys;
    std::vector<GroupOutput> outputs{};
    std::vector<GroupSet> sets{};
    std::optional<std::string> rejected{};  // why
    std::optional<CallId> awaited_by{};     // a report that waits for the commit
    Cause handler{};                        // the step that caused the sets

    [[nodiscard]] std::size_t bytes() const;
};

struct SettledTotals {
    std::size_t events = 0;
    std::size_t bytes = 0;
    bool is_awaited = false;  // a report or a subject waits for the commit

    void add(const Settled& settled);
};

struct GroupPartition {
    SlotRecord record;
    std::string version;   // empty: there is no record
    GroupMember falls_to;  // the consumer that should own it
    SlotQueue queue;
    std::map<Floor, std::set<Floor>> twins;  // of unfinished events

    std::deque<Settled> done;         // not in a commit yet
    SettledTotals totals;             // of `done`
    std::vector<Settled> committing;  // in the one that is being written
    // Its checkpoint holds no subjects, because mail/mail_commits.hpp advances it from a partial
    // view.
    bool is_mailbox = false;
    bool is_writing = false;
    CallId write{};                 // the call, while is_writing
    bool has_failed = false;        // the last write did, and not because the record had changed
    bool is_spread = false;         // the last outputs are known to be on other nodes
    bool has_news = false;          // the queue's tries have to be committed
    bool has_survived = false;      // a handler has returned since this node took the slot
    bool has_losses = false;        // the source lacks events that are neither handled nor reported
    bool is_tidy = false;           // tidied() has looked at this version
    std::uint64_t repeated = 0;     // not in the record yet
    std::uint64_t swept_epoch = 0;  // unused pages of dead letters are deleted up to it
    BootTime rests{};               // after a write that failed
    BootTime overlaps{};            // deliveries continue during the write until then
    BootTime gathers{};             // I2: until then
    std::optional<BootTime> hands_over;  // no work is given out until then, so that it can move
    HybridTime latest{};                 // of the events that are done

    void settle(Settled settled, BootTime now);
    // The commit of what was settled last answers the call.
    void await_last(CallId call);
    // After `done` has lost or regained reports.
    void recount();

    void add_twin(const Floor& first, const Floor& later);
    // I4. Removes from a batch that was just taken the events whose twin makes them needless.
    void skip_twins(std::vector<QueueKey>& batch, BootTime now);
    void forget_finished_twins();

    [[nodiscard]] bool is_gathering(BootTime now) const;

    // I3. Whether the next commit has room for the record's outputs beside its own.
    [[nodiscard]] bool can_carry() const;

    // The record with the next reports. `may_pass`: as for SlotQueue::after.
    // REQUIRES: is_spread, can_carry(), or the record has neither outputs nor keys.
    [[nodiscard]] SlotRecord commit(bool may_pass, WallTime now);
    // The record without an owner.
    [[nodiscard]] SlotRecord released();
    // The record with a new owner. If the last one crashed, the events in flight are blamed.
    [[nodiscard]] SlotRecord taken(const GroupMember& owner, std::uint32_t batch,
                                   bool after_crash) const;
    // A shorter record, if there is one. The queue must have every unfinished event that `known`
    // covers, so a requeued event that it lacks is no longer retained.
    [[nodiscard]] std::optional<SlotRecord> tidied(const Checkpoint& known);

    // Answers the reports of the current write that the replica has. Returns whether it has all.
    bool answer_committing(const Turn& turn);
    void on_written();
    // Answers the reports that the replica has.
    void forget_committed(const Turn& turn);
    // Other consumers will handle the events that were not committed.
    void give_up(const Turn& turn);
};

using GroupPartitions = std::array<GroupPartition, group_slots>;

}  // namespace starling::node
