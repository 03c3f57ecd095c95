// Which builds may continue a task, and what has been declared for the run of one.
//
//   the owner ──the same agent name and revision, a requeue, or an acceptance──> another build
//   the owner ──only repeatable records, or an acceptance with `afresh`──> a fresh start
//
// Invariants:
//   I1  An acceptance names the builds that it passes tasks from, so it never covers a later one.
//   I2  The acceptance of a build ends the earlier ones that passed its tasks on.
//   I3  A build that has stopped a task gets it again only after a later acceptance. The stop of
//       an agent name other than the owner's concerns only that name.
//   I4  If all records are repeatable, no other agent name continues them.
//   I5  An acceptance with `afresh` discards one set of records, so effects repeat only once.
//
// Values and pure functions: thread safe to read.
#pragma once

#include "auction/steps/step_log.hpp"
#include "base/fields.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::auction {

// The build of a worker that cannot hash its code is this text and its agent name.
inline constexpr std::string_view unhashed_build = "agent:";

// Whether the worker needs no acceptance for the tasks of the owner.
[[nodiscard]] bool is_same_code(const WorkerCode& owner, const WorkerCode& worker);

// Identifies the records of a task from its offer or a fresh start until the next one.
struct RecordSet {
    std::uint64_t offered_ms = 0;
    std::uint32_t fresh_starts = 0;

    friend bool operator==(const RecordSet&, const RecordSet&) = default;

    STARLING_FIELDS(offered_ms, fresh_starts)
};

struct AcceptanceEntry {
    std::uint64_t number = 0;
    std::uint64_t first_number = 0;  // a repetition gets a new number, and declares nothing new
    std::uint64_t at_ms = 0;
    TaskId task{};                    // zero: all tasks of the skill
    std::vector<std::string> from{};  // an empty build stands for the tasks without an owner
    WorkerCode to{};
    Differences differences{};
    // The task's next run discards these records. An empty part of `to` then matches any worker.
    std::optional<RecordSet> afresh{};

    STARLING_FIELDS_LATER((number, first_number, at_ms, task, from, to, differences), afresh)
};

// The strict record of a skill.
struct Acceptances {
    std::string skill{};
    std::uint64_t number = 0;                // of the newest entry
    std::vector<AcceptanceEntry> entries{};  // the oldest first

    [[nodiscard]] bool allows(const TaskId& task, const Ownership& ownership,
                              const WorkerCode& worker) const;
    // I3
    [[nodiscard]] bool lifts_stop(const TaskId& task, const Ownership& ownership,
                                  const WorkerCode& worker) const;
    // I5. Null unless the task's newest entry orders a fresh start.
    [[nodiscard]] const AcceptanceEntry* fresh_start_of(const TaskId& task,
                                                        const RecordSet& records) const;
    // The entries whose differences apply to a run of the worker, the oldest first. A worker
    // without a build stands for one that is about to be accepted.
    [[nodiscard]] std::vector<const AcceptanceEntry*> declared_for(const Record& task,
                                                                   const Binding& binding,
                                                                   const WorkerCode& worker) const;

    STARLING_FIELDS(skill, number, entries)
};

// LoggedChoices::declared. Each adds to those before it. Lists have names unless they say patterns.
struct Declared {
    std::uint64_t accepted = 0;  // the acceptances up to this number are in the log
    std::vector<CallAlias> aliases{};
    std::vector<std::string> dropped{};
    std::vector<std::string> reused{};
    std::vector<std::string> excused{};  // from before choices, so that no run owes them
    std::string build{};                 // only its runs may use the patterns
    std::vector<std::string> add_patterns{};
    std::vector<std::string> reuse_patterns{};

    STARLING_FIELDS(accepted, aliases, dropped, reused, excused, build, add_patterns,
                    reuse_patterns)
};

// The terms under which a local run has its task. node/services/tasks/declarations.hpp makes them.
struct Takeover {
    WorkerCode worker{};         // without a build, the run is never held and gives no owner
    WorkerCode owner{};          // at the start of the run
    std::uint64_t accepted = 0;  // Acceptances::number at that time
    bool is_requeued = false;

    Differences patterns{};  // without renames
    std::map<std::string, std::string> aliases{};
    std::map<std::string, bool> is_reused{};     // by recorded name; false: it is dropped
    std::map<std::string, std::string> kinds{};  // of the calls that the task knows
    LogEntries unwritten{};                      // these precede the next change that binds

    bool is_repeatable = false;                      // all records so far are
    bool has_repeatable_skill = false;               // the default for its steps
    std::map<std::string, bool> repeatable_steps{};  // as their workers have marked them

    [[nodiscard]] bool is_exact() const { return !worker.build.empty(); }

    // Takes the member `repeatable` of the mark with which a step has begun.
    void note_mark(const std::string& step, const Value& mark);
    [[nodiscard]] bool may_repeat(const std::string& step) const;

    // True if the call is declared as reused, and false if as dropped.
    [[nodiscard]] std::optional<bool> reuses_writes(const std::string& name) const;
};

// The same for one set of differences, and all names of a call. A name precedes a pattern.
[[nodiscard]] std::optional<bool> is_reused_by(const Differences& differences,
                                               std::span<const std::string> names);

// I3. What LogHead::stopped_by has for one agent name of a Profile::build.
[[nodiscard]] std::uint64_t stop_of_agent(std::uint64_t build, std::string_view agent);

// For TaskFilter::except_owners.
[[nodiscard]] std::uint64_t hash_of_owner(std::string_view skill, const WorkerCode& owner);

}  // namespace starling::auction
