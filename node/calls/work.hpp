// Calls about work: offering tasks, asking the ledger, serving skills, dead letters.
//
//   offer ──> acknowledged (a majority of its custodians keeps the task) ──> finished
//   serve ──> assignment ──> progress.. ──> finish | fail        (or a second item: stop)
//
// Values, thread safe.
#pragma once

#include "base/limits.hpp"
#include "base/step_kinds.hpp"
#include "node/calls/call.hpp"
#include "node/calls/members.hpp"
#include "node/calls/worker_options.hpp"
#include <starling/agent.hpp>
#include <starling/task.hpp>

#include <tuple>

namespace starling {

constexpr TaskState last_of(TaskState) {
    return TaskState::cancelled;
}

constexpr IfDead last_of(IfDead) {
    return IfDead::not_given;
}

constexpr TaskStop last_of(TaskStop) {
    return TaskStop::leaving;
}

template <>
inline constexpr std::size_t most_listed<TaskStep> = limits::task_steps;

template <>
inline constexpr std::size_t most_listed<StepKey> = limits::task_choices;

template <>
inline constexpr std::size_t most_listed<RecordedCall> = limits::task_choices;

STARLING_DESCRIBE(Divergence, reason, build, call, recorded, unused, changed, next)
STARLING_DESCRIBE(RecordedCall, name, kind, owned, inside, mark, build, left, before_save, newest,
                  has_result, failed, built_on, owed, unless_saved)
STARLING_DESCRIBE_LATER(RunChoices, (choices, replayed), diverged)
STARLING_DESCRIBE(StepKey, name, key, failures)
STARLING_DESCRIBE(TaskReplay, choices, next_choice, key_suffix, keys, unfit, sent_ms,
                  predates_choices, mesh, rules, saved_at, build, path, aliases, owner)
STARLING_DESCRIBE(TaskStep, name, kind, value, details, at_ms)
STARLING_DESCRIBE_LATER(TaskStepInfo, (name, kind, recorded_ms, bytes, summary, task), took,
                        failures, error, owned)
STARLING_DESCRIBE_LATER(TaskWaitInfo, (name, kind, until_ms, task, subject), owned)
STARLING_DESCRIBE_LATER(TaskOffer,
                        (skill, payload, key, estimate, priority, deadline, run_limit, attempts,
                         agent, trace, backoff_min, backoff_max, within, require, prefer,
                         bid_within, at_ms, after, when, check),
                        if_dead, source, quorum, retry_for, order_key)
STARLING_DESCRIBE_LATER(TaskAttempt,
                        (epoch, node, outcome, reason, executed, awarded_ms, took, worker), afresh,
                        tag)
STARLING_DESCRIBE(BidRequest, id, skill, payload, task, key, agent, trace, within, traceparent)
STARLING_DESCRIBE(BidEntry, agent, node, cost, seconds, confidence, reliability, score, reason,
                  outcome)
STARLING_DESCRIBE(BidTable, bids, omitted)
STARLING_DESCRIBE(BidAnswer, request, bid, failed)
STARLING_DESCRIBE(BidReceipt, counts, error)
STARLING_DESCRIBE(BidReceipts, items)
STARLING_DESCRIBE_LATER(TaskInfo,
                        (id, skill, key, state, why, announcer, custodians, generation, epoch,
                         winner, attempts, executions, stale_refused, offered_ms, result, partial,
                         agent, trace, deadline_left, offer, behind, worker, note, bids,
                         bids_omitted, finished_ms, payload_gone, stuck, waits, steps, step_count,
                         parent, after),
                        failed_step, traceback, resumable, discarded_steps, diverged, owner,
                        requeued, repeatable, fresh_starts)
STARLING_DESCRIBE_LATER(TaskQuery,
                        (after, max, state, newest, counts, states, skill, agent, node, trace, text,
                         stuck, follows),
                        diverged)
STARLING_DESCRIBE(TaskCounts, waiting, open, awarded, running, done, dead, cancelled, total, exact)
STARLING_DESCRIBE(TaskPage, tasks, last, more, partial, counts)

STARLING_DESCRIBE(Award, task, epoch)
STARLING_DESCRIBE(TaskReport, counts)
STARLING_DESCRIBE(Assignment, award, skill, payload, key, trace, attempt, deadline, run_limit,
                  agent, deadline_left, behind, bid, traceparent, steps, saved, inputs, feedback,
                  replay)

}  // namespace starling

namespace starling::node {

// Answered with a TaskInfo when it is acknowledged, and with a second one when it is finished if
// the program waits.
struct TaskOfferAsk {
    static constexpr Call call{170, Effect::kept, Repeat::once, Values::large, Causes::carried};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = TaskInfo;

    TaskOffer task;
    bool wait = false;
    Duration wait_for{};     // then the answer is the reason why it has not ended; zero: for ever
    bool transient = false;  // part of an ask: it is cancelled instead of dead-lettered
    bool spares_steps = false;  // it does not retry another agent's dead letter that has steps

