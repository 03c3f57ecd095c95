// One task as its runner sees it.
//
//   recording ─> open <─> collecting ─> awarded ─> running ─> storing ─> (accepted: gone)
//                 ^                        │          │         ^
//                 └───── granting <────────┴──────────┘         │
//                            └── an outcome was seen, or is decided ──┘
//   joining: the task was recorded by somebody else first; make sure that a majority has it
//   writing: after granting, the head of the task's step log is stored under the new epoch
//
// Invariants:
//   I1  An epoch is awarded to one node only.  An outcome of the runner's own (dead, cancelled) is
//       stored only under an epoch that was never awarded.
//   I2  collecting has a round; awarded and running have a winner; storing has an outcome.
//
// Not thread safe.
#pragma once

#include "auction/announcer/proposer.hpp"
#include "auction/announcer/round.hpp"
#include "auction/announcer/waiting_lines.hpp"
#include "auction/news.hpp"
#include "auction/task/open_tasks.hpp"
#include "auction/task/task.hpp"
#include "base/invariants.hpp"

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::auction {

enum class Stage : std::uint8_t {
    recording,
    joining,
    granting,
    writing,
    open,
    collecting,
    awarded,
    running,
    storing,
};

[[nodiscard]] inline bool talks_to_ledger(Stage stage) {
    return stage == Stage::recording || stage == Stage::joining || stage == Stage::granting ||
           stage == Stage::writing || stage == Stage::storing;
}

// What the epoch being granted is for.
enum class Intent : std::uint8_t {
    award,
    resume,  // the first award after an adoption: those who run it already are asked too
    cancel,
    bury,  // make it a dead letter
};

// Of a task whose skill has a limit or is paused.
enum class Permit : std::uint8_t {
    none,
    awaited,  // the task is held
    waived,   // it may look for a worker, but is held again instead of awarded
    granted,  // for one award
};

struct Work {
    Record record;
    Stage stage{};
    Intent intent{};
    std::uint64_t term = 0;
    std::optional<BootTime> deadline;

    // Custodians
    Proposer proposer;
    std::optional<Outcome> outcome;      // to be stored, unless another was found
    std::string reason_given;            // why it is being buried or cancelled
    bool shelves = false;                // its cancellation does
    bool has_seen_outcome = false;       // at a custodian
    std::optional<BootTime> confirm_at;  // when it repeats the grant of its epoch
    std::size_t repetitions = 0;
    std::optional<BootTime> acknowledged;
    bool is_held = false;         // by a majority of the custodians, as they told this runner
    bool lacks_majority = false;  // too many of the custodians are away
    std::optional<BootTime> homeless_since;  // they are, and this node may move the task

    // The step log
    HeadPtr head;   // the greatest among the grants, and then the one that is stored
    Bytes segment;  // its last one, while that is new
    Epoch progress;
    std::shared_ptr<Wakeup> wakeup;
    std::optional<OpenTasks::Ticket> ticket;  // nothing: it was woken
    bool is_out_of_attempts = false;  // unless the grants show a step that this node has not seen
    bool is_awaited = false;          // by other tasks
    bool is_accepted = false;         // by its id

    // The auction
    std::optional<Round> round;
    std::vector<Bid> runners_up;
    std::optional<Bid> winner;
    std::optional<Bid> returned;     // a replaced run that is to get the task back
    std::optional<NodeId> excluded;  // who lost it last, for one round
    std::optional<BootTime> rest_until;
    BootTime lease_until{};
    BootTime run_until{};
    Attempts attempts;
    std::size_t empty_rounds = 0;
    bool awarded_before = false;
    Duration queued{};  // how long it has waited for a worker, a permit or quotes
    WaitReason reason{};
    Permit permit{};
    std::uint32_t permille = 0;
    std::string note;
    bool is_stuck = false;
    bool is_plain = true;  // the winner's run, at its last renewal
    std::vector<Wait> handler_waits;

    BootTime since{};   // of the stage, or of the newest offer that waits for it
    BootTime act_at{};  // when the stage wants to go on by itself
    Rank rank;
    std::optional<WaitingLines::Line> line;  // in whose window it counts
    bool is_coming = false;                  // from the backlog, and not yet present in `line`
    bool is_vouched = false;                 // see QueueChecks

    std::optional<Epoch> previous;              // the runner it was taken from
    std::uint32_t life_max = Epoch::last_life;  // that its offers may give to a dead letter
    std::vector<CallId> offers;
    std::vector<CallId> waits;
    std::vector<CallId> cancels;
    std::set<std::pair<NodeId, std::uint64_t>>
        watchers;  // nodes whose programs wait; their queries

    [[nodiscard]] const Epoch& epoch() const { return proposer.epoch(); }

    [[nodiscard]] bool is_unsold() const {
        return stage == Stage::open || stage == Stage::collecting;
    }

    [[nodiscard]] Takers takers() const {
        return {head == nullptr ? Binding() : head->binding(), is_accepted ? record.id : TaskId()};
    }

    // Only some builds may take it.
    [[nodiscard]] bool is_bound() const {
        return head != nullptr &&
               !(head->ownership.owner.build.empty() && head->stopped_by.empty());
    }

    [[nodiscard]] bool is_written_by_run() const {
        return head != nullptr && head->is_written_by_run();
    }

    [[nodiscard]] bool awaits_permit() const {
        return stage == Stage::open && permit == Permit::awaited && !rest_until;
    }

    void check(Invariants& invariants) const;
};

}  // namespace starling::auction
