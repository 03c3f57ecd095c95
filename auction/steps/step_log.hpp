// The step log of a task with a key: a chain of segments, and the head that names the last one.
//
//   segment 1 <── segment 2 <── ... <── segment n <── head {epoch, version, saved value, waits}
//
// The head is a register of the task's custodians, and the task's epochs are its ballots. A segment
// never changes. Values are encoded, and may be references to blobs.
//
// Invariants:
//   I1  Only the holder of an epoch writes under it: the coordinator once, before the award, and
//       then the winner's node, one version at a time.
//   I2  A version is written only after a majority has stored the one before it. So two heads of a
//       task can disagree only about the last segment of one of them.
//   I3  A task is suspended while its head has waits and is stored under its highest epoch.
//
// Values and pure functions: thread safe to read.
#pragma once

#include "auction/steps/spending.hpp"
#include "auction/task/task.hpp"
#include "base/fields.hpp"
#include "base/step_kinds.hpp"

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::auction {

// A later entry replaces an earlier one with the same name.
struct LogEntry {
    std::string name;
    TaskStepKind kind{};
    bool is_opening = false;  // the start of a wait: `value` is an encoded Wait
    Bytes value{};
    Bytes details{};
    std::uint64_t recorded_ms = 0;
    std::uint64_t event = 0;                   // identifies the event that a wait took
    std::optional<std::uint32_t> only_life{};  // it does not count after a requeue
    Duration took{};                           // of the function of a step

    STARLING_FIELDS_LATER((name, kind, is_opening, value, details, recorded_ms, event, only_life),
                          took)

    // Such an entry is no step, and its `details` are encoded LoggedChoices. Its `value` is empty,
    // or holds output (features/output/service/output.hpp).
    [[nodiscard]] bool is_choices() const { return name.empty() && kind == TaskStepKind::step; }

    [[nodiscard]] bool is_output() const { return is_choices() && !value.empty(); }

    // The entries before such an entry are those of discarded runs (fresh_starts.hpp).
    [[nodiscard]] bool is_fresh_start() const { return is_choices() && is_opening; }

    // With its blobs, and an allowance for its other fields.
    [[nodiscard]] std::size_t whole_bytes() const;
    [[nodiscard]] std::size_t inline_bytes() const;
};

using LogEntries = std::vector<LogEntry>;

// Choices of the handler, or a reason to strike earlier ones. The fields apply in their order
// (node/services/tasks/call_history.hpp).
struct LoggedChoices {
    std::uint32_t life = 0;
    std::vector<std::string> freed{};  // given-up waits whose question or subtask has ended
    std::vector<TaskChoice> choices{};
    bool has_saved = false;                 // the handler has saved a value
    std::vector<std::string> struck{};      // these calls lose all their choices
    std::optional<FailureTrace> failure{};  // the attempt has failed
    std::string restart{};                  // the task was requeued from this call

    Bytes receipts{};         // see node/services/steps/receipts.hpp
    std::string gap{};        // the key of a step that lacked receipts; a requeue accepts that
    std::uint32_t rules = 0;  // TaskReplay::rules, with the first choice of the task
    Bytes diverged{};         // an encoded Divergence
    Bytes declared{};         // an encoded Declared (builds.hpp)
    Bytes fresh_start{};      // an encoded FreshStart (fresh_starts.hpp)

    STARLING_FIELDS_LATER((life, freed, choices), has_saved, struck, failure, restart, receipts,
                          gap, rules, diverged, declared, fresh_start)

    [[nodiscard]] LogEntry entry(std::uint64_t now_ms) const;
};

inline constexpr std::size_t wait_types_max = 16;

// A wait of the kind `owned` acquires one of these for its task.
enum class Owned : std::uint8_t { nothing, lock, reservation, vote, order };

constexpr Owned last_of(Owned) {
    return Owned::order;
}

// Empty for `nothing`.
[[nodiscard]] std::string_view name_of(Owned owned);

struct Wait {
    std::string name;
    TaskStepKind kind{};
    std::uint64_t until_ms = 0;  // zero: no time limit
    TaskId task{};
    std::string subject{};  // of an event, a lock's key, a limit, or a question's or vote's id
    std::vector<std::string> types{};
    std::uint64_t since_ms = 0;  // the earliest event; of an offer, when it began to wait
    Bytes taken{};               // identities of the events that do not count, 8 bytes each
    Bytes outcome{};             // encoded: the Outcome under a check, or a reservation's request
    bool has_failed = false;     // of a dependency that has ended without a result
    Owned owned{};
    std::string id{};  // of the request for a lock, the reservation or the vote

    friend bool operator==(const Wait&, const Wait&) = default;

    // The news that may end it.
    [[nodiscard]] std::vector<std::uint64_t> topics() const;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Wait& wait);
};

