// This node's part in one consumer group: the programs here that are members, the slots that they
// have, and the events that they handle.
//
//   program joins ──> listed as a member ──> takes slots that fall to it and are free
//     slot: event ──> work ──report──> commit ──agreed──> gone          one commit at a time
//   program ends ──> its slots are let go ──> no member any more
//
// What is agreed comes as copies of the group's records.  Writes are asked for, never awaited: what
// the copies say counts, whatever became of a write.
//
// Invariants:
//   I1  Work is given out only of slots whose record names a program here.
//   I2  A report counts only while its work is known; what is lost is handled again by others.
//   I3  No program gets an event that breaks its contract, and no output that does is given out:
//       the event is a dead letter that says why.
//   I4  A handler reads the keys that were set for earlier events of its subject.
//   I5  No work is given out, and no floor moves, until the events that this node missed have come
//       and were looked at.
//   I6  A slot with a backlog gathers what is done for a moment: a commit costs every node the same
//       for one event as for a hundred.  Without a backlog it commits at once.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "gossip/gossip.hpp"
#include "node/calls/events.hpp"
#include "node/kit/turn.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/groups/group_records.hpp"
#include "node/services/groups/slot_queue.hpp"
#include <starling/group.hpp>
#include <starling/state.hpp>

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

// For what a work reads from the log: its events, in order.
[[nodiscard]] constexpr std::uint64_t work_tag(std::uint64_t work, std::size_t place) {
    return static_cast<std::uint64_t>(Table::event_streams) << 56U | work << 8U | place;
}

// A record that is to be agreed on, if its key still has this version.
struct GroupWrite {
    std::string key;
    Value record;
    std::string version;
    std::optional<std::uint32_t> slot;  // nothing: the group itself
};

class GroupShare {
public:
    static constexpr std::size_t output_bytes = 32 * 1024;  // of one, and of a commit
    static constexpr std::uint32_t deaths_tolerated = 2;    // then an event is a dead letter

    // What it works with; all outlive it.
    struct Around {
        crdt::Store& store;
        const gossip::Gossip& gossip;
        const StandingRules& rules;
        NodeId self;
        Boot boot;
        bool is_draining = false;  // nothing is given out any more
    };

    GroupShare(const Around& around, std::string name);

    void join(CallId call, const GroupOptions& options);
    void leave(CallId call);

    void drain() { around_.is_draining = true; }

    // Programs have work in hand, or what they reported is not agreed on yet.
    [[nodiscard]] bool is_busy() const;

    // No program is left, and the mesh knows it.
    [[nodiscard]] bool is_over() const;

    // The copy of a record changed; nothing: that of the group itself.
    void on_copy(const std::optional<std::uint32_t>& slot, const Turn& turn);
    // What became of a write.
    void on_written(const std::optional<std::uint32_t>& slot, bool is_agreed, BootTime now);

    // The next event of the log that it wants to see; nothing: not yet.
    [[nodiscard]] std::optional<std::uint64_t> wanted() const;
    void look(std::uint64_t number, const crdt::StoredEvent& event, WallTime now);
    void looked_up_to(std::uint64_t end);

    // Gives out work, and says what is to be written.  `last_work`: rises over all groups.
    [[nodiscard]] std::vector<GroupWrite> act(std::uint64_t& last_work, const Turn& turn);

    // An event that a work needs; nothing: it is kept no longer.
    void on_event(std::uint64_t work, std::size_t place, std::optional<CloudEvent> event,
                  const Turn& turn);
    // Answers the call, or does so once the commit is agreed on.  False: this work is not known
    // here.
    [[nodiscard]] bool report(std::uint64_t work, const WorkReport& report, CallId call,
                              const Turn& turn);

    // Receipts that its programs got messages: to be published for this agent.
    [[nodiscard]] std::vector<std::pair<std::string, WriteStep>> take_deliveries() {
        return std::exchange(deliveries_, {});
    }

    // From the publication of an event to its report here (node/kit/latency.hpp); none of messages.
    [[nodiscard]] const std::vector<std::uint64_t>& ack_counts() const { return acks_; }

