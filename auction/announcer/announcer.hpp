// Runs auctions: of tasks offered here, and of tasks adopted from runners that are gone.  Each
// task has a Proposer, for the single-decree Paxos whose acceptors are the task's custodians.
//
//   offer, adopt ─> ledger (record, grant) ─> rounds and awards ─> ledger (store) ─> told, gone
//
// Invariants (those of one task are in work.hpp):
//   I1  An offer is acknowledged only when a majority of the named custodians holds the record.
//   I2  Nothing is awarded but under an epoch that a majority granted.
//   I3  An outcome seen among grants is stored again, never another one of the same life.
//   I4  A task leaves this table when its outcome is accepted, or when another node runs it.
//   I5  A task without a key moves to other custodians once less than a majority of its own has
//       been reachable for rehome_after (30 s).  A task with a key never moves: the mesh's voters
//       keep it. Nor does a task with a local key, whose only custodian is its offering node.
//   I6  Waiting tasks start in the order of task/rank.hpp. Those beyond the window of their line
//       are in the backlog instead of this table.
//   I7  Until its custodians have been told that a task has ended, this node shows how.
//   I8  A result of which a majority of the custodians finds no pieces is given up, and the task
//       done again, unless one of them shows the result under the next epoch.
//   I9  The votes of a majority on a task with a key are all of one electorate.
//  I10  A task with a step log is awarded only after a majority has stored its greatest head under
//       the epoch of the award.
//  I11  A coordinator repeats its grant soon after a run begins, so that the attempt survives its
//       crash, and checks its epoch periodically while a task is unsold, to notice a successor.
//  I12  A replaced run gets its task back only under a new epoch whose grants show that no run has
//       written to the step log. The newer run is stopped only after the older one has agreed.
//
// Not thread safe.
#pragma once

#include "auction/announcer/backlog.hpp"
#include "auction/announcer/concluded_tasks.hpp"
#include "auction/announcer/custodian_requests.hpp"
#include "auction/announcer/queue_checks.hpp"
#include "auction/announcer/replies.hpp"
#include "auction/announcer/work.hpp"
#include "auction/bidding/demand.hpp"
#include "auction/bidding/digests.hpp"
#include "auction/bidding/market.hpp"
#include "auction/counters.hpp"
#include "auction/custodian/custodian.hpp"
#include "auction/messages/messages.hpp"
#include "auction/messages/verdict.hpp"
#include "auction/shared.hpp"
#include "auction/task/members.hpp"
#include "auction/task/time_jump.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/invariants.hpp"
#include "base/rng.hpp"
#include "base/timers.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::auction {

// Names the tenant of a task by a hash, or gives 0 if its skill has none.
using TenantOf = std::function<std::uint64_t(const TaskSpec& spec)>;

class Announcer {
public:
    Announcer(Shared shared, std::uint64_t seed);

    // `call` gets an Acknowledged.  A key that is being worked on here joins that task.
    Offered offer(const TaskSpec& spec, CallId call, Moment now, Effects& out,
                  std::uint32_t life_max = Epoch::last_life);
    // The next life of a dead letter: it is tried again, or ends at once as one that nobody needs.
    void retry(const DeadLetter& letter, CallId call, Moment now, Effects& out);
    void drop(const DeadLetter& letter, CallId call, Moment now, Effects& out);
    void on_dead_letter(const DeadLetter& letter, Effects& out);
    // True when this node runs the task: `call` gets a Finished.  False: ask the ledger.
    bool wait(const TaskId& task, CallId call);
    // True when this node runs the task: `call` gets a CancelAnswer.
    bool cancel(const TaskId& task, const Cancellation& asked, Moment now, Effects& out);
    void forget(CallId call);
    void forget(CallId call, const TaskId& task);
    // A program at another node waits for the task: its query is answered again at the end.
    void watch(const NodeId& from, const Query& query);

    // Whether this node, as a custodian, is asked but once at each stage: what it answers waits for
    // its disk, and so would every further answer.
    void ask_self_once(bool once) { requests_.ask_self_once(once); }

    // The unfinished tasks that this node accepts offers for. A thousandth of them is the window.
    void set_room(std::size_t tasks);

    void set_tenants(TenantOf tenant_of) { tenant_of_ = std::move(tenant_of); }

    void set_joint_windows(JointWindowOf window_of) {
        market_.set_joint_windows(std::move(window_of));
    }

    bool collect_bids(CallId call, const TaskSpec& spec, Moment now, Effects& out) {
        return market_.collect(call, spec, now, out);
    }

    [[nodiscard]] std::vector<BidsCollected> take_bids_collected() {
        return market_.take_collected();
    }

    // The tasks of the skill that have an acceptance of their own.
    void set_accepted(const std::string& skill, std::set<TaskId> tasks, Moment now, Effects& out);

