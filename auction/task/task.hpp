// What a task is: its specification, the record custodians keep, how it ended, what was tried.
//
//   waiting ──> open ──> awarded ──> running ──> done
//      ^          |          |          |
//      └──────────┴──────────┴──────────┤ worker lost, failed, refused: a new epoch
//                                       └──────> dead | cancelled
//                                                 └─ retried: a new life
//
// Invariants:
//   I1  Within a life, a specification only gains offer sources. Its id is hash(key),
//       hash(announcer, local key), or hash(announcer, boot, sequence).
//   I2  done and cancelled are final: a task leaves them never.  A dead letter ends one life of its
//       task; when somebody asks for it the next one begins, with the same id.
//   I3  The custodians are named in the record; nobody computes them again.  All records of the
//       first generation are one home; of two later ones the one that orders last counts.
//
// Values: thread safe to read.
#pragma once

#include "auction/bidding/bids.hpp"
#include "auction/task/epoch.hpp"
#include "base/bytes.hpp"
#include "base/codec.hpp"
#include "base/fields.hpp"
#include "base/ids.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include "base/step_kinds.hpp"

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace starling::auction {

struct Predecessor {
    TaskId task;
    bool is_named_by_key = false;  // in the offer, and so among the inputs of the handler

    friend bool operator==(const Predecessor&, const Predecessor&) = default;

    STARLING_FIELDS(task, is_named_by_key)
};

// Names one call of a client, so that its repetitions differ from new offers of the same key.
struct OfferSource {
    std::uint64_t hash = 0;
    std::uint64_t offered_ms = 0;  // lets a request recognize the entry that it has made itself

    friend bool operator==(const OfferSource&, const OfferSource&) = default;

    STARLING_FIELDS(hash, offered_ms)
};

inline constexpr std::size_t offer_sources_max = 16;
inline constexpr std::size_t ancestors_max = 16;

inline constexpr std::uint8_t attempts_default = 5;

// How an offer, the policy or a worker wants a task to be retried (retry.hpp). Zero: not set.
struct Retries {
    std::uint32_t attempts = 0;
    Duration retry_for{};
    Duration backoff_min{};
    Duration backoff_max{};

    friend bool operator==(const Retries&, const Retries&) = default;

    STARLING_FIELDS(attempts, retry_for, backoff_min, backoff_max)
};

// The parts of a task's step keys that follow the name of the step.
struct KeyScope {
    std::uint64_t mesh = 0;  // the start of the mesh's id; zero for a task from below level 16
    std::optional<std::uint32_t> life{};  // unless it is the first life of the record

    friend bool operator==(const KeyScope&, const KeyScope&) = default;

    STARLING_FIELDS(mesh, life)
};

struct TaskSpec {
    std::string skill;                               // at most limits::name_bytes
    Bytes payload;                                   // at most limits::encoded_value_bytes
    Duration estimate{};                             // of one run; zero: unknown
    Duration deadline{};                             // counted from the offer; zero: none
    Duration run_limit = limits::task_duration_max;  // of each attempt; the longest stands for none
    std::uint8_t priority = 4;                       // 0 to 9; the highest goes first
    std::uint8_t attempts_max = attempts_default;    // failures until it is a dead letter
    std::string key;                                 // same key, same task; empty: none
    std::string agent;                               // who offered it, for people
    std::string trace;                               // names what it belongs to
    std::uint64_t imprint = 0;                       // of a payload that is not kept any more
    std::string within;                              // the task whose worker offered it
    Duration backoff_min{};  // rest after the first failure; zero: as Timing says
    Duration backoff_max{};  // after any
    Bytes position;          // what the node had seen where it was offered (node/kit/position.hpp)
    std::string require{};   // a condition on the worker; empty: none
    std::optional<Preference> prefer{};  // empty: the cheapest, if workers bid
    Duration bid_within{};               // zero: limits::bid_within_default
    bool transient = false;  // part of an ask: it is cancelled where another task is dead-lettered
    TaskWhen when{};
    std::uint64_t at_ms = 0;  // zero: at once
    std::vector<Predecessor> after{};
    std::string check{};                 // the skill that must accept a result
    std::vector<OfferSource> sources{};  // the first one, and the latest ones

    // The following are for subtasks.
    std::vector<TaskId> ancestors{};  // above its parent: the root, and then the nearest ones
    std::uint32_t parent_life = 0;    // the last one that resumed it, which overrides its key
    bool is_requeued_alone = false;   // by a client, so it also lasts for its parent's next life

    // Set for a task that only its offering node stores. Unless empty, it names the task there.
    std::optional<std::string> local_key{};

    Duration retry_for{};       // zero: `attempts_max` is the limit
    bool has_attempts = false;  // the offer has chosen `attempts_max`, although it is the default
    std::string order_key{};    // tasks with the same one run in the order of their offers
    std::optional<KeyScope> key_scope{};  // of a task with a key, from level 16
    Duration keep_worker{};  // how long a silent worker keeps the task; zero: for its lease

    [[nodiscard]] bool is_named() const { return !key.empty() || !local_key.value_or("").empty(); }

    // These need a key.
    [[nodiscard]] bool has_waits() const { return has_preconditions() || !check.empty(); }

    [[nodiscard]] bool has_preconditions() const {
        return at_ms != 0 || !after.empty() || !order_key.empty();
    }

    [[nodiscard]] bool has_terms() const { return !require.empty() || prefer.has_value(); }

    friend bool operator==(const TaskSpec&, const TaskSpec&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, TaskSpec& spec);
};

enum class SpecFault : std::uint8_t {
    none,
    skill_empty,
    skill_too_long,
    payload_too_large,
    key_too_long,
    priority_too_high,
    attempts_out_of_range,
    duration_out_of_range,
    backoff_out_of_range,
    needs_key,
};
// Whether a key was offered for other work before, as far as is known.
[[nodiscard]] bool is_other_work(const TaskSpec& a, const TaskSpec& b);
// Adds the sources that `spec` lacks, and returns whether there were any.
bool add_sources(TaskSpec& spec, const std::vector<OfferSource>& sources);
// Forgets the payload, but not what it was.
void drop_payload(TaskSpec& spec);

[[nodiscard]] SpecFault fault_of(const TaskSpec& spec);
[[nodiscard]] std::string_view name_of(SpecFault fault);

// Where a task lives.
struct HomeTag {
    std::uint32_t generation = 1;  // + 1 whenever a survivor moves the task to other custodians
    NodeId founder;                // who named the list
    Boot boot;
    std::uint64_t term = 0;  // of the founder
    std::uint32_t life = 0;  // + 1 whenever a dead letter is tried again

    friend bool operator==(const HomeTag&, const HomeTag&) = default;

    friend auto operator<=>(const HomeTag& a, const HomeTag& b) {
        return std::tie(a.life, a.generation, a.founder, a.boot, a.term) <=>
               std::tie(b.life, b.generation, b.founder, b.boot, b.term);
    }

    // Whether this is a later life of the task: the one at `other` ended as a dead letter.
    [[nodiscard]] bool revives(const HomeTag& other) const { return life > other.life; }

    // Whether a task that lived at `other` has moved here.
    [[nodiscard]] bool replaces(const HomeTag& other) const {
        return revives(other) || (life == other.life && generation > 1 && other < *this);
    }

    void encode(Writer& out) const;
    static bool decode(Reader& in, HomeTag& tag);
};

// The last requeue that named a step. The first head of that life or a later one logs it.
struct Restart {
    std::string step{};
    std::uint32_t life = 0;  // 0: there was none

    friend bool operator==(const Restart&, const Restart&) = default;

    STARLING_FIELDS(step, life)
};

struct Record {
    TaskId id;
    TaskSpec spec;
    NodeId announcer;              // where it was offered
    std::uint64_t offered_ms = 0;  // by the wall clock of the announcer
    HomeTag home;
    std::vector<NodeId> custodians;
    std::vector<NodeId> before;    // the list of the previous generation
    std::uint32_t first_life = 0;  // of this offer: the steps of earlier lives are not its own
    Restart restart{};

    friend bool operator==(const Record&, const Record&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Record& record);

    // What storing the first record of a task grants.
    [[nodiscard]] Epoch first_epoch() const {
        return {home.life * Epoch::rounds_of_life + 1, home.founder, home.boot, home.term};
    }

    // With its `life`.
    [[nodiscard]] KeyScope key_scope() const {
        const KeyScope stored = spec.key_scope.value_or(KeyScope{});
        return {stored.mesh, stored.life.value_or(first_life)};
    }

    [[nodiscard]] std::size_t majority() const { return custodians.size() / 2 + 1; }

    [[nodiscard]] std::optional<std::size_t> rank_of(const NodeId& node) const;
};

[[nodiscard]] TaskId keyed_id(std::string_view key);
[[nodiscard]] TaskId local_id(const NodeId& announcer, std::string_view key);
[[nodiscard]] TaskId numbered_id(const NodeId& announcer, Boot boot, std::uint64_t sequence);

enum class Ending : std::uint8_t { done, dead, cancelled };

// How a task ended.  Only what a majority of the custodians holds under one epoch is accepted.
struct Outcome {
    Ending ending{};
    Bytes result;          // of a done task
    std::string reason;    // of a dead or cancelled one
    NodeId executor;       // who ran it; of a dead or cancelled task who said so
    Epoch origin;          // the award it was made under
    bool dropped = false;  // a dead letter that nobody needs any more
    std::string worker{};  // the agent that made the result
    // A subtask that was stopped for its parent. It is stored as dead, so that the parent can
    // resume it, and shown as cancelled.
    bool is_shelved = false;

    // It waits for a person to requeue or drop it.
    [[nodiscard]] bool is_dead_letter() const {
        return ending == Ending::dead && !is_shelved && !dropped;
    }

    friend bool operator==(const Outcome&, const Outcome&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Outcome& outcome);
};

// An outcome as a custodian keeps it: `epoch` is the ballot it was stored under last.
struct Held {
    Epoch epoch;
    Outcome outcome;

    friend bool operator==(const Held&, const Held&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Held& held);
};

enum class AttemptEnd : std::uint8_t {
    running,
    done,        // its result was accepted
    failed,      // the worker said so
    crashed,     // the node's process ended
    lease_lost,  // it fell silent, or did not renew in time
    left,        // the node left, or handed the task back
    run_limit,   // it took longer than the task's run limit
    declined,    // the node refused the award or did not answer
    superseded,  // an epoch of somebody else ended it
    postponed,   // the worker could not do it now, and said so: no failure
    stopped,     // the worker or its node stopped cleanly: no failure
    unwanted,    // the handler declined; users see this as `declined` too
    suspended,   // the task waits without a worker: no failure
    unable,      // the handler declined for good, so its agent does not get the task again
};
[[nodiscard]] std::string_view name_of(AttemptEnd end);

// The limits that applied to a task's latest failure. Each attempt inherits them, because only the
// worker's node knows those of its skill. Empty: `attempts_max` of the offer applies.
struct RetryLimits {
    std::uint32_t attempts = 0;  // zero: any number
    Duration retry_for{};        // zero: any time
    std::uint64_t since_ms = 0;  // the first failure before this attempt; zero: there was none
    bool is_outage = false;      // the attempt was postponed, but counts against `retry_for`

    [[nodiscard]] bool is_set() const { return attempts > 0 || retry_for > Duration{0}; }

    friend bool operator==(const RetryLimits&, const RetryLimits&) = default;

    STARLING_FIELDS(attempts, retry_for, since_ms, is_outage)
};

// One award and what became of it.
struct Attempt {
    Epoch epoch;
    NodeId node;
    std::uint64_t started_ms = 0;  // wall clock, for people; zero: unknown
    std::uint64_t ended_ms = 0;
    AttemptEnd end{};
    bool executed = false;  // the node agreed, or showed a result
    bool refused = false;   // its result came too late and was refused
    std::string reason;
    Duration rest{};        // how long nobody tries the task after this
    std::uint32_t run = 0;  // of the runs of the task, from 1; one may go on under a later epoch
    WorkerName worker{};
    // The counts of this life before this attempt, because old attempts are forgotten.
    std::uint32_t failures_before = 0;
    std::uint32_t lost_before = 0;
    Bytes
        bids{};  // a stored table (bidding/bids.hpp); only the latest attempt that had one keeps it
    RetryLimits retry{};

    friend bool operator==(const Attempt&, const Attempt&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Attempt& attempt);
};

// At most limits::name_bytes of a text that somebody wrote, cut between two characters.
[[nodiscard]] std::string cut_text(std::string text);

// A suspended attempt has a reason only if it had a result. If the task runs again, that was
// rejected.
inline constexpr std::string_view checked_reason = "its result went to the check";

[[nodiscard]] constexpr bool is_decline(AttemptEnd end) {
    return end == AttemptEnd::unwanted || end == AttemptEnd::unable;
}

// By epoch; at most attempts_kept. They are the newest, and the last decline of each agent.
using Attempts = std::vector<Attempt>;

// What `news` knows replaces what `into` knew of the same epoch; a refusal stays.
void merge(Attempts& into, const Attempts& news);

// Stores the table of bids with the attempt of this epoch, and drops earlier tables.
void set_table(Attempts& attempts, const Epoch& epoch, Bytes table);

// The attempt of an epoch, made when there is none.
Attempt& attempt_of(Attempts& attempts, const Epoch& epoch, const NodeId& node);

// How often a worker really began with the task.
[[nodiscard]] std::uint32_t runs_in(const Attempts& attempts);

// Notes that a worker began under this attempt, unless that is known.
void note_run(Attempts& attempts, const Epoch& epoch, const NodeId& node);

// Nothing: no award of this epoch is known.
[[nodiscard]] const Attempt* find_attempt(const Attempts& attempts, const Epoch& epoch);

// The epoch is known to have been awarded, and not to this node.  What somebody reported without
// an award being known says nothing.
[[nodiscard]] bool was_another(const Attempts& attempts, const Epoch& epoch, const NodeId& node);

}  // namespace starling::auction