[[nodiscard]] std::uint64_t topic_of_task(const TaskId& task);
[[nodiscard]] std::uint64_t topic_of_question(std::string_view id);
// An event has two topics: one with its subject, and one with an empty subject.
[[nodiscard]] std::uint64_t topic_of_event(std::string_view type, std::string_view subject);

// Appends as many as a view of a task shows, without their long fields.
void add_shown(std::vector<Wait>& shown, std::span<const Wait> waits);

// Hashes that stand for the code of workers (Profile::build), or for one agent name of it.
using Builds = std::vector<std::uint64_t>;
inline constexpr std::size_t stopping_builds_max = 64;

// Otherwise two models that keep postponing a task would answer it for ever.
inline constexpr std::uint32_t discarding_starts_max = 4;

// builds.hpp has the rules.
struct Ownership {
    WorkerCode owner{};            // it has last recorded for the task; no build: none has
    bool is_requeued = false;      // since then
    std::uint64_t stopped_at = 0;  // the newest acceptance that the stopping builds have known

    bool is_repeatable = false;           // all records since the last fresh start are
    bool has_results = false;             // any of them is the result of a repeatable step
    std::uint32_t fresh_starts = 0;       // since the offer
    std::uint32_t discarding_starts = 0;  // those of this life that have discarded such a result

    // Whether any other build may start the task afresh.
    [[nodiscard]] bool may_start_afresh() const {
        return is_repeatable && (!has_results || discarding_starts < discarding_starts_max);
    }

    // The task has both an effect and the answers of a model, which belong to the owner's agent.
    [[nodiscard]] bool is_mixed() const { return has_results && !is_repeatable; }

    // NOLINTNEXTLINE(readability-implicit-bool-conversion): clang 14 reports the generated code
    friend auto operator<=>(const Ownership&, const Ownership&) = default;

    STARLING_FIELDS_LATER((owner, is_requeued, stopped_at), is_repeatable, has_results,
                          fresh_starts, discarding_starts)
};

// The part of a head that decides which workers may take the task.
struct Binding {
    Ownership ownership{};
    Builds stopped_by{};

    [[nodiscard]] bool has_owner() const { return !ownership.owner.build.empty(); }

    [[nodiscard]] bool is_open_to_all() const { return !has_owner() && stopped_by.empty(); }

    friend auto operator<=>(const Binding&, const Binding&) = default;

    STARLING_FIELDS(ownership, stopped_by)
};

// Where a log ends, as a view of a task tells it.
struct LogTip {
    std::uint32_t round = 0;
    std::uint32_t version = 0;
    std::uint32_t segments = 0;
    std::uint64_t hash = 0;
    std::uint32_t steps = 0;
    bool has_only_choices = false;
    Binding binding{};  // only of a task that has an owner

    // Whether the task has recorded a step or opened a wait.
    [[nodiscard]] bool has_calls() const { return segments > 0 && !has_only_choices; }

    friend auto operator<=>(const LogTip&, const LogTip&) = default;

    STARLING_FIELDS_LATER((round, version, segments, hash, steps), has_only_choices, binding)
};

struct LogHead {
    Epoch epoch;
    std::uint32_t version = 0;
    std::uint32_t segments = 0;
    std::uint64_t hash = 0;      // of the last segment
    std::uint64_t previous = 0;  // of the one before it
    std::uint32_t steps = 0;     // entries that are neither openings nor choices
    std::uint64_t bytes = 0;     // LogEntry::whole_bytes() of all entries
    Bytes saved{};
    std::vector<Wait> waits{};
    Bytes position{};  // the state that the last writer had seen
    std::uint64_t written_ms = 0;
    Epoch progress{};               // attempts before this epoch do not count against the task
    std::uint32_t suspensions = 0;  // by the handler
    std::uint32_t wakeups = 0;
    std::uint32_t rejections = 0;  // by the check, in this life
    bool has_started = true;       // false: `waits` are the task's preconditions
    bool has_questions = false;
    bool has_only_choices = false;  // it has segments, but no step or wait
    bool has_output = false;        // so voters copy the log even after the task has ended
    // Runs of these builds have stopped the task since it last got ahead, so it waits for
    // a worker of another one, or for an acceptance.
    Builds stopped_by{};
    Ownership ownership{};
    Spending spending{};