    Footprint footprint() const {
        // A running task may wait for the tasks that it offers.
        return {Target::task(task.key), task.within.empty() ? Growth::memory : Growth::steady,
                Actor::agent(task.agent)};
    }

    std::string& trace_field() { return task.trace; }
    STARLING_FIELDS_LATER((task, wait, wait_for, transient), spares_steps)
};

// Answered with a TaskPage. It uses only `after` and `max`: see TaskSearchAsk for the others.
struct TaskListAsk {
    static constexpr Call call{171, Effect::none};
    using Answer = TaskPage;

    TaskQuery query{};

    STARLING_FIELDS(query)
};

// Answered with a TaskInfo.
struct TaskShowAsk {
    static constexpr Call call{172, Effect::none};
    using Answer = TaskInfo;

    std::string task;

    STARLING_FIELDS(task)
};

// Answered with a TaskInfo.
struct TaskCancelAsk {
    static constexpr Call call{173, Effect::some, Repeat::again, Values::small, Causes::response};
    using Answer = TaskInfo;

    std::string task;
    std::string reason;
    bool shelves =
        false;  // a subtask keeps its payload and steps, so that its parent can resume it

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((task, reason), shelves)
};

// With `stop` not none: the worker should leave what it was assigned under this award; nothing else
// is filled in then.
struct AssignmentNews {
    Assignment assignment;
    TaskStop stop{};
    std::optional<BidRequest> bid_request{};  // if set, the other fields are empty

    STARLING_FIELDS(assignment, stop, bid_request)
};

// Makes this program a worker: up to `slots` assignments at a time come as a stream of
// AssignmentNews until it ends.
struct TaskServeAsk {
    static constexpr Call call{174, Effect::none};
    using Answer = AssignmentNews;

    WorkerOptions options;

    Footprint footprint() const {
        return {Target::none(), Growth::steady, Actor::server(options.agent)};
    }
    STARLING_FIELDS(options)
};

// Finish, fail and progress are answered with a TaskReport.
struct TaskFinishAsk {
    static constexpr Call call{175, Effect::some, Repeat::worker, Values::small, Causes::none};
    static constexpr std::size_t value_max = limits::long_result_value_bytes;
    using Answer = TaskReport;

    Award award;
    Value result;
    std::optional<RunChoices> choices{};

