// One register seen by a node that changes it: no leader, one attempt at a time.
//
//                    majority of promises                 majority of accepts
//   idle ──prepare──> preparing ────────────────> accepting ───────────────> finished, idle
//    ^ └─────────────── a slot from the last accept (warm) ──^                    │
//    └── resting <── majority impossible (lost) ── preparing, accepting <── more waiting
//
//   Who was answered together comes back together: after a round of many operations the next one
//   waits a moment for them (gathering), since each round costs every voter the same.
//
//   Writers that lose to each other and retry take turns (turns.hpp).
//
//   Lost as well: a majority of the voters answered, some with a conflict, and the rest is dead or
//   late.  Half of four voters cannot outvote the other half while the fifth is away.
//
// Invariants:
//   I1  A ballot is used once: a slot is consumed before anything is sent under it, a timed-out
//       ballot is never used again.
//   I2  A result that changed nothing is given out only if a quorum showed one identical ballot, or
//       after a round; and only after a round if an accept of that operation was ever sent, or if
//       it came after that quorum was asked: the promises may be older than the operation.
//   I3  not_applied at the deadline: no accept with this operation was ever sent; otherwise
//       unknown.
//   I4  One accept carries the waiting operations of this node in their order, each with its own
//       result.
//   I5  An operation that may have a result already is applied only under a ballot whose promises
//       were asked for it, once results of the register left its window.
//   I6  A register whose end all accepted who sit, under the newest ballot of this proposer, may
//       come free as soon as nobody needs what it remembers.  The proposer gives up the slot that
//       it reserved with that ballot first.
//   I7  A slot is too old for what must not happen twice before a name can come free and be made
//       again: an accept under it would be in vain, and nobody could tell.
//   I8  A ballot is used under one electorate: what was promised or accepted under another is void,
//       and the operations get a new round.
//   I9  An edit is judged by rules that are no older than those of the voters whose promises count.
//       It waits for them: a voter with newer ones counts as busy.  The rules themselves are
//       written over a version, and wait for nothing.
//   I10 An operation that meets an intent is blocked, and tried again until its deadline. A lock
//       waits only for a younger transaction, so there is no deadlock. A read waits only for the
//       first intent that it meets: the contents below a later one were current during the read.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "quorum/desk.hpp"
#include "quorum/messages.hpp"
#include "quorum/turns.hpp"

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

namespace starling::quorum {

enum class VoteCounted : std::uint8_t {
    counted,
    repeated,       // this voter's vote was counted before
    stale,          // of another ballot, or of a read that has ended
    unknown_voter,  // not in the electorate, or from another journal: no vote
    impossible,     // a promise that shows something accepted at or above the ballot it promises
};

// An operation that waits for its result.
struct Waiting {
    Ticket ticket = 0;
    Operation operation;
    BootTime deadline{};
    std::uint64_t first_accept = 0;  // round of the first accept that carried it; 0: none was sent
    std::uint64_t joined = 0;        // round that was being prepared when it came; 0: none
    std::uint64_t asked_in = 0;      // round whose promises were asked for its result
    std::uint64_t blocked_by = 0;    // the round of the last intent that it waited for
    Duration blocked_for{};          // between its last two tries

    // It can only have been applied in a later round than this.
    [[nodiscard]] std::uint64_t after() const { return operation.tried_after.value_or(0); }
};

class Proposer {
public:
    // The desk outlives the proposer.
    Proposer(std::string name, Desk& desk) : name_(std::move(name)), desk_(&desk) {}

    // REQUIRES: fewer than twice limits::register_waiting operations wait.
    void submit(Waiting waiting, Moment now, Effects& out);

    VoteCounted on_promise(const NodeId& from, const Promise& message, Moment now, Effects& out);
    VoteCounted on_accepted(const NodeId& from, const Accepted& message, Moment now, Effects& out);
    VoteCounted on_conflict(const NodeId& from, const Conflict& message, Moment now, Effects& out);

    // Takes back an operation that no accept has carried. Returns whether it did.
    bool withdraw(Ticket ticket);

    // A voter has promised this round, so an accept under a lower one would be in vain.
    void on_promised(std::uint64_t round) {
        if (slot_ && slot_->ballot.round < round) slot_.reset();
    }

