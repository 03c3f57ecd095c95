// The side that bids and works: local workers, holds, assignments, leases, results.
//
//   worker waits ─cfp─> held ─accept_proposal─> runs ─finish─> reporting ─informed─> gone
//                        └ reject, time: waits    └ run limit, cancel, worker gone: failure
//   worker free ─somebody was turned away─> held for him, and proposed without being asked
//
// Invariants:
//   I1  A worker has at most one task; a task goes to a worker at most once per epoch.
//   I2  A hold ends by itself; an award finds the worker of the bid that it names, which may have
//       been for another task, else any waiting worker with the skill that nobody was promised.
//   I3  A result is persisted before it is sent, and kept until the runner or a custodian said
//       that it is accepted or stale.  It is offered again after a restart.
//   I4  The lease is renewed only while the handler lives and its run limit holds.  A winner that
//       stood still renews before it goes on.
//   I5  A fenced winner may finish: its result is offered and refused, never accepted besides
//       another.
//   I6  A worker is told once that nothing it reports of its task will count, as soon as this node
//       learns it: of a stop, of its run limit, of a renewal that is answered `over`.  A runner
//       that is away or does not know the task is no answer: the custodians are asked with it.
//   I7  A worker gets a task only with all entries of its step log. A report leaves only after the
//       steps before it are confirmed, or refused.
//   I8  A run continues under a later epoch only if no other run has recorded anything meanwhile.
//
// Not thread safe.
#pragma once