    [[nodiscard]] bool has_work(std::uint64_t work) const { return works_.contains(work); }

    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Program {
        GroupOptions options;
        GroupMember member;
        bool is_told = false;    // that it is a member
        bool has_ended = false;  // its slots are let go
        std::size_t works = 0;
    };

    struct Work {
        CallId program;
        std::uint32_t slot = 0;
        std::vector<QueueKey> keys;
        std::vector<std::optional<CloudEvent>> events;
        std::size_t missing = 0;  // still to be read
        std::uint32_t attempt = 1;
        BootTime until = BootTime::max();
    };

    // A work that was reported.
    struct Done {
        std::vector<QueueKey> keys;
        std::vector<GroupOutput> outputs{};
        std::vector<GroupSet> sets{};
        std::optional<std::string> rejected{};  // why
        std::optional<CallId> awaited_by{};     // who wants to know whether it counts

        [[nodiscard]] std::size_t bytes() const;
    };

    struct Slot {
        SlotRecord record;
        std::string version;   // empty: there is no record
        GroupMember falls_to;  // of the group's members
        SlotQueue queue;
        std::vector<Done> done;        // not in a commit yet
        std::vector<Done> committing;  // in the one that is being written
        bool is_writing = false;
        bool is_spread = false;      // the last outputs are known to be on other nodes
        std::uint64_t repeated = 0;  // not in the record yet
        BootTime rests{};            // after a write that failed
        BootTime gathers{};          // I6: until then
        HybridTime latest{};         // of the events that are done
    };

    [[nodiscard]] std::uint64_t group_hash() const;
    [[nodiscard]] Program* program_of(const GroupMember& member);
    [[nodiscard]] bool is_gone(const GroupMember& member) const;
    [[nodiscard]] bool is_listed(const GroupMember& member) const;
    [[nodiscard]] bool is_done(const Slot& slot, const QueuedEvent& event) const;
    [[nodiscard]] Checkpoint from_now_on() const;

    void read_group(const Turn& turn);
    void begin_again(const Turn& turn);
    void follow_log();
    void tell_members(const Turn& turn);
    [[nodiscard]] std::optional<GroupWrite> tend_members(BootTime now);
    void expire_works(BootTime now);

    [[nodiscard]] std::optional<SlotRecord> tend_slot(std::uint32_t number,
                                                      std::uint64_t& last_work, const Turn& turn);
    [[nodiscard]] std::optional<SlotRecord> taken(std::uint32_t number);
    [[nodiscard]] SlotRecord let_go(std::uint32_t number, const Program& holder);
    [[nodiscard]] SlotRecord committed(std::uint32_t number, const Turn& turn);
    [[nodiscard]] Result<Done> done_with(const Work& work, const WorkReport& report,
                                         WallTime now) const;
    void forget_works(std::uint32_t slot);
    [[nodiscard]] bool is_gathering(const Slot& slot, BootTime now) const;
    static void settle(Slot& slot);
    static void forget_committed(Slot& slot, const Turn& turn);
    static void give_up(std::vector<Done>& done, const Turn& turn);
    void give(std::uint32_t number, CallId call, Program& program, std::uint64_t& last_work,
              const Turn& turn);
    void reject_poison(Slot& slot, BootTime now);
    void reject_broken(Work& work, BootTime now);
    // Why the output of a work is not given out.
    [[nodiscard]] std::optional<Error> fault_in_output(const GroupOptions& options,
                                                       const WorkReport& report,
                                                       Effects& out) const;

    Around around_;
    std::string name_;
    std::map<CallId, Program> programs_;
    std::optional<GroupRecord> record_;
    std::string version_;
    bool is_read_ = false;
    bool writing_ = false;
    BootTime rests_{};
    std::array<Slot, group_slots> slots_;
    std::uint64_t cursor_ = 0;               // all events before it were looked at
    std::optional<std::uint64_t> level_at_;  // I5: the cursor has to come here first
    bool has_gaps_ = false;
    std::map<std::uint64_t, Work> works_;
    std::vector<std::pair<std::string, WriteStep>> deliveries_;
    std::uint32_t first_slot_ = 0;  // the next one to get work: each in its turn
    BootTime acted_{};
    std::vector<std::uint64_t> acks_;
};

}  // namespace starling::node