    // Skills with a limit or a pause: see Auctions.
    void set_gated(const std::string& skill, bool is_gated, Moment now, Effects& out);
    void set_permit(const TaskId& task, Permit permit, Moment now, Effects& out);
    void set_held_reason(const TaskId& task, WaitReason reason, Effects& out);
    [[nodiscard]] const Work* work_of(const TaskId& task) const;

    [[nodiscard]] std::vector<TaskId> take_gate_news() { return take(gate_news_); }

    void start_quote_rounds(Moment now, Effects& out) { market_.start_rounds(now, out); }

    // Takes a task over.  With a call it is taken over to be cancelled.
    void adopt(const Custody& custody, Moment now, Effects& out);
    void adopt_to_cancel(const Record& record, const Cancellation& asked, Moment now, Effects& out);

    // Takes a suspended task over. Returns false if this node is still busy with it.
    bool wake(const Custody& custody, Wakeup wakeup, Moment now, Effects& out);

    Verdict on_log_written(const NodeId& from, const LogWritten& message, Moment now, Effects& out);
    Verdict on_granted(const NodeId& from, const GrantAnswer& message, Moment now, Effects& out);
    Verdict on_stored(const NodeId& from, const StoredResult& message, Moment now, Effects& out);
    Verdict on_propose(const NodeId& from, const Propose& message, Moment now, Effects& out);
    Verdict on_refuse(const NodeId& from, const Refuse& message, Moment now, Effects& out);
    Verdict on_agree(const NodeId& from, const Agree& message, Moment now, Effects& out);
    Verdict on_failure(const NodeId& from, const Failure& message, Moment now, Effects& out);
    // REQUIRES: Backlog::is_own(message.request).
    void on_backlog_answer(const QueryAnswer& message, Moment now, Effects& out);
    Verdict on_quotes(const NodeId& from, const Quotes& message, Moment now, Effects& out);
    // Nothing when this node does not run the task: then its custodians may know.
    std::optional<Verdict> on_inform(const NodeId& from, const Inform& message, Moment now,
                                     Effects& out);
    // Nothing: this node does not run the task, its custodian may know more.
    std::optional<Verdict> on_renew(const NodeId& from, const Renew& message, Moment now,
                                    Effects& out);
    Verdict on_stop(const Cancel& message, Effects& out);
    // What this runner answers to a custodian's question.
    void answer_duty(const Duty& asked, Progress& answer);
    // The custodian does not have the waiting task under the epoch that this node has named.
    void on_displaced(const NodeId& custodian, const Duty& duty, Effects& out);

    [[nodiscard]] QueueChecks& queue_checks() { return checks_; }

    // Tells a custodian how a task ended; false: it did not end here, or not lately.
    [[nodiscard]] bool tell_outcome(const NodeId& custodian, const TaskId& task,
                                    Effects& out) const;

    void on_member_gone(const NodeId& node, AttemptEnd end, Moment now, Effects& out);
    void on_member_alive(const NodeId& node, Boot boot, Moment now, Effects& out);

    // The electorate has changed.
    void on_seats(Moment now, Effects& out);

    void on_capacity() { look_everywhere_ = true; }

    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::vector<Acknowledged> take_acknowledged() {
        return take(replies_.acknowledged);
    }

    [[nodiscard]] std::vector<Finished> take_finished() { return take(replies_.finished); }

    [[nodiscard]] std::vector<Awarded> take_awarded() { return take(awarded_); }

    [[nodiscard]] std::vector<Ranked> take_ranked() { return take(ranked_); }

    [[nodiscard]] std::vector<Setback> take_setbacks() { return take(replies_.setbacks); }

    [[nodiscard]] std::vector<Completion> take_completions() { return take(replies_.completions); }

    [[nodiscard]] std::vector<CancelAnswer> take_cancelled() { return take(replies_.cancelled); }

    // Calls that wait for a task which another node runs now.
    [[nodiscard]] std::vector<std::pair<CallId, TaskId>> take_handed_over();

    // Records that live with other custodians than this node's own record says.
    [[nodiscard]] std::vector<Record> take_moved() { return take(moved_); }

    void on_time_jump(const TimeJump& jump);

    [[nodiscard]] BootTime last_deadline() const { return last_deadline_; }

    [[nodiscard]] std::size_t open_count() const { return works_.size() + stored().rows().size(); }

    [[nodiscard]] std::size_t woken_count() const { return works_.size() - open_.size(); }

    [[nodiscard]] std::size_t diverged_count() const;

    [[nodiscard]] const OpenTasks& open_tasks() const { return open_; }

    [[nodiscard]] const TaskRows& stored() const { return backlog_.rows(); }

