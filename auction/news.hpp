// What auctions have to tell local programs, keyed by the call that asked.
//
// Values: thread safe to read.
#pragma once

#include "auction/task/task.hpp"
#include "auction/task/view.hpp"
#include "base/ids.hpp"

#include <optional>
#include <string>
#include <vector>

namespace starling::auction {

using WorkerId = Ordinal<struct WorkerTag, std::uint64_t>;

enum class OfferVerdict : std::uint8_t {
    taken,       // an Acknowledged follows
    invalid,     // see the fault; nothing happened
    overloaded,  // too many open auctions here; nothing happened
    other_work,  // the key was offered for another payload or skill; nothing happened
};

struct Offered {
    OfferVerdict verdict{};
    SpecFault fault{};
    TaskId task;
    bool has_joined = false;  // a recorded task of this coordinator, which may have been replaced
};

enum class AckVerdict : std::uint8_t {
    recorded,     // a majority of the custodians holds it: it will not be lost
    unknown,      // no majority in time: it may be recorded; offer it again with the same key
    overloaded,   // the custodians refused it; nothing happened
    other_work,   // the key was offered for another payload or skill; nothing happened
    dead_letter,  // the key is a dead letter that the offer may not retry; nothing happened
};

struct Acknowledged {
    CallId call;
    TaskId task;
    AckVerdict verdict{};
    bool may_have_ended = false;  // a custodian already has an outcome of the task
};

struct Finished {
    CallId call;
    TaskId task;
    Outcome outcome;
    std::vector<NodeId> custodians{};
};

// How long after its acknowledgement a task was first awarded.
struct Awarded {
    TaskId task;
    Duration after{};
    std::string agent{};  // who offered it
    Duration queued{};    // the part of `after` spent waiting for a worker, a permit or quotes
};

// How long after its offer the result of a task was accepted.
struct Completion {
    std::string skill;
    Duration after{};
};

// An award that followed a round of bids.
struct Ranked {
    TaskId task;
    std::uint32_t round = 0;
    std::string skill;
    std::string trace;
    std::optional<Preference> prefer;
    std::string winner;  // its agent
    Bytes table;         // see stored_table()
    bool is_joint = false;
};

enum class SetbackKind : std::uint8_t {
    attempt_lost,  // its worker is gone, silent or too slow
    dead_lettered,
    given_up,  // a transient task, which leaves no dead letter
    cancelled,
    dropped,  // its dead letter
};

// The runner has ended an attempt or a task without a result.
struct Setback {
    SetbackKind kind{};
    TaskId task;
    Epoch epoch;
    NodeId node;  // of the lost attempt, or else of the runner
    std::string skill;
    std::string trace;
    std::string reason;
};

enum class CancelVerdict : std::uint8_t {
    cancelled,  // no result will be accepted
    too_late,   // it had ended already: `outcome`
    not_found,  // no custodian that answered knows the task
    no_quorum,  // too few custodians answered: it may still be cancelled
};

// A task that failed for good, as its custodians showed it.
struct DeadLetter {
    Record record;
    Epoch epoch;
    Attempts attempts;
    std::string reason;
};

struct Cancellation {
    CallId call;
    std::string reason;
    bool shelves = false;  // if the task is a subtask
};

struct CancelAnswer {
    CallId call;
    TaskId task;
    CancelVerdict verdict{};
    std::optional<Outcome> outcome;
    std::vector<NodeId> custodians{};
    std::string skill{};  // this and the key come with an outcome
    std::string key{};
};

struct Shown {
    CallId call;
    TaskId task;
    std::optional<TaskView> view;
    bool partial = false;  // a node that may know more did not answer
    std::optional<Record> record{};
    bool by_majority = false;        // of the custodians in `record`; without a view, of the voters
    bool has_handlers = false;       // as in QueryAnswer
    HeadPtr head{};                  // the greatest one, if it was asked for
    std::vector<TaskId> subtasks{};  // if its spending was asked for
};

struct Listed {
    CallId call;
    std::vector<TaskView> views;  // ids ascending, complete up to the last
    bool more = false;
    bool partial = false;
    TaskId last;  // where the next page goes on
};

// What a worker reports about: a task under the epoch it was given.
struct Award {
    TaskId task;
    Epoch epoch;

    friend bool operator==(const Award&, const Award&) = default;
};

// A task for a local worker.
struct Assignment {
    WorkerId worker;
    Record record;
    Epoch epoch;
    std::uint32_t attempt = 1;
    Duration deadline_left{};      // zero: none
    std::optional<Price> price{};  // with which the worker won
    HeadPtr head{};
    std::shared_ptr<const LogEntries> log{};  // null: no entry was recorded
};

// A run of a local worker. The pointers are valid until the next call of the auctions.
struct RunState {
    const Record* record = nullptr;  // without its payload
    Epoch epoch;
    HeadPtr head;                           // the confirmed one
    std::shared_ptr<const LogEntries> log;  // as it was assigned
    std::size_t payload_bytes = 0;
    const Bytes* checked_payload = nullptr;  // empty unless the task has a check
    // With the entries of discarded runs. Null unless the task has started afresh.
    std::shared_ptr<const LogEntries> whole_log{};
    std::uint32_t number = 0;  // Attempt::run
};

// A local run that can write to its step log.
struct DurableRun {
    Award award;
    std::shared_ptr<const LogEntries> log;  // as it was assigned
    BootTime until;                         // its run limit
};

// Whether a local run may begin a step.
struct RunStanding {
    bool has_lease = false;  // false: only a write to the voters can show that it still counts
    bool is_draining = false;
};

struct LogNews {
    Award award;
    std::optional<std::uint64_t> confirmed;  // the changes so far; nothing: the run is over
};

// A local handler has made no progress. This is reported once for each run.
struct StuckRun {
    Award award;
    std::string skill;
    std::string key;
    std::string worker;
    Duration after{};
};

enum class StopReason : std::uint8_t {
    cancelled,  // the task was cancelled or given up
    lost,       // another node runs it, or it ended otherwise
    run_limit,
    leaving,  // this node hands back what it runs
};

// A local worker should stop: nothing it reports of this task will count.
struct Stopped {
    WorkerId worker;
    TaskId task;
    Epoch epoch;
    StopReason reason{};
};

// What became of a local worker's result.
struct Settled {
    TaskId task;
    Epoch epoch;
    bool accepted = false;  // otherwise refused as stale
};

enum class ReportVerdict : std::uint8_t {
    taken,
    unknown_task,  // this node does not run the task under this epoch (any more)
    too_large,     // a result is at most limits::long_result_bytes
};

}  // namespace starling::auction
