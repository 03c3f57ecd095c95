// Derives the results and the valid choices of each call from the step log of a task.
//
// The log only records what happened. Each reader derives the strikes from it by these rules:
//
//   a step fails or is given up   the calls nested in it lose their failures; under the second
//                                 rules, one stays if it was built on and has not escaped
//   an attempt fails              a failure stays if it was built on and has not escaped; under the
//                                 first rules, none stays if no failure has escaped
//   the task is requeued          a failure stays if it was built on
//   it is requeued from a call    that call, those around it and all later ones are forgotten
//   it starts afresh              all calls are forgotten
//
// The first two rules spare a step that has its own attempts. A failure is built on if a call began
// after it that is no sleep and did not fail. Under the second rules, a rejected result also builds
// on the blocks that its run has completed. Stored logs depend on these rules.
//
// Invariants:
//   I1  Only a restart removes the result of a step, and it changes the step's key.
//   I2  A call that began again without an outcome keeps its first `began`.
//   I3  The mark of a call is that of the `began` before its result or its opening.
//
// Pure. A history points into the entries from which it was made. Not thread safe.
#pragma once

#include "auction/steps/step_log.hpp"
#include "node/services/tasks/owned_blocks.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace starling::node {

// TaskReplay::rules.
inline constexpr std::uint32_t first_rules = 1;
inline constexpr std::uint32_t second_rules = 2;

struct CallMark {
    Value value{};
    std::string build{};
};

// A place is a number that rises with each entry and choice.
struct CallRecord {
    TaskStepKind kind{};
    std::size_t first = 0;  // the place at which it first began
    std::string inside{};
    std::set<std::string> nested{};
    const auction::LogEntry* opening = nullptr;
    const auction::LogEntry* result = nullptr;  // see CallHistory::result_of()
    std::vector<std::size_t> choices{};         // the places of those that still count
    std::uint32_t failures = 0;
    std::optional<std::uint32_t> retried_in{};  // the last life in which an attempt struck it
    bool was_given_up = false;                  // since its opening
    bool needs_release = false;                 // its question or subtask may still be open
    CallMark mark{};                            // I3
    CallMark next_mark{};  // of a wait that has begun again, until it is opened anew

    // Of its last try if that failed, even if the choice is struck.
    const auction::LogEntry* failed_in = nullptr;
    std::string error{};
    Duration failed_after{};
};

class CallHistory {
public:
    // The history as a run in this life of the task finds it.
    CallHistory(std::span<const auction::LogEntry> entries, std::uint32_t life);

    // These add what the present run is about to write.
    void add(TaskChoice choice);
    void strike(const std::string& name);

    // A task that has made no call yet takes the second rules. Returns whether this one did.
    bool take_second_rules();

    // Uses up the number of a refused choice, which its client sends again with later requests.
    void skip(const TaskChoice& choice) { next_choice_ = choice.number + 1; }

    // Returns whether a call began, failed or was given up since the save before this one.
    bool note_save();

    // Whether the choice makes its wait forget the result and the opening, and start anew.
    [[nodiscard]] bool discards(const TaskChoice& choice) const;

    [[nodiscard]] const CallRecord* find(const std::string& name) const;
    // The failure of a wait counts in its own life, and while the choice `failed` does.
    [[nodiscard]] const auction::LogEntry* result_of(const CallRecord& call) const;
    [[nodiscard]] bool is_given_up(const std::string& name) const;
    // Whether the call loses its choices when its failure escapes.
    [[nodiscard]] bool is_retried_by_attempt(const std::string& name) const;
    // The calls that lose their choices if the attempt fails with these.
    [[nodiscard]] std::vector<std::string> retried_after(
        const std::vector<std::string>& escaped) const;
    // See BeginReport::struck.
    [[nodiscard]] std::vector<TaskChoice> struck_by(std::span<const TaskChoice> sent) const;
    [[nodiscard]] bool has_releases() const;
    // Whether the function of each step since this place has raised, in all tries that still count.
    [[nodiscard]] bool has_only_failed_steps_after(std::size_t place) const;

