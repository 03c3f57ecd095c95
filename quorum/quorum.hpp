// The face of the folder: what one node does with registers, leases and decisions.
//
//   calls ──> cas, read, settle │ LeaseCalls │ DecisionCalls ──> Registers ──frames──> voters
//   take_ended() <──────────────┴────────────┴───────────────── take_finished() <── votes
//
// Invariants:
//   I1  Every call ends exactly once, at the latest at its deadline, unless its caller went away.
//   I2  applied: it is in the register's one history.  not_applied: it is not, and will not be.
//       unknown: settle() its receipt.  Reads show a state that was current at some time during the
//       call.
//   I3  With fewer than a majority of the voters nothing is answered but no_quorum, or unknown.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/records.hpp"
#include "quorum/asked.hpp"
#include "quorum/decision_calls.hpp"
#include "quorum/homes.hpp"
#include "quorum/lease_calls.hpp"
#include "quorum/messages.hpp"
#include "quorum/registers.hpp"

#include <map>
#include <optional>
#include <span>
#include <vector>

namespace starling::quorum {

// What became of a frame.
enum class Verdict : std::uint8_t {
    handled,
    repeated,
    stale,          // an answer to something that has ended
    unknown_voter,  // a vote that does not count: no voter, or another journal
    impossible,     // a vote that no voter of ours casts
    not_a_voter,    // a request for a vote at a node that has none
    overloaded,
};

class Quorum {
public:
    // Reads back votes and watched decisions.  `records` is not kept.
    Quorum(Setup setup, const RecordSource& records, Moment now, Effects& out);
    Quorum(const Quorum&) = delete;
    Quorum& operator=(const Quorum&) = delete;

    void read(const Caller& caller, Moment now, Effects& out);
    void cas(const Caller& caller, CasRequest request, Moment now, Effects& out);
    void edit(const Caller& caller, EditRequest request, Moment now, Effects& out);

    // For transactions: an edit of an intent, a put of a slot, or a read that waits for no intent.
    void transact(const Caller& caller, Change change, Moment now, Effects& out);

    [[nodiscard]] std::vector<CallEnded> take_transacts() { return std::exchange(transacts_, {}); }

    [[nodiscard]] bool has_transacts() const { return !transacts_.empty(); }

    // The slots, and the registers with an intent, that this voter has stored since the last call.
    [[nodiscard]] std::vector<std::string> take_transacted() {
        return registers_.take_transacted();
    }

    // A page of the names that there are, of one kind: those that begin with the caller's name.
    void list(const Caller& caller, const ListRequest& request, Moment now, Effects& out);

    // What judges edits of other nodes that are proposed here.  Outlives this.
    void judge_by(const Rules& rules) { homes_.judge_by(rules); }

    // Reads what is agreed, for whoever made edits.
    void look(const Caller& caller, Moment now, Effects& out);
    // applied or not_applied are final then; unknown: the register has forgotten, or try again.
    void settle(const Caller& caller, const Receipt& receipt, Moment now, Effects& out);

    void acquire(const Caller& caller, const AcquireRequest& request, Moment now, Effects& out);
    void renew(const Caller& caller, std::uint64_t fence, std::optional<Duration> term, Moment now,
               Effects& out);
    void release(const Caller& caller, std::uint64_t fence, Moment now, Effects& out);
    // The same for whatever lease of this name the session holds at this node.
    void renew(const Caller& caller, const SessionId& session, Moment now, Effects& out);
    void release(const Caller& caller, const SessionId& session, Moment now, Effects& out);
    // The same for a lease that any node holds. A renewal moves it to this node.
    void take_over(const Caller& caller, std::uint64_t fence, std::optional<Duration> term,
                   Moment now, Effects& out);
    void release_anywhere(const Caller& caller, std::uint64_t fence, Moment now, Effects& out);
    void show_lease(const Caller& caller, Moment now, Effects& out);

    void propose(const Caller& caller, Decision decision, Moment now, Effects& out);
    // `seen` is the state of the decision in which the caller looked up the option.
    void vote(const Caller& caller, const Vote& vote, Moment now, Effects& out,
              DecisionState seen = DecisionState::open);
    void show_decision(const Caller& caller, bool wait, Moment now, Effects& out);

    // The caller is gone: its call ends without an answer.  What was handed over still happens.
    void on_call_ended(CallId call);