    // Custodians keep the greatest head, and a coordinator continues from it.
    [[nodiscard]] bool outranks(const LogHead* other) const;

    // Whether any run has written a version, even one with only a report of usage or a charge.
    [[nodiscard]] bool is_written_by_run() const { return version != wakeups; }

    [[nodiscard]] LogTip tip() const {
        return {epoch.round,
                version,
                segments,
                hash,
                steps,
                has_only_choices,
                ownership.owner.build.empty() ? Binding() : binding()};
    }

    [[nodiscard]] Binding binding() const { return {ownership, stopped_by}; }

    // Makes a segment of these entries the last one, and returns it.
    [[nodiscard]] Bytes append(const LogEntries& entries);

    void encode(Writer& out) const;
    static bool decode(Reader& in, LogHead& head);
};

// Null: the task has no head.
using HeadPtr = std::shared_ptr<const LogHead>;

// The head that remains of a log without its segments. Null if the task has spent nothing.
[[nodiscard]] HeadPtr remains_of(const HeadPtr& head);

void put_head(Writer& out, const HeadPtr& head);
[[nodiscard]] HeadPtr take_head(Reader& in);

// Whether they hold the same steps, saved value and waits, whatever their epochs.
[[nodiscard]] bool is_same_version(const HeadPtr& a, const HeadPtr& b);

inline constexpr std::size_t segment_bytes_max = 96 * 1024;

// Counts the entries that go into one segment.
class SegmentRoom {
public:
    // Returns false, and counts nothing, if the entry does not fit. The first one always fits.
    [[nodiscard]] bool takes(const LogEntry& entry);

private:
    std::size_t entries_ = 0;
    std::size_t bytes_ = 0;
};

struct Segment {
    std::uint64_t previous = 0;
    LogEntries entries{};

    STARLING_FIELDS(previous, entries)
};

[[nodiscard]] std::uint64_t hash_of_segment(ByteView segment);
[[nodiscard]] LogEntries entries_in(std::span<const Bytes> segments);

// In Table::task_steps. Segments are numbered from 1.
[[nodiscard]] std::array<std::uint8_t, TaskId::size + 8> segment_key(const TaskId& task,
                                                                     std::uint32_t number);

// The waits of a task that has not started: its `at` and its `after`.
[[nodiscard]] std::vector<Wait> preconditions_of(const TaskSpec& spec);

// The `outcome` of the wait with which each life of a task with an order key begins.
struct OrderedLife {
    TaskId task{};
    std::uint32_t life = 0;

    STARLING_FIELDS(task, life)
};

[[nodiscard]] Wait wait_for_order(const std::string& key, const OrderedLife& waiter,
                                  std::uint64_t now_ms);

// A voter's decision about a suspended task. It applies only if `seen` is still the head.
struct Wakeup {
    HeadPtr seen;
    LogEntries entries{};       // they fit into one segment
    std::vector<Wait> waits{};  // not empty: the task stays suspended on these
    Bytes position{};
    bool is_rejection = false;
    std::optional<Outcome> ending{};  // the task ends instead of running
};

// The key of a subtask names the life of the parent to which it belongs.
inline constexpr std::string_view subtask_prefix = "starling/subtask/";

struct Parent {
    TaskId task;
    std::uint32_t life = 0;
};

[[nodiscard]] std::string subtask_key(const Parent& parent, std::string_view suffix);
[[nodiscard]] std::optional<Parent> parent_in(std::string_view key);

// Whether the voters search for a deadlock while this task waits for its turn. Any other task
// waits only for earlier offers, and a handler that awaits it does its own search.
[[nodiscard]] inline bool may_close_cycle(std::string_view key, const Epoch& epoch) {
    return parent_in(key) || epoch.life() > 0;
}

}  // namespace starling::auction
