// Work: tasks that are offered, won by a node with the skill, run once, and kept track of.
//
//   offer ──> acknowledged (kept by a majority of its custodians) ──> done | dead | cancelled
//   serve ──> Task handed to a handler ──progress..──> finish | fail     (in any thread, later)
//
// A payload and a result have at most 16 MiB. Times are nanoseconds. Every call that takes the
// id of a task also takes the key that the task was offered with. For bids, see bid.hpp. For
// steps, waits and subtasks, see task_wait.hpp.
#pragma once

#include <starling/bid.hpp>
#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/pending.hpp>
#include <starling/request.hpp>
#include <starling/task_choice.hpp>
#include <starling/task_retry.hpp>
#include <starling/task_state.hpp>
#include <starling/task_step.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

// Selects the effect of an offer whose key names a dead letter.
enum class IfDead : std::uint8_t {
    restart,    // the task starts over, without its steps
    resume,     // the task is requeued, with its steps and the options of its earlier offer
    keep,       // the offer gets the dead letter
    not_given,  // `keep` if the task has recorded a step or wait; otherwise it starts over
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(IfDead choice);

struct TaskOffer {
    std::string skill{};  // 1 to 256 bytes
    Value payload{};
    // The same key is the same task, for 24 h: it is done once.  If it failed for good, the next
    // offer tries it again.  Empty: a task of its own.
    std::string key{};
    std::chrono::nanoseconds estimate{};   // expected running time, for bidders
    std::uint8_t priority = 0;             // 0 to 9, 9 first
    std::chrono::nanoseconds deadline{};   // from now; zero: none
    std::chrono::nanoseconds run_limit{};  // of one attempt; zero: none while its worker lives
    std::uint32_t attempts = 0;            // zero: see TaskRetries
    std::string agent{};                   // who offers it; at most 256 bytes are kept
    std::string trace{};                   // names what it belongs to; the same
    // Rest between two attempts: backoff_min after the first, longer after each, backoff_max at
    // most.  Zero: the node's default, 0.2 s to 30 s.
    std::chrono::nanoseconds backoff_min{};
    std::chrono::nanoseconds backoff_max{};
    // The id of the task whose worker offers this one.  While that worker waits for the end of this
    // one, at its own node, its slot takes other tasks: so tasks of one skill never wait for each
    // other for ever. If that task has a deadline, this one gets an earlier one.
    std::string within{};
    // A condition on the worker's labels, .agent, .node and .bid, of at most 1,024 bytes, such as
    // `.region in ["eu", "ch"] and .bid.cost <= 5`. A worker that lacks a named field never
    // matches. Error: condition_malformed.
    std::string require{};
    // "cheapest", "fastest", "confident", "reliable", or weights of cost, seconds, confidence and
    // reliability, such as {"cost": 1, "confidence": -5}: the lowest sum wins. Null: the skill's
    // `prefer` in the policy, else "cheapest". Error: prefer_malformed.
    Value prefer{};
    std::chrono::nanoseconds bid_within{};  // for bid functions; zero: 1 s; at most 30 s

    // The following need a key. Error: needs_key.
    std::uint64_t at_ms = 0;  // the task starts no earlier, in milliseconds since 1970; 0: now
    // The ids or keys of at most 256 tasks with a key, which must end first. Error: task_not_found.
    std::vector<std::string> after{};
    TaskWhen when = TaskWhen::done;
    // The skill of an acceptance check. A result counts only when another agent accepts it. That
    // agent gets {"data", "result", "worker"}, and returns {"accept": bool, "reason": text}.
    std::string check{};
    IfDead if_dead = IfDead::not_given;
    // Names the call that makes the offer, such as the id of the event that it handles. An offer
    // that repeats a source gets a dead letter that has steps, whatever `if_dead` says. Empty:
    // every offer is a new one.
    std::string source{};

    // With false, only this node stores the task, and auctions it among the nodes that it reaches.
    // The task waits while this node is off, and is lost with its disk. Its key names it at this
    // node only, and it has no steps or waits. Errors: invalid, needs_key.
    bool quorum = true;