    [[nodiscard]] std::size_t waiting_count() const;
    [[nodiscard]] std::optional<TaskView> view(const TaskId& task, BootTime now) const;
    // The tasks in memory, without those of stored().
    [[nodiscard]] std::vector<TaskView> views_after(const TaskId& after, ListFilter filter,
                                                    std::size_t limit) const;

    // Also checks each task, the waiting lines and the backlog.
    void check(Invariants& invariants) const;

private:
    friend struct Tamper<Announcer>;

    template <class T>
    static std::vector<T> take(std::vector<T>& items) {
        return std::exchange(items, {});
    }

    // announcer.cpp
    [[nodiscard]] Work* find(const TaskId& task);
    Work& begin(const Record& record, Moment now);
    [[nodiscard]] bool has_room_for(const TaskSpec& spec) const;
    [[nodiscard]] std::vector<NodeId> custodians_for(const TaskId& task) const;
    Work& claim(const Record& record, Moment now);
    [[nodiscard]] TaskView stored_view(const TaskId& task, BootTime now) const;
    Work& take_over(const Custody& custody, Moment now);
    Work& begin_again(const DeadLetter& letter, Moment now);
    void join_calls(Work& work, CallId call, BootTime now);
    void enter(Work& work, Stage stage, BootTime now);
    void arm(const Work& work);
    void act(Work& work, Moment now, Effects& out);
    void conclude(Work& work, const Outcome& outcome, Moment now, Effects& out);
    void tell_participants(const Work& work, const Outcome& outcome, Effects& out) const;
    void hand_over(Work& work);
    void erase(const TaskId& task);
    void judge_majority(Work& work, BootTime now) const;
    [[nodiscard]] static TaskView last_view(Work& work, const Outcome& outcome, Moment now);

    // announcer_check.cpp
    void check_queues(Invariants& invariants) const;

    // announcer_ledger.cpp
    [[nodiscard]] bool is_own(const Epoch& epoch) const;
    void ask(Work& work, Intent intent, Moment now, Effects& out);
    void confirm_epoch(Work& work, BootTime now, Effects& out);
    void take_next_epoch(Work& work, Intent intent, BootTime now, Effects& out);
    void send_ledger(Work& work, Moment now, Effects& out);
    void widen(Work& work, Moment now, Effects& out);
    Verdict on_grant_verdict(Work& work, const NodeId& from, const GrantAnswer& message, Moment now,
                             Effects& out);
    void on_ended(Work& work, const GrantAnswer& message, Moment now, Effects& out);
    void on_majority(Work& work, Moment now, Effects& out);
    void follow_intent(Work& work, Moment now, Effects& out);
    void acknowledge(Work& work, BootTime now, Effects& out);
    void outbid(Work& work, const Epoch& highest, Moment now, Effects& out);
    void meet_rival(Work& work, const NodeId& from, const Record& record, Moment now, Effects& out);
    void judge_rivals(Work& work, Moment now, Effects& out);
    void join(Work& work, const Record& record, Moment now, Effects& out);
    void move(Work& work, const Record& record, Moment now, Effects& out);
    void count_refusal(Work& work, const NodeId& from, Effects& out);
    void store(Work& work, const Outcome& outcome, Moment now, Effects& out);
    void lose_result(Work& work, const NodeId& from, Moment now, Effects& out);
    [[nodiscard]] Outcome given_up_outcome(const Work& work) const;
    void bury(Work& work, std::string reason, Moment now, Effects& out);
    void rehome(Work& work, Moment now, Effects& out);

    // announcer_seats.cpp
    void take_record(Work& work, const Record& record, BootTime now) const;
    [[nodiscard]] bool counts_vote(Work& work, const NodeId& from, std::uint64_t electorate,
                                   Moment now, Effects& out);
    void on_unknown(Work& work, const NodeId& from, BootTime now, Effects& out);
    void on_forgotten(Work& work, const Epoch& ended, Moment now, Effects& out);
    void begin_next_life(Work& work, const Epoch& ended, Moment now, Effects& out);

    // announcer_steps.cpp
    static void note_head(Work& work, const HeadPtr& head);
    [[nodiscard]] static Attempts counted_attempts(const Work& work);
    [[nodiscard]] bool store_head(Work& work, Moment now, Effects& out);
    void on_head_stored(Work& work, Moment now, Effects& out);
    void leave_suspended(Work& work, Effects& out);

