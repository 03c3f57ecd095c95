// One node's part in changing the electorate.
//
//   a step is due (seat_steps.hpp) ─┐
//   own disk is lost ───────────────┼─ask──> the voters' reports allow it ──> look ──> change
//   own seat is vacant ─────────────┘
//   own seat has no memory ──────────ask──> enough voters handed over ──> vote
//
//   look    read the register of the electorate: what it holds counts from then on
//   change  compare-and-set from what was read, under the epoch that was read
//
// Every step can be taken by another process of the same part, from what the register holds.
//
// Invariants:
//   I1  A vacant seat is taken or removed only when a quorum has finished its walk (walk.hpp) since
//       the latest vacancy: nothing stands on a void memory.
//   I2  A memory that sits does not vote before enough of the others, who all know that it sits,
//       handed over their floors.
//   I3  Every change needs a quorum that reports in this epoch that it votes on registers and on
//       tasks.  A voter that loses its seat by the change does not count.
//   I4  A seat goes only to a node that has just replied.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "quorum/desk.hpp"
#include "quorum/seat_messages.hpp"
#include "quorum/seat_steps.hpp"
#include "quorum/walk.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace starling::quorum {

class Registers;

// How far this node's replica of the tasks with a key is.
struct TaskReplica {
    bool votes = true;
    std::uint64_t copied_in = ~0ULL;  // it has all that a quorum had before this epoch

    friend bool operator==(const TaskReplica&, const TaskReplica&) = default;
};

class Seating {
public:
    // The registers outlive it.
    Seating(Registers& registers, const Voter& self, Boot boot, Duration kept_for)
        : registers_(&registers),
          self_(self),
          kept_for_(kept_for),
          walk_(registers, boot, own_tickets | own_tickets >> 1U) {}

    [[nodiscard]] static bool is_own(Ticket ticket) { return (ticket & own_tickets) != 0; }

    // What it asked of the registers; the next tick looks at it.
    void on_finished(Finished finished) { finished_.push_back(std::move(finished)); }

    void on_reachable() { is_outdated_ = true; }

    void wish(Wishes wishes);

    void on_task_replica(const TaskReplica& replica) { tasks_ = replica; }

    void on_electorate();
    void on_journal(const JournalId& journal);
    // REQUIRES: the message is of this node's epoch.
    void on_report(const NodeId& from, const Seats& message, BootTime now, Effects& out);

    VoteCounted on_compared(const NodeId& from, const Compared& message, BootTime now) {
        return walk_.on_compared(from, message, now);
    }

    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // This node's report about itself.
    [[nodiscard]] Seats report() const;

    [[nodiscard]] bool has_reported(const NodeId& node, BootTime since) const {
        const auto found = reports_.find(node);
        return found != reports_.end() && found->second.at >= since;
    }

    // This node's seat, if the memory in it belongs to this node's journal.
    [[nodiscard]] const Seat* own_memory() const;

private:
    static constexpr Ticket own_tickets = 1ULL << 63U;

    struct Report {
        BootTime at{};
        std::optional<Handover> handover;
        std::optional<JournalId> journal;
    };

    void note_absences(BootTime now);
    void take_finished(Moment now, Effects& out);
    void on_looked(const Finished& finished, Moment now, Effects& out);
    void take(const Snapshot& snapshot, Moment now, Effects& out);
    void look(Moment now, Effects& out);
    void talk(const std::optional<Step>& step, Effects& out) const;

    [[nodiscard]] Ticket next_ticket() { return own_tickets | ++tickets_; }

    [[nodiscard]] std::optional<Step> step_at(BootTime now) const;
    [[nodiscard]] bool is_allowed(const Step& step, BootTime now) const;
    [[nodiscard]] std::vector<Voter> spares_that_replied(BootTime now) const;
    // What this node would make of the electorate now.
    [[nodiscard]] std::optional<Electorate> wanted(BootTime now) const;
    [[nodiscard]] bool waits_for_memory() const;
    [[nodiscard]] std::vector<NodeId> holders_of_vacant_seats() const;

    Registers* registers_;
    Voter self_;  // and the journal of its disk
    Duration kept_for_;
    Walk walk_;
    Wishes wishes_;
    TaskReplica tasks_;
    Absences absences_;
    Ticket tickets_ = 0;
    std::vector<Finished> finished_;
    Ticket looking_ = 0;       // under way; 0: none
    Ticket changing_ = 0;      // the same
    BootTime next_{};          // it asks and looks no sooner
    bool is_outdated_ = true;  // `absences_` and `wake_` must be worked out again
    std::optional<BootTime> wake_;

    // The reports of other nodes in this epoch.
    std::map<NodeId, Report> reports_;
    Handover handed_;
};

}  // namespace starling::quorum