    // A task that fails is tried again until this long after its first failure, or after the first
    // one since its last recorded step. Without `attempts`, any number of failures is allowed.
    std::chrono::nanoseconds retry_for{};
    // Tasks with the same value, of at most 256 bytes, run one at a time in the order of their
    // offers. A requeued task keeps that order. It needs a key. Errors: needs_key, deadlock
    // (a task that waits for this one has the value), lock_queue_full (1,000 have it).
    std::string order_key{};
};

struct TaskAttempt {
    std::string epoch;    // names the award; opaque
    std::string node;     // 64 hexadecimal digits
    std::string outcome;  // running, done, failed, crashed, lease_lost, .., refused_stale
    std::string reason;
    bool executed = false;         // it agreed to run the task, or showed a result
    std::uint64_t awarded_ms = 0;  // milliseconds since 1970, by the node that tells
    std::chrono::nanoseconds took{};
    std::string worker{};  // the agent that ran it
    bool afresh = false;   // it discarded the records of earlier runs; only Node::task has it
    std::string tag{};     // of a decline, for other workers to compare; see calls::decline_run
};

// Everything that the custodians know about a task.
struct STARLING_EXPORT TaskInfo {
    std::string id;  // hexadecimal
    std::string skill;
    std::string key;
    TaskState state{};
    std::string why;  // of a task that waits, is dead or cancelled
    std::string announcer;
    std::vector<std::string> custodians;
    std::uint32_t generation = 1;
    std::string epoch;
    std::string winner;  // the node that has it, or finished it; empty: none
    std::vector<TaskAttempt> attempts;
    std::uint32_t executions = 0;     // how often a worker began with it
    std::uint32_t stale_refused = 0;  // results that came too late
    std::uint64_t offered_ms = 0;     // milliseconds since 1970
    std::optional<Value> result;      // of a task that is done; left out of listings
    bool partial = false;             // some custodians did not answer
    std::string agent{};              // who offered it
    std::string trace{};
    std::chrono::nanoseconds deadline_left{};  // until it is given up; zero: it has no deadline
    std::optional<TaskOffer> offer{};          // as it was offered; left out of listings
    // Of a task that was waited for: the worker's node had seen state that this one does not have
    // yet.  It waited a second for that.
    bool behind = false;
    std::string worker{};  // the agent that runs the task, or finished it; empty: none
    std::string note{};    // the latest progress note of a running task
    // The latest round of bids, best first. Empty in listings, in the answer to an offer, and if
    // the task needed no round: it has no `require` or `prefer`, and no worker bids.
    std::vector<BidEntry> bids{};
    std::uint32_t bids_omitted = 0;  // a stored table has 2 KiB, which is about 25 workers
    std::uint64_t finished_ms = 0;   // milliseconds since 1970; 0: unfinished, or not known
    // `offer` lacks the payload: the task was cancelled or dropped, or it is done and the payload
    // had more than 16 KiB, or had to make room for results.
    bool payload_gone = false;

    bool stuck = false;                 // its handler has made no progress for `stuck_after`
    std::vector<TaskWaitInfo> waits{};  // at most 32; left out of listings
    std::vector<TaskStepInfo> steps{};  // the last 256; only Node::task and dead_letter have them
    std::uint32_t step_count = 0;
    std::string parent{};              // the id of the task whose subtask or check this is
    std::vector<std::string> after{};  // the ids of the tasks that must end first
    // Where the last failed attempt ended, if its worker has reported that. Only Node::task and
    // dead_letter have these, and only until the task is done.
    std::string failed_step{};
    std::string traceback{};
    bool resumable = false;  // a cancelled subtask that its parent can resume
    // In the response to an offer with a `source`: it has restarted a dead letter, and so has
    // discarded this many recorded steps.
    std::uint64_t discarded_steps = 0;
    // The reason and the command, while `why` is "diverged". Only Node::task has it.
    std::optional<Divergence> diverged{};
    std::optional<WorkerCode> owner{};  // the build that last recorded for it, until it is done
    bool requeued = false;              // since then, so any build of that agent name may take it
    bool repeatable = false;            // any other build may start it afresh
    std::uint32_t fresh_starts = 0;
};

struct TaskQuery {
    std::string after{};      // TaskPage::last of the page before
    std::uint32_t max = 256;  // at most 256
    std::optional<TaskState> state{};
    bool newest = false;  // the latest offer first, instead of the order of ids
    bool counts = false;  // fill in TaskPage::counts