#include "auction/bidding/demand.hpp"
#include "auction/bidding/digests.hpp"
#include "auction/counters.hpp"
#include "auction/messages/messages.hpp"
#include "auction/messages/verdict.hpp"
#include "auction/news.hpp"
#include "auction/participant/quoter.hpp"
#include "auction/participant/roster.hpp"
#include "auction/participant/stale_awards.hpp"
#include "auction/participant/turned_away.hpp"
#include "auction/results/long_results.hpp"
#include "auction/shared.hpp"
#include "auction/steps/closing_logs.hpp"
#include "auction/steps/log_reads.hpp"
#include "auction/steps/log_writer.hpp"
#include "auction/task/members.hpp"
#include "auction/task/subtasks.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/invariants.hpp"
#include "base/records.hpp"
#include "base/rng.hpp"
#include "base/timers.hpp"

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::auction {

enum class WorkerVerdict : std::uint8_t {
    waiting,
    busy,       // it runs a task: nothing changed
    too_many,   // workers or skills of this node: nothing changed
    bad_skill,  // empty or too long: nothing changed
};

// What the worker does after its report.
enum class Afterwards : std::uint8_t { waits, rests };

struct Fault {
    std::string reason;
    bool retryable = true;
    // The worker cannot do it now: that is no failure.  The task rests so long; zero: as its offer
    // says.
    std::optional<Duration> retry_after{};
    FailureReason kind = FailureReason::failed;  // or stopped, unwanted or unable
    // With `retry_after`: the task is given up once it has failed for so long, unless it has a
    // `retry_for` of its own. Zero: it may be postponed for ever.
    Duration outage_for{};
    std::string tag{};  // of a decline
};

// The serve call that a slot belongs to.
struct SlotOwner {
    AgentId id{};
    Profile profile{};
    Duration grace{};           // how long a handler may take to stop
    std::uint64_t process = 0;  // equal for the serve calls of one program
};

class Participant {
public:
    Participant(const Shared& shared, LongResults& long_results, LogReads& log_reads,
                std::uint64_t seed);

    // Reads back results that nobody settled.
    void load(const RecordSource& records, Moment now);

    // A local worker waits for one task of this skill; called once for each of its skills.
    WorkerVerdict worker_waiting(const std::string& skill, WorkerId worker, BootTime now,
                                 const SlotOwner& owner = {});
    // It is gone: what it ran is handed back. That costs nothing if its agent was draining.
    void worker_gone(WorkerId worker, Moment now, Effects& out);
    // Whatever the verdict, but for too_large, the worker is free afterwards.
    ReportVerdict finish(const Award& award, Bytes result, Afterwards afterwards, Moment now,
                         Effects& out);
    ReportVerdict fail(const Award& award, const Fault& fault, Afterwards afterwards, Moment now,
                       Effects& out);
    ReportVerdict progress(const Award& award, std::uint32_t permille, std::string note);
    // Stops the worker, and hands the task back at no cost to its attempts.
    void revoke(const Award& award, Moment now, Effects& out);

    // ---- steps and waits (participant_steps.cpp)
    // Nothing: the run is over. Otherwise take_log_news() reports on it from now on.
    [[nodiscard]] std::optional<RunState> follow_run(const Award& award);
    [[nodiscard]] RunStanding standing_of(const Award& award, BootTime now);
    // The log as it was assigned, which may be null. Nothing: the run is over.
    [[nodiscard]] std::optional<std::shared_ptr<const LogEntries>> log_of(const Award& award);
    [[nodiscard]] std::optional<DurableRun> durable_run_of(const TaskId& task) const;
    // Null: the run is over. It is valid until the next call of the auctions.
    [[nodiscard]] Takeover* takeover_of(const Award& award);
    [[nodiscard]] bool has_discarded_runs(const Award& award);
    void note_activity(const Award& award);  // the handler is not stuck
    [[nodiscard]] bool has_check(const Award& award) const;
    // Returns the number of the change, for LogNews. Zero: the run is over, or its task has no key.
    std::uint64_t write_log(const Award& award, LogChange change, BootTime now);
    // Ends the run. A Settled says whether a majority has confirmed the waits of `change`.
    // REQUIRES: the task has a key.
    ReportVerdict suspend(const Award& award, LogChange change, Afterwards afterwards, Moment now,
                          Effects& out);
    // The handler has started. It is stuck if it neither waits nor makes progress for so long.
    void expect_progress(const Award& award, Duration within, BootTime now);
    // The report of a failure carries these to the task's coordinator.
    void set_retries(const Award& award, const Retries& retries);
    // What the handler of this task waits for in one call. Without waits, that call has ended.
    void set_waits(const TaskId& task, CallId call, std::vector<Wait> waits, BootTime now);
    Verdict on_log_written(const NodeId& from, const LogWritten& message, Moment now, Effects& out);
    void on_log_read(const LogReads::Ended& read, Moment now, Effects& out);

    // The runs that were told to stop, and may still record what they have done.
    [[nodiscard]] ClosingLogs& closing_logs() { return closing_; }

    [[nodiscard]] std::vector<LogNews> take_log_news() { return std::exchange(log_news_, {}); }

    [[nodiscard]] std::vector<StuckRun> take_stuck() { return std::exchange(stuck_, {}); }

    [[nodiscard]] bool has_log_news() const { return !log_news_.empty(); }

    // Whether a local handler works on the task or on one below it. A handler that was told to stop
    // counts until it reports, or until its grace period has ended, and while its closing log is
    // written.
    [[nodiscard]] bool has_handlers(const TaskId& task, BootTime now) const;
    // TaskSpec::ancestors for a subtask of this task; empty unless the task runs here.
    [[nodiscard]] std::vector<TaskId> ancestors_under(const TaskId& parent) const;

    // Whether the run in this slot only waits, so that another task may work meanwhile.
    void set_lent(WorkerId worker, bool lent, BootTime now);

    // The agent gets no further tasks.
    void drain_agent(AgentId id, BootTime now);
    bool on_bid(const BidTicket& ticket, BidOutcome outcome, const Price& price, BootTime now,
                Effects& out);

    void set_acceptances(Acceptances acceptances, BootTime now);

    [[nodiscard]] const Roster& roster() const { return roster_; }

    [[nodiscard]] std::vector<BidWanted> take_bids_wanted() { return quoter_.take_bids_wanted(); }

    Verdict on_quote_wanted(const NodeId& from, const QuoteWanted& message, Moment now,
                            Effects& out);
    void on_tasks_waiting(const NodeId& from, const TasksWaiting& message, BootTime now);
    Verdict on_cfp(const NodeId& from, const Cfp& message, Moment now, Effects& out);
    Verdict on_accept(const NodeId& from, const AcceptProposal& message, Moment now, Effects& out);
    Verdict on_reject(const NodeId& from, const RejectProposal& message, BootTime now);
    Verdict on_renewed(const NodeId& from, const Renewed& message, Moment now, Effects& out);
    Verdict on_informed(const NodeId& from, const Informed& message, Moment now, Effects& out);
    Verdict on_stop(const Cancel& message, Moment now, Effects& out);

    // Bids no more; drain() hands back what runs besides.
    void refuse_new(bool refuse) { refuses_new_ = refuse; }

    // It has no use for a worker any more.
    void on_member_gone(const NodeId& node) { turned_away_.forget(node); }

    void drain(Moment now, Effects& out);

    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::vector<Assignment> take_assignments() {
        return std::exchange(assignments_, {});
    }

    [[nodiscard]] std::vector<Stopped> take_stopped() { return std::exchange(stopped_, {}); }

    [[nodiscard]] std::vector<Settled> take_settled() { return std::exchange(settled_, {}); }

    [[nodiscard]] std::size_t running_count() const;

    [[nodiscard]] std::size_t reporting_count() const { return jobs_.size() - running_count(); }

    [[nodiscard]] std::size_t hold_count() const { return holds_.size(); }

    void check(Invariants& invariants) const;

private:
    friend struct Tamper<Participant>;

    // A new progress note is sent this long after the last renewal at the latest.
    static constexpr Duration note_within = std::chrono::milliseconds{250};

    enum class WorkerState : std::uint8_t { resting, waiting, running };

    struct Worker {
        WorkerState state{};
        AgentId owner;
        std::uint64_t process = 0;
        bool lends = false;
        std::set<std::string> skills;
        std::optional<TaskId> held_for;
        std::optional<Award> winding_down;  // it was told to stop; its report frees it
        Duration grace{};
        BootTime waits_since{};
        bool was_quoted = false;          // its last task
        std::vector<TaskId> lineage;      // of its last task, including that task
        std::optional<BootTime> told_at;  // to stop that task
    };

    // See task/suspects.hpp.
    struct Suspect {
        Duration alone_for{};
        BootTime until{};     // of its wait, and then of its isolation
        bool is_held = true;  // Job::unstarted has its assignment
    };

    struct Hold {
        Epoch epoch;
        WorkerId worker;
    };

    struct Report {
        std::optional<Bytes> result;  // or its list of pieces; otherwise a failure
        FailureReason reason{};
        Fault fault;
        std::size_t sent = 0;
        std::size_t unknown = 0;  // answers of nodes that do not know the task
    };

    struct Job {
        Record record;  // without payload
        Epoch epoch;
        Epoch given;  // what the worker was told; an award may go on under a later epoch
        NodeId runner;
        WorkerId worker;
        WorkerName name;
        std::optional<Price> price;
        bool has_bid_again = false;
        std::optional<Report> report;  // nothing while it runs
        Retries retries;
        bool fenced = false;
        bool told = false;  // the worker, to stop
        bool asks_custodians = false;
        BootTime renewed{};  // last time the runner said that the lease holds
        BootTime renew_at{};
        BootTime renewal_sent{};  // or when the job began
        BootTime awarded{};
        BootTime run_until{};
        std::uint32_t permille = 0;
        std::string note;

        std::uint32_t run = 0;
        std::uint64_t started_ms = 0;
        std::size_t payload_bytes = 0;
        Bytes checked_payload;
        std::unique_ptr<Assignment> unstarted;  // it waits for `read`, or as a suspect
        std::uint64_t read = 0;
        std::shared_ptr<const LogEntries> log;
        std::optional<LogWriter> writer;
        Takeover takeover;
        std::shared_ptr<const LogEntries> whole_log;  // see RunState
        bool has_started_afresh = false;
        std::optional<BootTime> stale_since;  // a voter has refused the pending head
        bool is_followed = false;             // the node wants LogNews
        bool is_suspending = false;
        bool has_lost_steps = false;  // its result may contradict the log, so it must not count
        bool began_plain = false;     // it began in this boot, and has neither written nor waited

        std::map<CallId, std::vector<Wait>> waits;
        Duration stuck_after{};  // zero: the handler has not started
        BootTime active_at{};
        bool is_active = false;  // since the last renewal
        bool was_stuck = false;

        [[nodiscard]] bool is_writing() const { return writer && writer->is_busy(); }

        // See Renew.
        [[nodiscard]] bool is_plain() const {
            return began_plain && !is_followed && !told && !unstarted;
        }
    };

    // participant.cpp
    [[nodiscard]] std::optional<RefuseReason> objection(const Cfp& message, BootTime now);
    [[nodiscard]] std::optional<WorkerId> pick(const std::string& skill, const TaskId& task,
                                               std::optional<std::uint8_t> priority, BootTime now);
    [[nodiscard]] std::uint64_t cost_of(const Cfp& message) const;
    void hold(const Cfp& message, WorkerId worker, BootTime now);
    void serve_turned_away(BootTime now, Effects& out);
    [[nodiscard]] std::optional<WorkerId> worker_for(const AcceptProposal& message, BootTime now);
    void release(TaskId task, BootTime now);
    void propose(const NodeId& to, const Cfp& message, Standing standing, Effects& out);
    Verdict accept_again(Job& job, const NodeId& from, const AcceptProposal& message, Moment now,
                         Effects& out);
    Verdict take_award(const AcceptProposal& message, bool has_waited, Moment now, Effects& out);
    Job& assign(const AcceptProposal& message, WorkerId worker, Moment now, Effects& out);
    void decline(const NodeId& to, const AcceptProposal& message, Effects& out,
                 const std::string& why = "no worker");
    void remember_end(const TaskId& task, const Epoch& epoch);
    void agree(const Job& job, Effects& out);
    void set_state(WorkerId worker, WorkerState state, BootTime now);
    [[nodiscard]] bool ended(const TaskId& task, const Epoch& epoch) const;

    // participant_workers.cpp
    void show_workers(const std::set<std::string>& skills, BootTime now);
    void show_skill(const std::string& skill, BootTime now);
    [[nodiscard]] std::optional<WorkerId> chosen_slot(const AcceptProposal& message,
                                                      BootTime now) const;
    [[nodiscard]] bool takes_plain_award(const Worker& worker, const std::string& skill) const;
    [[nodiscard]] bool withholds(const Worker& worker, Urgency task, BootTime now);
    void offer_withheld(BootTime now);
    [[nodiscard]] bool awaits_task(AgentId worker) const;
    void count_delivery(const Job& job);
    void drop_stale_award(const TaskId& task, const Epoch& before, BootTime now);
    void decide_stale_awards(Moment now, Effects& out);
    void isolate_suspects(BootTime now);
    [[nodiscard]] const Worker* working_slot(const Job& job) const;
    [[nodiscard]] bool may_start(const TaskId& suspect, std::uint64_t process, BootTime now) const;
    void end_trial(const Job& job);
    void record_end(const Job& job, bool accepted, BootTime now, Effects& out);

    // participant_check.cpp
    void check_slots(Invariants& invariants) const;

    // participant_steps.cpp
    void start_run(Job& job, Assignment assignment, const HeadPtr& head);
    void begin_log(Job& job, Assignment& assignment, LogEntries entries);
    void begin_run_limit(Job& job, BootTime now);
    void hand_back(Job& job, FailureReason reason, std::string why, Moment now, Effects& out);
    void write_on(Job& job, Moment now, Effects& out);
    void after_confirmation(Job& job, Moment now, Effects& out);
    void give_up_log(Job& job, Moment now, Effects& out);
    void begin_closing(const Job& job, bool has_worker);
    void close_log(Job& job);
    void make_way(const TaskId& task, const Epoch& epoch, Effects& out);
    [[nodiscard]] bool continues_log(Job& job, const AcceptProposal& message, BootTime now);
    [[nodiscard]] bool is_stuck(Job& job, BootTime now);

    // participant_reports.cpp
    void tell_worker(Job& job, StopReason reason, BootTime now);
    void stop_worker(Job& job, StopReason reason, BootTime now);
    void free_worker(const Award& award, Afterwards afterwards, BootTime now);
    [[nodiscard]] Job* running(const Award& award);
    void report(const TaskId& task, Report report, Moment now, Effects& out);
    void send_report(Job& job, const NodeId& to, Effects& out);
    void send_next(const TaskId& task, Moment now, Effects& out);
    [[nodiscard]] NodeId next_target(const Job& job, BootTime now) const;
    void look_after(const TaskId& task, Moment now, Effects& out);
    void renew(Job& job, BootTime now, Effects& out);
    void arm(const Job& job);
    void settle(const TaskId& task, bool accepted, Effects& out);
    void forget_job(const TaskId& task, Effects& out);
    void keep(const Job& job, Effects& out) const;

    const Members& members_;
    const Timing& timing_;
    Counters& counters_;
    Digests& digests_;
    LongResults& long_results_;
    LogReads& log_reads_;
    Rng rng_;
    Roster roster_;
    Quoter quoter_;
    StaleAwards stale_{roster_, quoter_, [this](AgentId worker) { return awaits_task(worker); }};
    std::map<WorkerId, Worker> workers_;  // slots
    std::map<TaskId, Hold> holds_;
    Timers<TaskId> hold_timers_;
    TurnedAway turned_away_;
    Claims claims_{members_, timing_, roster_};
    std::set<std::string> withheld_;      // skills whose slots a coordinator did not get
    std::optional<BootTime> reoffer_at_;  // when it may get them
    bool freed_ = false;                  // a worker, since the turned away were looked at
    std::map<TaskId, Job> jobs_;
    std::map<TaskId, Suspect> suspects_;
    std::set<std::uint64_t> isolating_;   // processes that get no new task
    std::optional<BootTime> isolate_at_;  // the next call of isolate_suspects()
    Timers<TaskId> job_timers_;
    Timers<TaskId> write_timers_;
    ClosingLogs closing_{members_, timing_};
    std::map<TaskId, Epoch> ended_;  // the latest epoch run here
    std::deque<TaskId> ended_order_;
    std::vector<TaskId> half_kept_;  // results of the last boot that nobody can use
    bool refuses_new_ = false;

    std::vector<Assignment> assignments_;
    std::vector<Stopped> stopped_;
    std::vector<Settled> settled_;
    std::vector<LogNews> log_news_;
    std::vector<StuckRun> stuck_;
};

}  // namespace starling::auction