    Footprint footprint() const {
        return {Target::none(), Growth::steady, Actor::of_run(award, false)};
    }
    STARLING_FIELDS_LATER((award, result), choices)
};

struct TaskFailAsk {
    static constexpr Call call{176, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = TaskReport;

    Award award;
    std::string reason;
    bool retry = true;
    std::optional<Duration> retry_after{};  // it cannot be done now: no failure
    std::optional<RunChoices> choices{};
    FailureTrace where{};
    Duration retry_for{};

    Footprint footprint() const {
        return {Target::none(), Growth::steady, Actor::of_run(award, true)};
    }
    STARLING_FIELDS_LATER((award, reason, retry, retry_after), choices, where, retry_for)
};

struct TaskFailAndPauseAsk {
    static constexpr Call call{443, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = TaskReport;

    Award award;
    std::string reason;
    Duration duration{};
    std::optional<RunChoices> choices{};
    FailureTrace where{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((award, reason, duration), choices, where)
};

struct TaskProgressAsk {
    static constexpr Call call{177, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = TaskReport;

    Award award;
    std::string note;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(award, note)
};

// Answered with a TaskPage.
struct DeadLetterListAsk {
    static constexpr Call call{178, Effect::none};
    using Answer = TaskPage;

    std::string after;
    std::uint32_t max = limits::page_items;

    STARLING_FIELDS(after, max)
};

// Answered with a TaskInfo.
struct DeadLetterShowAsk {
    static constexpr Call call{179, Effect::none};
    using Answer = TaskInfo;

    std::string task;

    STARLING_FIELDS(task)
};

// Tries a dead letter again.  Answered with a TaskInfo when that is acknowledged.
struct DeadLetterRequeueAsk {
    static constexpr Call call{180, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = TaskInfo;

    std::string task;
    std::string from_step{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((task), from_step)
};

// Answered with a TaskInfo.
struct DeadLetterDropAsk {
    static constexpr Call call{181, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = TaskInfo;

    std::string task;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(task)
};

struct BidsAsk {
    static constexpr Call call{182, Effect::none, Repeat::again, Values::large, Causes::carried};
    static constexpr std::size_t value_max = limits::large_value_bytes;
    using Answer = BidTable;

    TaskOffer task;

    std::string& trace_field() { return task.trace; }
    STARLING_FIELDS(task)
};

struct BidAnswerAsk {
    static constexpr Call call{183, Effect::none};
    using Answer = TaskReport;

    std::string request;
    Bid bid;
    bool failed = false;  // the reason of `bid` says why

    STARLING_FIELDS(request, bid, failed)
};

struct BidAnswersAsk {
    static constexpr Call call{245, Effect::none};
    using Answer = BidReceipts;

    std::vector<BidAnswer> answers;

    STARLING_FIELDS(answers)
};

struct TaskDeclineAsk {
    static constexpr Call call{184, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = TaskReport;

    Award award;
    std::string reason;
    std::optional<RunChoices> choices{};
    bool is_final = false;
    std::string tag{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((award, reason), choices, is_final, tag)
};

struct PermitYieldAsk {
    static constexpr Call call{444, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = TaskReport;

    Award award;
    bool yields = true;
    bool slot = false;  // it concerns the slot of a run that only awaits the voters

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS_LATER((award, yields), slot)
};

struct TaskHandBackAsk {
    static constexpr Call call{185, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = TaskReport;

    Award award;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(award)
};

struct WorkersDrainAsk {
    static constexpr Call call{186, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = TaskReport;

    std::string session;
    std::string skill{};  // empty: all of the session's workers

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(session, skill)
};

// Answered when the task has ended. With `changes`, each change before that is streamed too.
struct TaskWatchAsk {
    static constexpr Call call{187, Effect::none};
    using Answer = TaskInfo;

    std::string task;
    bool changes = false;
    Duration wait_for{};   // zero: no limit
    std::string within{};  // the task whose handler waits

    STARLING_FIELDS_LATER((task, changes, wait_for), within)
};

// Between services: until this call ends, the running task with this id lends its slot. It is
// answered only if no such task runs here.
struct SlotLendAsk {
    static constexpr Call call{188, Effect::none};
    using Answer = Done;

    std::string task;

    STARLING_FIELDS(task)
};

// Between services: the task without its steps. If it is done, the answer waits until this node has
// the state that its worker had seen.
struct TaskPeekAsk {
    static constexpr Call call{486, Effect::none};
    using Answer = TaskInfo;

    TaskId task;
    // A task that has failed counts as running until its handler and those below it have stopped.
    bool awaits_handlers = false;

    STARLING_FIELDS_LATER((task), awaits_handlers)
};

// Between services: a parent takes up a subtask that it has offered before, which is requeued if
// necessary. Errors key_differs and task_not_found: a new subtask must replace it.
struct SubtaskResumeAsk {
    static constexpr Call call{445, Effect::kept, Repeat::worker, Values::small, Causes::none};
    using Answer = TaskInfo;

    TaskId task;
    std::uint32_t parent_life = 0;
    std::optional<TaskOffer> offer{};  // as the parent would make it now

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(task, parent_life, offer)
};

struct OutputPlace {
    TaskId task{};  // zero: no replica that has the task has responded
    TaskState state{};
    std::string why{};
    NodeId winner{};
    std::uint32_t segments = 0;  // of its step log
    std::uint64_t hash = 0;
    Bytes mark{};  // of the output that belongs to its result
    bool partial = false;

    bool by_majority = false;  // of its replicas
    std::uint32_t life = 0;
    std::uint32_t round = 0;  // in which the log was last written
    std::string skill{};
    std::string worker{};  // the agent of its last run

    STARLING_FIELDS_LATER((task, state, why, winner, segments, hash, mark, partial), by_majority,
                          life, round, skill, worker)
};

// Between services: where the output of a task can be read.
struct OutputPlaceAsk {
    static constexpr Call call{403, Effect::none};
    using Answer = OutputPlace;

    std::string task;

    STARLING_FIELDS(task)
};

struct TaskStepAsk {
    static constexpr Call call{488, Effect::none};
    using Answer = TaskStep;

    std::string task;
    std::string step;

    STARLING_FIELDS(task, step)
};

struct TaskReplayAsk {
    static constexpr Call call{498, Effect::none};
    using Answer = Assignment;

    std::string task;

    STARLING_FIELDS(task)
};

struct SpendingAsk;  // costs.hpp

using TaskAsks = std::tuple<TaskOfferAsk, TaskListAsk, TaskShowAsk, TaskCancelAsk,
                            DeadLetterListAsk, DeadLetterShowAsk, DeadLetterRequeueAsk,
                            DeadLetterDropAsk, BidsAsk, TaskWatchAsk, TaskPeekAsk, TaskStepAsk,
                            TaskReplayAsk, SubtaskResumeAsk, OutputPlaceAsk, SpendingAsk>;
using WorkerAsks = std::tuple<TaskServeAsk, TaskFinishAsk, TaskFailAsk, TaskProgressAsk,
                              BidAnswerAsk, BidAnswersAsk, TaskDeclineAsk, TaskHandBackAsk,
                              WorkersDrainAsk, SlotLendAsk, TaskFailAndPauseAsk, PermitYieldAsk>;

}  // namespace starling::node