    [[nodiscard]] StepKey key_of(const TaskId& task, const auction::KeyScope& scope,
                                 const std::string& name) const;
    [[nodiscard]] TaskReplay replay(const TaskId& task, const auction::KeyScope& scope) const;

    [[nodiscard]] const std::map<std::string, CallRecord>& calls() const { return calls_; }

    [[nodiscard]] const OwnedBlocks& blocks() const { return blocks_; }

    // The results that waits have discarded. Their events stay taken.
    [[nodiscard]] const std::vector<const auction::LogEntry*>& discarded() const {
        return discarded_;
    }

    [[nodiscard]] const FailureTrace& last_failure() const { return last_failure_; }

    // The last stop, encoded.
    [[nodiscard]] const Bytes& divergence() const { return divergence_; }

    [[nodiscard]] const std::vector<Bytes>& declared() const { return declared_; }

    // For each struck outcome, its place and the last place before the strike.
    [[nodiscard]] const auto& struck_spans() const { return struck_spans_; }

    // The calls whose last try has failed, with the places of those failures.
    [[nodiscard]] const std::map<std::string, std::size_t>& failures() const { return failed_; }

    [[nodiscard]] std::uint32_t rules() const { return rules_; }

    [[nodiscard]] std::uint32_t next_choice() const { return next_choice_; }

    [[nodiscard]] std::size_t choice_count() const { return choices_.size(); }

private:
    void read(const auction::LogEntry& entry);
    void read(auction::LoggedChoices logged, const auction::LogEntry& entry);
    CallRecord& call_named(const std::string& name);
    void take_mark(CallRecord& call, const TaskChoice& began);
    void add_setback(CallRecord& call, TaskChoice& choice);
    void strike_gave_up(const std::string& name);
    void strike_nested(const TaskChoice& cause);
    void reject_result();
    void fail_attempt(const std::vector<std::string>& escaped);
    void begin_life(std::uint32_t life);
    void restart_from(const std::string& name);
    void update_failed(const std::string& name);

    [[nodiscard]] bool ends_with(const CallRecord& call, ChoiceKind how) const;
    [[nodiscard]] std::size_t last_outcome(const CallRecord& call) const;
    [[nodiscard]] std::size_t built_until() const;
    [[nodiscard]] std::size_t spared_until(const std::vector<std::string>& escaped) const;
    [[nodiscard]] bool is_inside_ended_step(const CallRecord& call) const;
    [[nodiscard]] std::vector<RecordedCall> path() const;

    std::map<std::string, CallRecord> calls_;
    std::map<std::size_t, TaskChoice> choices_;       // by place
    std::map<std::string, std::size_t> failed_;       // the last tries that failed, with places
    std::map<std::string, std::uint32_t> restarted_;  // the life in which a call was forgotten
    std::set<std::string> unfit_;
    std::vector<const auction::LogEntry*> discarded_;
    OwnedBlocks blocks_;
    FailureTrace last_failure_;
    std::multimap<std::uint32_t, TaskChoice> struck_;  // by the number of the step's choice
    std::string build_;
    Bytes divergence_;
    std::vector<Bytes> declared_;
    std::vector<std::pair<std::size_t, std::size_t>> struck_spans_;
    std::size_t place_ = 0;
    std::size_t last_began_ = 0;
    std::size_t last_setback_ = 0;
    std::size_t last_save_ = 0;
    std::size_t last_rejection_ = 0;
    std::size_t completed_until_ = 0;  // a write or a rejected result has built on all before
    std::uint32_t life_ = 0;
    std::uint32_t rules_ = first_rules;
    std::uint32_t saved_at_ = 0;
    std::uint32_t next_choice_ = 0;
    bool predates_choices_ = false;
};

// Whether the entry is a handler's step or wait, and counts in this life of its task.
[[nodiscard]] bool is_handler_entry(const auction::LogEntry& entry);
[[nodiscard]] bool counts_in_life(const auction::LogEntry& entry, std::uint32_t life);

// Whether a wait of this kind leaves something open in the mesh when it is given up.
[[nodiscard]] bool has_release(TaskStepKind kind);

}  // namespace starling::node