    // A task must pass every filter that is not empty. Each text has at most 256 bytes.
    std::vector<TaskState> states{};  // further states besides `state`
    std::string skill{};
    std::string agent{};  // it offered the task, runs it or finished it
    std::string node{};   // the same of a node: its name, or its id from four digits on
    std::string trace{};
    // A part of the skill, key, agents or node names in any ASCII case, or the start of the id or
    // the trace.
    std::string text{};
    bool stuck = false;     // only tasks that are stuck
    std::string follows{};  // the id or key of a task: only its subtasks and its dependents
    bool diverged = false;  // only tasks that wait for an acceptance or for their build
};

// The tasks that pass all filters of a query except its states.
struct TaskCounts {
    std::uint64_t waiting = 0;
    std::uint64_t open = 0;
    std::uint64_t awarded = 0;
    std::uint64_t running = 0;
    std::uint64_t done = 0;
    std::uint64_t dead = 0;
    std::uint64_t cancelled = 0;
    std::uint64_t total = 0;  // includes the dead letters that were dropped
    bool exact = false;       // false: the numbers are lower bounds
};

struct STARLING_EXPORT TaskPage {
    std::vector<TaskInfo> tasks;  // in the order of their ids, or newest first
    std::string last;             // ask again with it as `after`
    bool more = false;
    bool partial = false;
    std::optional<TaskCounts> counts{};
};

// An offer with two answers: one when it is acknowledged, one when the task has ended.
struct AwaitedTask {
    Pending<TaskInfo> acknowledged;
    Pending<TaskInfo> finished;  // done, dead or cancelled; has no attempts: ask Node::task
};

// The retries of a skill's tasks. The fields are those of TaskOffer, and zero leaves one unset. The
// limit (`attempts` and `retry_for`) and the backoff each come from the offer, else from the
// policy, else from the worker. The default is 5 attempts, which are over within 6 s of rests.
struct TaskRetries {
    std::uint32_t attempts = 0;
    std::chrono::nanoseconds retry_for{};
    std::chrono::nanoseconds backoff_min{};
    std::chrono::nanoseconds backoff_max{};

    friend bool operator==(const TaskRetries&, const TaskRetries&) = default;
};

struct ServeOptions {
    std::vector<std::string> skills{};  // 1 to 64 of 1 to 256 bytes
    std::uint32_t slots = 1;            // tasks at a time, 1 to 256
    std::string agent{};
    std::string session{};      // of the agent, if it is attached: see Node::attach
    std::string description{};  // what the skills do, for people and models; at most 1,024 bytes
    // For TaskOffer::require: at most 16, and 1,024 bytes together. The names agent, node and bid
    // are reserved.
    Value::Map labels{};
    // A worker has at most one of the next three. Both functions run where the task handler runs.
    std::optional<Bid> bid{};  // the same bid for every task
    Bidder bidder{};
    // For a bid that takes time: answer later with calls::answer_bid or calls::fail_bid.
    std::function<void(const BidRequest& request)> on_bid_request{};
    // How long the dependents of a task wait for a handler that was told to stop; zero: 30 s.
    std::chrono::nanoseconds grace{};
    TaskRetries retries{};  // for tasks of these skills. Error: worker_refused.
    // The JSON Schema of the payloads, a map of at most 32 KiB. It describes the tool of a skill
    // that has no contract. The node checks no payload against it.
    Value schema{};
    // The next three say which tasks the worker may continue (task_build.hpp). Each text has at
    // most 256 bytes. Without a value, the build is the hash of the executable. A worker with an
    // empty build owns no task, and is never stopped by an unreached record.
    std::optional<std::string> build{};
    std::string revision{};  // builds with the same agent name and revision need no acceptance
    // From a pattern (Differences) to "add", "repeat" or "reuse". It accepts nothing.
    std::map<std::string, std::string> changed{};
    // The default of StepOptions::repeatable for the steps of these skills. It needs a build.
    bool repeatable = false;
};

// One award of a task, as text that can be handed to another thread or process.
struct Award {
    std::string task;   // id
    std::string epoch;  // opaque
};

struct STARLING_EXPORT TaskReport {
    bool counts = false;  // of a finish: accepted.  false: another attempt took over; forget it
};

namespace detail {
struct Assigned;
}  // namespace detail

struct Assignment;
struct ModelUsage;
struct TaskWait;

// A task that this program runs now.  Movable; any thread may end it, one at a time.  A task that
// is dropped without an end fails and is tried again.
class STARLING_EXPORT Task {
public:
    explicit Task(std::unique_ptr<detail::Assigned> assigned);
    Task(Task&& other) noexcept;
    Task& operator=(Task&& other) noexcept;
    ~Task();