    Verdict on_prepare(const NodeId& from, const Prepare& message, Moment now, Effects& out);
    Verdict on_promise(const NodeId& from, const Promise& message, Moment now, Effects& out);
    Verdict on_accept(const NodeId& from, const Accept& message, Moment now, Effects& out);
    Verdict on_accepted(const NodeId& from, const Accepted& message, Moment now, Effects& out);
    Verdict on_conflict(const NodeId& from, const Conflict& message, Moment now, Effects& out);
    Verdict on_purge(const NodeId& from, const Purge& message, Moment now, Effects& out);
    Verdict on_read(const NodeId& from, const Read& message, Moment now, Effects& out);
    Verdict on_read_ok(const NodeId& from, const ReadOk& message, Moment now, Effects& out);
    Verdict on_names_asked(const NodeId& from, const NamesAsked& message, Moment now, Effects& out);
    Verdict on_names_told(const NodeId& from, const NamesTold& message, Moment now, Effects& out);
    Verdict on_edit_asked(const NodeId& from, const EditAsked& message, Moment now, Effects& out);
    Verdict on_edit_ended(const NodeId& from, const EditEnded& message, Moment now, Effects& out);
    Verdict on_decision_opened(const NodeId& from, const DecisionOpened& message, Moment now,
                               Effects& out);

    Verdict on_lease_wanted(const NodeId& from, const LeaseWanted& message, Moment now,
                            Effects& out);
    Verdict on_lease_queue(const NodeId& from, const LeaseQueue& message, Moment now, Effects& out);

    Verdict on_electorate(const NodeId& from, const ElectorateNews& message, Moment now,
                          Effects& out);
    Verdict on_seats(const NodeId& from, const Seats& message, Moment now, Effects& out);
    Verdict on_compare(const NodeId& from, const Compare& message, Moment now, Effects& out);
    Verdict on_compared(const NodeId& from, const Compared& message, Moment now, Effects& out);

    // See Registers.
    bool on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Moment now, Effects& out) {
        return registers_.on_fetched(tag, stored, now, out);
    }

    [[nodiscard]] bool load_values(BootTime now, Effects& out) {
        return registers_.load_values(now, out);
    }

    void load_values(const RecordSource& records, Effects& out) {
        registers_.load_values(records, out);
    }

    void use_value_cache(bool uses) { registers_.use_value_cache(uses); }

    void wish(Wishes wishes) { registers_.wish(std::move(wishes)); }

    void on_task_replica(const TaskReplica& replica) { registers_.on_task_replica(replica); }

    // This node cannot know how it voted.  It begins again with a memory of its new journal.
    void abstain(const JournalId& journal, Effects& out) { registers_.abstain(journal, out); }

    // See Registers.
    void recover(const Electorate& electorate, std::uint64_t floor, StoredRegisters registers,
                 Moment now, Effects& out) {
        registers_.recover(electorate, floor, std::move(registers), now, out);
        route(now, out);
    }

    // The voters that the failure detector believes alive.  A hint.
    void on_reachable(std::span<const NodeId> alive) { registers_.on_reachable(alive); }

    void on_round_trip(Duration farthest) { registers_.on_round_trip(farthest); }

    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::vector<CallEnded> take_ended();  // but for those below
    [[nodiscard]] std::vector<CallEnded> take_edits();  // of edit() and look()

    // Edits of other nodes that were agreed on here.
    [[nodiscard]] std::vector<AgreedHere> take_agreed() { return homes_.take_agreed(); }

    // Plain registers whose records changed at this voter; more than once if they changed often.
    [[nodiscard]] std::vector<std::string> take_accepted() { return registers_.take_accepted(); }

    // Of what this voter accepted under a plain register's name; 0: nothing.
    [[nodiscard]] std::uint64_t accepted_version(std::string_view name) const;

    void on_time_jump(const TimeJump& jump, BootTime near) { decisions_.on_time_jump(jump, near); }

    [[nodiscard]] BootTime last_decision_end() const { return decisions_.last_end(); }

    // How many decisions this node sees to the end.
    [[nodiscard]] std::size_t watched() const { return decisions_.watched(); }

    // For answers that say why there is no quorum, and for status.
    void set_data_room(std::uint64_t bytes) { registers_.set_data_room(bytes); }

    void know_removals(IsRemoved is_removed) { registers_.know_removals(std::move(is_removed)); }

    [[nodiscard]] const Registers& registers() const { return registers_; }

private:
    struct Plain {
        Question question{};
        CallId call;
    };

    void refuse(const Caller& caller, Question question, Reason reason);
    void ask(const Caller& caller, Question question, Moment now, Effects& out);
    void change(const Caller& caller, Question question, Operation operation, Moment now,
                Effects& out);
    Verdict after(Verdict verdict, Moment now, Effects& out);
    void route(Moment now, Effects& out);
    void end_plain(const Finished& finished);
    [[nodiscard]] std::vector<CallEnded>& tray_of(Question question);

    Registers registers_;
    Tickets tickets_;
    std::vector<CallEnded> ended_;
    std::vector<CallEnded> edits_;
    std::vector<CallEnded> transacts_;
    std::map<Ticket, Plain> plain_;
    Homes homes_;
    LeaseCalls leases_;
    LeaseQueues queues_{registers_};
    DecisionCalls decisions_;
};

}  // namespace starling::quorum
