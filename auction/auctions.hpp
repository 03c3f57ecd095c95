// Contract-net auctions and the life of a task: the face of this folder.
//
//   offer ─> Announcer ─ record, grant, store ─> Custodian        each node plays every part;
//              │                                                  one part talks to another only
//              └─ cfp, accept_proposal ─> Participant ─> worker   by messages, to itself too
//
// Invariants:
//   I1  A task that was acknowledged ends as exactly one of done, dead and cancelled; or it waits
//       and says why.  Accepted is what a majority of its custodians holds under one epoch.
//   I2  No result is accepted under an epoch that is not the highest granted: a late winner is
//       refused.
//   I3  A second result can be accepted only after a majority of the custodians was away for 30 s
//       and the task moved; it is counted when it is found.  A task with a key never moves: its
//       custodians are the mesh's voters, and a new voter copies it before it votes.
//   I4  Bids are asked only of nodes that advertise the skill.
//   I5  Messages to this node itself are sent like others and come back through the driver.
//
// Not thread safe.
#pragma once

#include "auction/announcer/announcer.hpp"
#include "auction/bidding/digests.hpp"
#include "auction/counters.hpp"
#include "auction/custodian/copying.hpp"
#include "auction/custodian/custodian.hpp"
#include "auction/custodian/recovery.hpp"
#include "auction/listing/ledger.hpp"
#include "auction/listing/search.hpp"
#include "auction/messages/messages.hpp"
#include "auction/messages/verdict.hpp"
#include "auction/news.hpp"
#include "auction/participant/participant.hpp"
#include "auction/results/long_results.hpp"
#include "auction/results/pickups.hpp"
#include "auction/retention/bid_archive.hpp"
#include "auction/setup.hpp"
#include "auction/task/members.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/records.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace starling::auction {

class Auctions {
public:
    // Reads back its tables.  `records` need not outlive the call.
    Auctions(Setup setup, const RecordSource& records, Moment now);
    Auctions(const Auctions&) = delete;
    Auctions& operator=(const Auctions&) = delete;

    // ---- messages
    Verdict on_record(const NodeId& from, const RecordTask& message, Moment now, Effects& out);
    Verdict on_recorded(const NodeId& from, const Recorded& message, Moment now, Effects& out);
    Verdict on_grant(const NodeId& from, const Grant& message, Moment now, Effects& out);
    Verdict on_granted(const NodeId& from, const Granted& message, Moment now, Effects& out);
    Verdict on_store_result(const NodeId& from, const StoreResult& message, Moment now,
                            Effects& out);
    Verdict on_stored_result(const NodeId& from, const StoredResult& message, Moment now,
                             Effects& out);
    Verdict on_tasks_waiting(const NodeId& from, const TasksWaiting& message, Moment now,
                             Effects& out);
    Verdict on_cfp(const NodeId& from, const Cfp& message, Moment now, Effects& out);
    Verdict on_propose(const NodeId& from, const Propose& message, Moment now, Effects& out);
    Verdict on_refuse(const NodeId& from, const Refuse& message, Moment now, Effects& out);
    Verdict on_accept_proposal(const NodeId& from, const AcceptProposal& message, Moment now,
                               Effects& out);
    Verdict on_reject_proposal(const NodeId& from, const RejectProposal& message, Moment now,
                               Effects& out);
    Verdict on_agree(const NodeId& from, const Agree& message, Moment now, Effects& out);
    Verdict on_failure(const NodeId& from, const Failure& message, Moment now, Effects& out);
    Verdict on_inform(const NodeId& from, const Inform& message, Moment now, Effects& out);
    Verdict on_informed(const NodeId& from, const Informed& message, Moment now, Effects& out);
    Verdict on_cancel(const NodeId& from, const Cancel& message, Moment now, Effects& out);
    Verdict on_renew(const NodeId& from, const Renew& message, Moment now, Effects& out);
    Verdict on_renewed(const NodeId& from, const Renewed& message, Moment now, Effects& out);
    Verdict on_progress(const NodeId& from, const Progress& message, Moment now, Effects& out);
    Verdict on_query(const NodeId& from, const Query& message, Moment now, Effects& out);
    Verdict on_query_answer(const NodeId& from, const QueryAnswer& message, Moment now,
                            Effects& out);
    Verdict on_piece_wanted(const NodeId& from, const PieceWanted& message, Moment now,
                            Effects& out);
    Verdict on_piece(const NodeId& from, const Piece& message, Moment now, Effects& out);
    Verdict on_quote_wanted(const NodeId& from, const QuoteWanted& message, Moment now,
                            Effects& out);
    Verdict on_quotes(const NodeId& from, const Quotes& message, Moment now, Effects& out);
    Verdict on_digest(const NodeId& from, const DigestNews& message, Moment now, Effects& out);
    Verdict on_tasks_wanted(const NodeId& from, const TasksWanted& message, Moment now,
                            Effects& out);
    Verdict on_tasks_given(const NodeId& from, const TasksGiven& message, Moment now, Effects& out);
    Verdict on_tasks_ended(const NodeId& from, const TasksEnded& message, Moment now, Effects& out);
    Verdict on_ends_confirmed(const NodeId& from, const EndsConfirmed& message, Moment now,
                              Effects& out);
    Verdict on_log_write(const NodeId& from, const LogWrite& message, Moment now, Effects& out);
    Verdict on_log_written(const NodeId& from, const LogWritten& message, Moment now, Effects& out);