    // Others vote from now on.
    void on_electorate(Moment now, Effects& out);

    // Ends what is past its deadline, tries again what got no answer.  Idempotent.
    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::size_t waiting() const {
        return queue_.size() + blocked_.size() + turns_.held();
    }

    // Up to where this node's own operations on this register are answered, and nobody will ask
    // again.
    [[nodiscard]] std::uint64_t own_done_below() const;

    // The register comes free as this proposer left it (I6).
    void give_up() {
        parting_.reset();
        slot_.reset();
    }

private:
    enum class Phase : std::uint8_t { idle, preparing, accepting, resting, gathering };

    // A ballot promised by a majority and not used yet, and the state that stands below it.
    struct Slot {
        Ballot ballot;
        State base;
        std::uint64_t base_round = 0;
        BootTime since{};  // see since_
        BootTime made{};
    };

    struct Done {
        Ticket ticket = 0;
        Result result;
        Snapshot snapshot;
        Duration unchanged{};
    };

    // How an attempt's base came about: shown identically by a quorum, chosen when the slot was
    // reserved, or only the highest seen.
    enum class Base : std::uint8_t { settled, reserved, unsettled };

    // The end of a register that this proposer had accepted.
    struct Parting {
        std::uint64_t round = 0;
        BootTime due{};
        Votes accepted;
    };

    struct Unresolved {
        std::uint64_t seq = 0;
        BootTime until{};
    };

    void go_on(Moment now, Effects& out);
    void start(Moment now, Effects& out);
    void prepare(Moment now, Effects& out);
    void propose(Base how, Moment now, Effects& out);
    void send_accept(State state, Moment now, Effects& out);
    void apply_batch(State& next, Stamp stamp);
    [[nodiscard]] bool needs_round(Base how) const;
    void complete(Moment now, Effects& out);
    void note_end(Moment now);
    void note_given_up(std::size_t voter);
    void use_again();
    void on_heard(Moment now, Effects& out);
    void on_lost(Moment now, Effects& out);
    void on_table_full(Moment now, Effects& out);
    void begin_attempt(Phase phase, Moment now);

    void expire(Moment now, Effects& out);
    void end(const Waiting& waiting, Reason reason, Moment now, Effects& out);
    [[nodiscard]] Waiting* find(Ticket ticket);
    void drop(Ticket ticket);
    [[nodiscard]] bool block(Waiting& waiting, const Done& done, BootTime now);
    void unblock();
    [[nodiscard]] bool must_ask(BootTime now) const;

    std::string name_;
    Desk* desk_;
    std::deque<Waiting> queue_;
    std::vector<Waiting> blocked_;  // I10
    BootTime unblocks_at_{};
    Phase phase_ = Phase::idle;
    std::optional<Slot> slot_;
    std::optional<Parting> parting_;  // of the newest ballot

    // The attempt: valid while preparing or accepting.
    Ballot ballot_;
    Votes votes_;
    Votes conflicts_;
    Votes full_;
    Votes heard_;
    bool rival_busy_ = false;
    bool undecided_ = false;  // a majority was heard, and neither agreed nor refused
    bool identical_ = true;
    Ballot best_;  // highest accepted ballot among the promises
    State base_;
    Aside aside_;        // what the promises said of results that left the window
    Forgotten floor_;    // the lowest that voters without a record told
    BootTime since_{};   // by this node's clock: a voter has kept the contents of base_ since then
    Duration agreed_{};  // for so long all that promised have kept it
    State state_;        // what the accept carries
    std::uint64_t rules_ = 0;  // the newest that the promises told
    std::uint64_t next_round_ = 0;
    std::vector<Done> batch_;
    BootTime started_{};
    BootTime until_{};  // end of the attempt's patience, or of the rest

    std::size_t together_ = 0;  // so many operations were answered at once of late
    BootTime gathers_until_{};
    Turns turns_;

    bool lacks_room_ = false;  // the voters have refused a larger value since the last result
    unsigned lost_ = 0;        // in a row
    unsigned timeouts_ = 0;    // in a row
    std::vector<Unresolved> unresolved_;
};

}  // namespace starling::quorum