    [[nodiscard]] const Award& award() const;
    [[nodiscard]] const std::string& skill() const;
    [[nodiscard]] const Value& payload() const;
    [[nodiscard]] const std::string& key() const;
    [[nodiscard]] const std::string& trace() const;
    // The cause of the calls that are made for this attempt (trace.hpp).
    [[nodiscard]] const std::string& traceparent() const;
    [[nodiscard]] std::uint32_t attempt() const;               // 1 for the first run of the task
    [[nodiscard]] std::chrono::nanoseconds deadline() const;   // from its offer; zero: none
    [[nodiscard]] std::chrono::nanoseconds run_limit() const;  // of this attempt; 30 days: none
    [[nodiscard]] const std::string& agent() const;            // who offered it
    // Time that was left until the deadline when this attempt began; zero: none.
    [[nodiscard]] std::chrono::nanoseconds deadline_left() const;

    // The bid with which this worker won. Empty if the worker does not bid.
    [[nodiscard]] const std::optional<Bid>& bid() const;

    // True when this node does not have the state yet that the offering node had seen.  A node
    // waits for that before it hands the task over, but for a second at most.
    [[nodiscard]] bool behind() const;

    // Any value but `none`: reports no longer count, leave the task.  End it all the same, so that
    // the worker becomes free.  The value changes as soon as the node knows, even while the handler
    // that got this task blocks poll().  A node that is cut off learns it when it is linked again.
    // Under a lock, the value is also `lost` once the lock's lease has expired, so a long step must
    // check it. Any way of ending the task then hands it over, at no cost to its attempts.
    // Any thread may call this.
    [[nodiscard]] TaskStop stopped() const;

    // Ends the task with a result.  The answer comes when a majority of the task's custodians
    // accepted the result, or when it was refused because another attempt took over; the worker is
    // free before that.  Errors: finish_unknown: neither happened within 5 s; the node keeps the
    // result, over a restart too, and goes on offering it.  task_ended: the task was ended before.
    // value_too_long: nothing happened, end the task in another way.
    Pending<TaskReport> finish(const Value& result);

    // Ends the task without a result.  `retry` false: further attempts are useless, the task
    // becomes a dead letter. If the handler's last call has failed, the report names it, and the
    // task is dead-lettered if that failure is final (StepOptions::attempts).
    Pending<TaskReport> fail(const std::string& reason, bool retry = true);

    // Ends the task because it cannot be done now: it is tried again after `retry_after`, by this
    // worker or another; zero: as its offer says.  This costs none of its attempts.
    Pending<TaskReport> fail(const std::string& reason, std::chrono::nanoseconds retry_after);

    // End the task at no cost to its attempts: see calls::decline_task and calls::hand_back.
    Pending<TaskReport> decline(const std::string& reason);
    Pending<TaskReport> hand_back();

    // Returns the award.  From then on the program must end the task with it (Node::finish,
    // Node::fail): dropping this object ends nothing any more.
    Award release();

    // Reports progress.  `counts` false in the answer: stop.
    Pending<TaskReport> progress(const std::string& note);

    // The value of a step or wait that an earlier run has recorded. steps() has the details.
    // A run must reach every record, with these two, step() or wait(), or else the task stops.
    [[nodiscard]] std::optional<Value> recorded(const std::string& name) const;
    [[nodiscard]] const std::vector<TaskStep>& steps() const;
    [[nodiscard]] const Value& saved() const;  // null: no earlier run has saved a value
    // The results of the tasks in TaskOffer::after that are done, under the names that it used.
    [[nodiscard]] const std::vector<TaskStep>& inputs() const;
    // The reasons for which the acceptance check has rejected results, the oldest first.
    [[nodiscard]] const std::vector<std::string>& feedback() const;
    // The choices of earlier runs. Empty if the task has no key or no quorum.
    [[nodiscard]] const std::optional<TaskReplay>& replay() const;
    // All of the above as one value (starling/agent.hpp).
    [[nodiscard]] const Assignment& assignment() const;

    // Runs `function` and records its result, or returns what an earlier run got: the result, or an
    // error that the handler went past. An exception becomes the error `failed`. This blocks, so
    // move the task to a thread of your own first.
    // Errors: those of the function and of record(), step_repeated, would_deadlock.
    // task_ended: the run was replaced, stopped (task_build.hpp), handed over by a draining worker,
    // or suspended for a backoff. No further step runs then, so return.
    [[nodiscard]] Result<Value> step(const std::string& name, const StepFunction& function,
                                     const StepOptions& options = {});
    // Gives the wait if it has ended. Otherwise it suspends the task, and returns task_ended.
    // Unlike recorded(), it stops the task if the record is of another question, amount, key or
    // kind. It blocks and has the errors of step().
    [[nodiscard]] Result<TaskStep> wait(const TaskWait& wait);
    // Returns the error of a step that has failed in this run, and makes it the last failure again.
    // If the handler or the enclosing step then fails, the next try repeats that step. Otherwise a
    // failure is final once a later call has succeeded. Error step_malformed: it has not failed.
    tl::unexpected<Error> raise(const std::string& name);
    // The idempotency key of a step. Only a deliberate restart of the task changes it.
    [[nodiscard]] std::string step_key(const std::string& name) const;