    // The node could not fetch the blobs that the message refers to.
    void refuse_log_write(const NodeId& from, const LogWrite& message, Effects& out) const {
        custodian_.answer_write(from, message, LogVerdict::lacking, out);
    }

    Verdict on_log_wanted(const NodeId& from, const LogWanted& message, Moment now, Effects& out);
    Verdict on_log_given(const NodeId& from, const LogGiven& message, Moment now, Effects& out);

    // Records of the journal that this folder asked for.  False: the tag is none of its own.
    bool on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Moment now, Effects& out);

    // ---- facts
    void on_member_alive(const NodeId& node, Boot boot, Moment now, Effects& out);
    void on_member_gone(const NodeId& node, Leaving leaving, Moment now, Effects& out);
    // Its disk or loop fell behind, or caught up: meanwhile it is asked for nothing new.
    void on_member_lag(const NodeId& node, bool behind, Moment now, Effects& out);
    void on_link_up(const NodeId& node, Moment now, Effects& out);
    void on_link_down(const NodeId& node);

    // In the turn in which this node stores another electorate, or takes another journal.
    void on_seats(Seats seats, Moment now, Effects& out);

    // This node becomes the only voter, with its own tasks and these.  on_seats() must follow in
    // the same turn, with the same number and memory.
    void recover(const Seats& seats, SalvagedTasks salvaged, Moment now, Effects& out);

    // Whether this node lacks something that the salvaged task has.
    [[nodiscard]] bool is_behind(const SalvagedTask& task) const {
        return custodian_.is_behind(task);
    }

    // For the pieces of salvaged results (Need::salvage).
    [[nodiscard]] LongResults& long_results() { return long_results_; }

    // Writes the records of the tasks with a key again, except those that are only on the disk.
    void store_keyed(BootTime now, Effects& out) const { custodian_.store_keyed(now, out); }

    [[nodiscard]] const Seats& seats() const { return members_.seats(); }

    // Whether this node votes on tasks with a key, and in which electorate it last copied them.
    [[nodiscard]] bool votes() const { return members_.votes(); }

    [[nodiscard]] std::uint64_t copied_in() const { return copying_.copied_in(); }

    [[nodiscard]] std::size_t tombstones() const { return custodian_.tombstones().size(); }

    // Nodes that may know another electorate than this one.
    [[nodiscard]] std::set<NodeId> take_disagreeing() { return members_.take_disagreeing(); }

    // How long the farthest of those that this node pings takes to answer: answers are waited for
    // accordingly from now on.
    void on_round_trip(Duration farthest);

    void on_time_jump(const TimeJump& jump) {
        announcer_.on_time_jump(jump);
        custodian_.on_time_jump(jump);
    }

    // No task that this node coordinates or stores has a later deadline.
    [[nodiscard]] BootTime last_deadline() const {
        return std::max(announcer_.last_deadline(), custodian_.last_deadline());
    }

    // What this custodian granted lay on another disk than it has now.
    void forget_custody(Effects& out) { custodian_.forget(out); }

    // The unfinished tasks that this node coordinates, by skill, without woken ones in memory.
    [[nodiscard]] OpenTasks::Counts open_tasks() const;

    // See Announcer. A custodian keeps as many tasks in memory as a coordinator.
    void set_room(std::size_t tasks) {
        announcer_.set_room(tasks);
        custodian_.keep_in_memory(std::max<std::size_t>(8, tasks / 250));
    }

    void set_tenants(TenantOf tenant_of) { announcer_.set_tenants(std::move(tenant_of)); }

    void set_level(std::uint8_t level) { members_.set_level(level); }

    void set_retention(RetentionRules rules) { custodian_.set_retention(std::move(rules)); }

    [[nodiscard]] std::size_t stopped_count() const { return announcer_.stopped_count(); }

    void set_stuck_test(StuckTest test) { custodian_.set_stuck_test(std::move(test)); }

    [[nodiscard]] FinishedUse finished_use() const { return custodian_.finished_use(); }

    void keep_dead_letters(std::size_t count) { custodian_.keep_dead_letters(count); }

    [[nodiscard]] const DeadLetterOrder& dead_letters() const { return custodian_.dead_letters(); }

    // What this node takes on: records of tasks to keep, work for its workers.
    void refuse_custody(bool refuse) {
        custodian_.refuse_new(refuse);
        long_results_.pause(refuse);
        copying_.pause(refuse);
    }

    // This node does not keep up, or is about to stop.
    void refuse_work(bool refuse) {
        participant_.refuse_new(refuse);
        announcer_.ask_self_once(refuse);
    }

    // About to leave: no bids, what runs is handed back.
    void drain(Moment now, Effects& out);

    // ---- local programs
    // It retries a dead letter of its key, unless that would begin a life above `life_max`.
    Offered offer(const TaskSpec& spec, CallId call, Moment now, Effects& out,
                  std::uint32_t life_max = Epoch::last_life);
    AskVerdict wait(CallId call, const TaskId& task, Moment now, Effects& out);
    AskVerdict cancel(const Cancellation& asked, const TaskId& task, Moment now, Effects& out);
    // Begins the next life of a task that show() told to be dead; `call` gets an Acknowledged.
    void retry(const DeadLetter& letter, CallId call, Moment now, Effects& out);
    // The same, but the life begins afresh, with this offer.
    Offered restart(const DeadLetter& letter, const TaskSpec& spec, CallId call, Moment now,
                    Effects& out);
    // Nobody needs it any more; `call` gets a CancelAnswer.
    void drop(const DeadLetter& letter, CallId call, Moment now, Effects& out);
    AskVerdict show(CallId call, const TaskId& task, Moment now, Effects& out,
                    Ledger::Purpose purpose = Ledger::Purpose::show);
    AskVerdict list(CallId call, const ListRequest& request, Moment now, Effects& out);
    // `call` gets a BidsCollected. Returns false if too many rounds are open.
    bool collect_bids(CallId call, const TaskSpec& spec, Moment now, Effects& out);
    // The caller is gone.
    void forget(CallId call);
    // The same in constant time, for a call that has only offered this task and waited for it.
    void forget_offer(CallId call, const TaskId& task);

    // ---- local workers (participant/participant.hpp)
    WorkerVerdict worker_waiting(const std::string& skill, WorkerId worker, Moment now,
                                 Effects& out, const SlotOwner& owner = {});
    void worker_gone(WorkerId worker, Moment now, Effects& out);
    ReportVerdict finish(const Award& award, Bytes result, Afterwards afterwards, Moment now,
                         Effects& out);
    ReportVerdict fail(const Award& award, const Fault& fault, Afterwards afterwards, Moment now,
                       Effects& out);
    ReportVerdict progress(const Award& award, std::uint32_t permille, std::string note);
    // The answer of a bid function: see Quoter::on_bid.
    bool bid(const BidTicket& ticket, BidOutcome outcome, const Price& price, Moment now,
             Effects& out);

    void drain_agent(AgentId id, Moment now) { participant_.drain_agent(id, now.boot_time); }

    void set_lent(WorkerId id, bool lent, BootTime now) { participant_.set_lent(id, lent, now); }

    [[nodiscard]] const Roster& roster() const { return participant_.roster(); }

    // ---- the steps of a local worker's run
    // Nothing: the run is over. Otherwise take_log_news() reports on it from now on.
    [[nodiscard]] std::optional<RunState> follow_run(const Award& award) {
        return participant_.follow_run(award);
    }

    // The log as it was assigned, which may be null. Nothing: the run is over.
    [[nodiscard]] auto log_of(const Award& award) { return participant_.log_of(award); }

    [[nodiscard]] auto durable_run_of(const TaskId& task) const {
        return participant_.durable_run_of(task);
    }

    void note_activity(const Award& award) { participant_.note_activity(award); }

    [[nodiscard]] RunStanding standing_of(const Award& award, BootTime now) {
        return participant_.standing_of(award, now);
    }

    [[nodiscard]] bool has_check(const Award& award) const { return participant_.has_check(award); }

    [[nodiscard]] std::vector<TaskId> ancestors_under(const TaskId& parent) const {
        return participant_.ancestors_under(parent);
    }

    // Returns the number of the change, for LogNews. Zero: the run is over, or its task has no key.
    std::uint64_t write_log(const Award& award, LogChange change, BootTime now) {
        return participant_.write_log(award, std::move(change), now);
    }

    // The runs that were told to stop, and may still record what they have done.
    [[nodiscard]] ClosingLogs& closing_logs() { return participant_.closing_logs(); }

    // Ends the run. A Settled says whether a majority has confirmed the waits of `change`.
    // REQUIRES: the task has a key.
    ReportVerdict suspend(const Award& award, LogChange change, Afterwards afterwards, Moment now,
                          Effects& out);

    // The report of a failure carries these to the task's coordinator. REQUIRES: level 15.
    void set_retries(const Award& award, const Retries& retries) {
        participant_.set_retries(award, retries);
    }

    // The handler has started. It is stuck if it neither waits nor makes progress for so long.
    void expect_progress(const Award& award, Duration within, BootTime now) {
        participant_.expect_progress(award, within, now);
    }

    // What the handler of this task waits for in one call. Without waits, that call has ended.
    void set_waits(const TaskId& task, CallId call, std::vector<Wait> waits, BootTime now) {
        participant_.set_waits(task, call, std::move(waits), now);
    }

    [[nodiscard]] std::vector<LogNews> take_log_news() { return participant_.take_log_news(); }

    [[nodiscard]] bool has_log_news() const { return participant_.has_log_news(); }

    [[nodiscard]] std::vector<StuckRun> take_stuck() { return participant_.take_stuck(); }

    // For showing a task. Returns the number of a read, whose entries are empty if it fails.
    // REQUIRES: the tip has segments.
    [[nodiscard]] std::uint64_t read_last_steps(const TaskId& task, const LogTip& tip,
                                                std::uint32_t segments);

    [[nodiscard]] std::optional<LogEntries> take_steps_read(std::uint64_t read);

    // ---- the duties of a voter
    // Up to `room` tasks whose waits may have ended, whose parent may have ended, or that have
    // ended and may have open questions. The node decides which it is.
    [[nodiscard]] std::vector<Custody> take_due(std::size_t room, Moment now, Effects& out) {
        return custodian_.take_due(room_for_wakeups(room), now, out);
    }

    [[nodiscard]] std::optional<BootTime> next_due(std::size_t room) const {
        return custodian_.next_due(room_for_wakeups(room));
    }

    // Makes the tasks due that wait for this topic (steps/step_log.hpp).
    void notify(std::uint64_t topic, BootTime now) { custodian_.alarms().notify(topic, now); }

    void watch_end(const TaskId& task, bool is_on) { custodian_.alarms().watch_end(task, is_on); }

    void look_again(const TaskId& task, BootTime time) { custodian_.alarms().look_at(task, time); }

    // Asks the voters to wake a task that is suspended under this epoch. They send no reply.
    void rouse(const TaskId& task, const Epoch& epoch, Effects& out) const;

    // Does nothing if the task has changed since take_due() gave `custody`.
    void wake(Custody custody, Wakeup wakeup, Moment now, Effects& out);

    // Nothing: this node does not have the parent.
    [[nodiscard]] std::optional<bool> has_ended(const Parent& parent) const {
        return custodian_.subtasks().has_ended(parent);
    }

    [[nodiscard]] bool may_resume(const Parent& parent) const {
        return custodian_.subtasks().may_resume(parent);
    }

    // Whether handlers may still work on an ended task, or below it. `shown` has sought them.
    [[nodiscard]] bool may_have_handlers(const Shown& shown, Moment now) const;

    [[nodiscard]] bool is_dormant(const TaskId& task) const {
        return custodian_.dormant().contains(task);
    }

    // It is done or cancelled, and custody() does not show it.
    [[nodiscard]] bool is_archived(const TaskId& task) const {
        return custodian_.archive().contains(task);
    }

    [[nodiscard]] bool is_on_disk_with_key(const TaskId& task) const;

    // Whether this node is a custodian of the task, and will hear of its end.
    [[nodiscard]] bool has_unfinished(const TaskId& task) const {
        return is_dormant(task) || custodian_.unfinished().contains(task);
    }

    // Asks the other voters for a task with a key that this one lacks. Does nothing elsewhere.
    void copy_task(const TaskId& task, Moment now, Effects& out) {
        if (votes()) copying_.request(task, std::nullopt, now.boot_time, out);
    }

    // ---- limits and pauses. A task of a gated skill is awarded only with Permit::granted.
    // All tasks of the skill lose their permits.
    void set_gated(const std::string& skill, bool is_gated, Moment now, Effects& out);
    // Does nothing unless the task has been held since its last award.
    void set_permit(const TaskId& task, Permit permit, Moment now, Effects& out);
    // Stops the local worker, and hands the task back at no cost to its attempts.
    void revoke(const Award& award, Moment now, Effects& out);

    void set_held_reason(const TaskId& task, WaitReason reason, Effects& out) {
        announcer_.set_held_reason(task, reason, out);
    }

    // Tasks of gated skills that began to await a permit, or that this node no longer runs.
    [[nodiscard]] std::vector<TaskId> take_gate_news() { return announcer_.take_gate_news(); }

    // Null unless this node is the task's runner.
    [[nodiscard]] const Work* work_of(const TaskId& task) const { return announcer_.work_of(task); }

    [[nodiscard]] bool has_workers(const std::string& skill) const {
        return digests_.anybody(skill);
    }

    // ---- time
    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // ---- news since the last take
    [[nodiscard]] std::vector<Acknowledged> take_acknowledged();
    [[nodiscard]] std::vector<Finished> take_finished();
    [[nodiscard]] std::vector<CancelAnswer> take_cancelled();
    [[nodiscard]] std::vector<Awarded> take_awarded();

    [[nodiscard]] std::vector<Ranked> take_ranked() { return announcer_.take_ranked(); }

    [[nodiscard]] std::vector<Setback> take_setbacks() { return announcer_.take_setbacks(); }

    [[nodiscard]] std::vector<Shown> take_shown();
    [[nodiscard]] std::vector<Listed> take_listed();
    [[nodiscard]] std::vector<Assignment> take_assignments();
    [[nodiscard]] std::vector<Stopped> take_stopped();
    [[nodiscard]] std::vector<Settled> take_settled();

    [[nodiscard]] std::vector<BidWanted> take_bids_wanted() {
        return participant_.take_bids_wanted();
    }

    [[nodiscard]] std::vector<BidsCollected> take_bids_collected() {
        return announcer_.take_bids_collected();
    }

    // Skills that have workers somewhere.
    [[nodiscard]] std::vector<std::string> skills() const { return digests_.skills(); }

    [[nodiscard]] const Counters& counters() const { return counters_; }

    [[nodiscard]] Gauges gauges() const;

    // Empty unless this node is the task's runner.
    [[nodiscard]] std::optional<TaskView> running_view(const TaskId& task, BootTime now) const {
        return announcer_.view(task, now);
    }

    [[nodiscard]] bool keeps_local_tasks() const { return custodian_.keeps_local_tasks(); }

    [[nodiscard]] bool has_custody(const TaskId& task) const {
        return custodian_.find(task) != nullptr || custodian_.is_on_disk(task);
    }

    [[nodiscard]] const Custody* custody(const TaskId& task) const { return custodian_.find(task); }

    // This node's part of a filtered listing.
    [[nodiscard]] SearchResult search(const SearchRequest& request, BootTime now) const;

    [[nodiscard]] const Members& members() const { return members_; }

    void check(Invariants& invariants) const;