    // announcer_rounds.cpp
    [[nodiscard]] bool needs_quotes(const Work& work, Moment now) const;
    void enter_market(Work& work, Moment now, Effects& out);
    void award_sales(Moment now, Effects& out);
    void open(Work& work, Moment now, Effects& out);
    void look(const std::string& skill, Moment now, Effects& out);
    void try_round(Work& work, Busy busy, Moment now, Effects& out);
    void wait_for_worker(Work& work, WaitReason reason, BootTime now, Effects& out);
    [[nodiscard]] std::vector<NodeId> choose(const Work& work, Busy busy);
    void leave_queue(const Work& work);
    void leave_round(Work& work, Effects& out);
    void decide(Work& work, Moment now, Effects& out);
    void decline(Work& work, Moment now, Effects& out);
    void close_round(Work& work);
    [[nodiscard]] const std::string* skill_of(const TaskId& task) const;
    [[nodiscard]] Work* first_waiting(const std::string& skill, const NodeId& bidder, BootTime now);
    bool use_bid(const Bid& bid, Moment now, Effects& out);
    [[nodiscard]] BidVerdict bid_in_round(Work& work, const NodeId& from, const Propose& message,
                                          BootTime now) const;
    Verdict on_stray_bid(const NodeId& from, const Propose& message, Moment now, Effects& out);
    [[nodiscard]] static bool rests_unsold(const Work& work, const Bid& bid);

    // announcer_lines.cpp
    [[nodiscard]] bool lacks_permit(const Work& work) const;
    void await_permit(Work& work, BootTime now);
    [[nodiscard]] bool may_store(const Work& work) const;
    [[nodiscard]] bool may_load(const std::string& skill) const;
    [[nodiscard]] LineKey line_key_of(const Work& work) const;
    [[nodiscard]] bool join_line(Work& work, BootTime now);
    void leave_line(Work& work);
    void count_award(const Work& work);
    void tend_lines(Moment now, Effects& out);
    void send_demand(BootTime now, Effects& out);

    // announcer_returns.cpp
    bool on_return(Work& work, const NodeId& node, Epoch epoch, Moment now, Effects& out);
    [[nodiscard]] bool award_returned(Work& work, Moment now, Effects& out);

    // announcer_awards.cpp
    void award(Work& work, const Bid& bid, Moment now, Effects& out);
    void send_award(const Work& work, BootTime now, Effects& out) const;
    void run(Work& work, Moment now, Effects& out);
    void next_award(Work& work, Moment now, Effects& out);
    void lose(Work& work, AttemptEnd end, Moment now, Effects& out);
    void end_attempt(Work& work, AttemptEnd end, const std::string& reason, Moment now);
    void end_earlier_attempts(Work& work, Moment now) const;
    void try_again(Work& work, Moment now, Effects& out);
    void rest(Work& work, Attempt& failed, const Failure& message, BootTime now);
    [[nodiscard]] static bool is_winner(const Work& work, const NodeId& from, const Epoch& epoch);
    [[nodiscard]] bool may_report(const Work& work, const NodeId& from, const Epoch& epoch) const;
    [[nodiscard]] static bool is_over(const Work& work, const NodeId& from, const Epoch& epoch);

    Shared shared_;
    Rng rng_;
    Market market_;
    std::uint64_t offered_ = 0;
    BootTime last_deadline_{};
    BootTime own_run_told_from_{};  // the next local run is reported at once from then on
    std::uint64_t terms_ = 0;
    std::map<TaskId, Work> works_;
    OpenTasks open_;  // of `works_`, without the woken ones, which have a limit of their own
    std::size_t room_ = limits::tasks_waiting;
    TenantOf tenant_of_;
    WaitingLines lines_;
    QueueChecks checks_;
    Backlog backlog_{shared_.members, shared_.timing, lines_, checks_};
    std::vector<TaskId> surplus_;   // they go to the backlog in this turn's tick
    std::vector<TaskId> promoted_;  // they get their share of the awards
    BootTime last_offered_{};
    std::map<std::string, std::uint64_t> last_ordered_ms_;  // of recent offers, by order key
    Demand demand_{shared_.members, shared_.timing, shared_.digests};
    bool has_queue_news_ = false;
    Timers<TaskId> timers_;
    // Tasks that wait for a worker, by skill, lowest rank first.
    std::map<std::string, std::set<std::pair<Rank, TaskId>>, std::less<>> queues_;
    std::map<std::string, std::size_t, std::less<>> collecting_;  // rounds under way, by skill
    std::set<std::string, std::less<>> gated_;                    // skills
    std::map<std::string, std::set<TaskId>> accepted_;            // by skill
    std::vector<TaskId> gate_news_;
    bool look_everywhere_ = false;
    std::optional<BootTime> look_at_;
    ConcludedTasks concluded_{shared_.timing};  // I7
    CustodianRequests requests_{shared_.members};
    Replies replies_;

    std::vector<Awarded> awarded_;
    std::vector<Ranked> ranked_;
    std::vector<std::pair<CallId, TaskId>> handed_over_;
    std::vector<Record> moved_;
};

}  // namespace starling::auction