    // The same after the id of the mesh and a slash. Only the tasks that a mesh of 0.3.0 has stored
    // lack the mesh in their keys. Error: needs_key.
    struct WithMesh {};

    [[nodiscard]] Result<std::string> step_key(const std::string& name, WithMesh) const;

    // The fencing token of the lock whose wait has this name. It rises with each run that works
    // under the lock. step() takes the lock's lease itself; before an effect that you store with
    // record(), call this to take it. Outside a step, this blocks and has the errors of step().
    // Error step_malformed: the task does not hold such a lock.
    [[nodiscard]] Result<std::uint64_t> fence(const std::string& name);

    // Returns what the wait of this name has acquired: a lock, or a reservation with
    // {"spent": AMOUNT} as the value. Call it in every run: a new step or wait between recorded()
    // and this call acquires the lock or reservation again. Error: needs_key.
    Pending<TaskReport> end_block(const std::string& name, const Value& value = {});

    // See calls::record_step and calls::save_task. Wait for the answer before the next effect.
    Pending<TaskReport> record(const std::string& name, const Value& value);
    Pending<TaskReport> save(const Value& value);

    // See calls::report_usage (task_cost.hpp). Call it inside the step that has made the request.
    Pending<TaskReport> report_usage(const ModelUsage& usage);

    // Ends the run. The task runs again when the wait has ended, and recorded() then has its value.
    // If the node refuses the wait, the answer has the error and the attempt fails.
    Pending<TaskReport> suspend(const TaskWait& wait);

private:
    std::unique_ptr<detail::Assigned> assigned_;
};

namespace calls {

// Collects the bids for `task` without creating it. The worker that would get it has the outcome
// "won". Uses skill, payload, require, prefer, bid_within, agent and trace. Errors: those of an
// offer, overloaded.
[[nodiscard]] STARLING_EXPORT Request<BidTable> bids(const TaskOffer& task);

// Answers a BidRequest. `counts` is false if the answer is late. Error bid_malformed: a number is
// NaN or out of range, and the table shows the bid as failed.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> answer_bid(const std::string& request,
                                                             const Bid& bid);

// Reports that the bid function failed. The table shows `reason`.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> fail_bid(const std::string& request,
                                                           const std::string& reason);

// Answers several BidRequests of this node in one call. An invalid answer does not affect the
// others: its receipt has the error.
[[nodiscard]] STARLING_EXPORT Request<BidReceipts> answer_bids(
    const std::vector<BidAnswer>& answers);

// Ends a task that this worker does not want. It costs no attempt, and the task does not return to
// this worker for a minute.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> decline_task(const Award& award,
                                                               const std::string& reason);

// Ends a task because its worker stops cleanly. Another worker gets it at once, and it costs no
// attempt. The stopping worker gets no further tasks.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> hand_back(const Award& award);

// Begins the clean stop of all workers at this node that have this ServeOptions::session. They get
// no further tasks, and may finish the running ones. Tasks that they still hold when they
// disconnect are handed back. With a `skill`, only the serve calls that list it are drained, each
// with all of its skills. `counts` is false if no worker matches.
[[nodiscard]] STARLING_EXPORT Request<TaskReport> drain_workers(const std::string& session,
                                                                const std::string& skill = {});

// Waits until a task is done, dead or cancelled, and returns it as Node::task does. A `wait` of
// zero has no limit. Errors: task_not_found, result_gone, timed_out.
[[nodiscard]] STARLING_EXPORT Request<TaskInfo> task_result(const std::string& id,
                                                            std::chrono::nanoseconds wait = {});

// The same for the handler of the task `within`. Further error: deadlock, if the awaited task can
// run only after that one, because of their order key.
[[nodiscard]] STARLING_EXPORT Request<TaskInfo> task_result(const std::string& id,
                                                            std::chrono::nanoseconds wait,
                                                            const std::string& within);

// Gives the task as it is, and again whenever its state, reason, worker, note or attempts have
// changed. Changes within 250 ms may be merged. The last item is done, dead or cancelled.
// Error: task_not_found.
[[nodiscard]] STARLING_EXPORT Stream<TaskInfo> watch_task(const std::string& id);

}  // namespace calls
}  // namespace starling