private:
    template <class Action>
    auto step(Moment now, Effects& out, const Action& action);
    void route(Moment now, Effects& out);
    void ask_again(const TaskId& task, const Waiting& asked, Moment now, Effects& out);
    void use_collected(Moment now, Effects& out);

    // Nothing: the task is in memory or unknown. Otherwise the message comes again after its read.
    template <class Question>
    std::optional<Verdict> unless_dormant(const TaskId& task, const NodeId& from,
                                          const Question& message, Effects& out) {
        if (!custodian_.is_on_disk(task)) return std::nullopt;
        const bool waits = custodian_.retry_later(task, {from, message}, out);
        return waits ? Verdict::later : Verdict::crowded;
    }

    void use_log_reads(Moment now, Effects& out);
    bool compare_suspended(const Duty& duty, Progress& answer, BootTime now, Effects& out);
    [[nodiscard]] std::size_t room_for_wakeups(std::size_t wanted) const;
    [[nodiscard]] QueryAnswer page_of(const Query& query, BootTime now) const;
    [[nodiscard]] QueryAnswer answer_of(const Query& query, BootTime now) const;

    Timing near_;          // as set up
    Duration farthest_{};  // round trip
    Timing timing_;        // which follows
    Counters counters_;
    Members members_;
    Digests digests_;
    LongResults long_results_;
    LogReads log_reads_;
    Custodian custodian_;
    Copying copying_;
    Announcer announcer_;
    Participant participant_;
    Ledger ledger_;
    Pickups pickups_;
    BidArchive archive_;
    std::map<std::uint64_t, LogEntries> steps_read_;
};

}  // namespace starling::auction
