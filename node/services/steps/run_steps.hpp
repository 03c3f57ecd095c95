// The steps and waits of one run of a local handler, by name, and the limits of its task.
//
// Invariants:
//   I1  A name has one kind and at most one result at a time.
//   I2  The task never takes an event twice, unless it has given up the wait that took it.
//   I3  Choices reach the log in their order, and before the entries that followed them.
//
// Errors: step_malformed, step_repeated, steps_full. Not thread safe.
#pragma once

#include "auction/news.hpp"
#include "auction/steps/builds.hpp"
#include "auction/steps/log_writer.hpp"
#include "base/invariants.hpp"
#include "node/calls/costs.hpp"
#include "node/calls/steps.hpp"
#include "node/kit/turn.hpp"
#include "node/services/steps/event_topics.hpp"
#include "node/services/steps/run_spending.hpp"
#include "node/services/tasks/call_history.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

// Gets nothing, or why the wait could not be opened. It also runs when the run is over.
using WaitOpened = std::function<void(const std::optional<Error>& fault, const Turn& turn)>;

// Wraps a callback, so that its turn has the context and the rights of the present call.
template <class Then>
[[nodiscard]] auto keeping_context(Then then, const Turn& turn) {
    return [then = std::move(then), rights = turn.rights,
            context = turn.context == nullptr ? CallContext() : *turn.context](auto given,
                                                                               const Turn& later) {
        then(std::move(given),
             Turn{later.links, later.neighbours, later.now, later.out, &context, rights});
    };
}

struct NamedStep {
    TaskStepKind kind{};
    std::optional<auction::LogEntry> result{};
    std::uint64_t change = 0;  // the last one of this run that concerns it

    // Of a wait.
    std::optional<auction::Wait> wait{};  // as it was first opened
    bool is_of_earlier_life = false;
    std::optional<TaskWait> request{};  // while it is being opened
    std::string traceparent{};
    std::vector<WaitOpened> openers{};
    bool is_open = false;     // in this run
    bool is_refused = false;  // after it was open; opening it again gives the error
    std::optional<CallId> follower{};
    bool is_probing = false;
    bool probes_again = false;
    std::optional<Error> fault{};  // its end cannot be recorded
    std::set<CallId> awaits{};
    std::uint32_t openings = 0;  // that this run has recorded

    // REQUIRES: it has a result.
    [[nodiscard]] TaskStep ended() const;
};

class RunSteps {
public:
    RunSteps(const auction::Award& given, const auction::RunState& state);

    [[nodiscard]] NamedStep* find(const std::string& name);

    [[nodiscard]] std::optional<Error> fault_in_name(const std::string& name, TaskStepKind kind);
    // Adds the name if it is new.
    [[nodiscard]] Result<NamedStep*> claim(const std::string& name, TaskStepKind kind);

    // Counts an entry or a saved value that is about to be written, if it is within the limit.
    [[nodiscard]] std::optional<Error> admit(const auction::LogEntry& entry);
    [[nodiscard]] std::optional<Error> admit_saved(const Bytes& saved);

    // Adds a new choice to the history, and keeps it for the next write.
    [[nodiscard]] std::optional<Error> choose(const TaskChoice& choice);
    // Returns the entry for `unwritten` unless that is empty, and counts its bytes.
    [[nodiscard]] std::optional<auction::LogEntry> take_unwritten(std::uint64_t now_ms);
    // Sets `binds` and `is_repeatable` for the next write, which has this change.
    void take_binding(auction::LogChange& change, const auction::Takeover* takeover);
    // Keeps a stop for the next write. Returns false if it is the task's last one.
    bool note_divergence(Bytes stored);
    [[nodiscard]] bool has_unwritten() const;
    [[nodiscard]] bool has_room(std::size_t bytes) const;

    // The unwritten choices must be written now, so that they fit into a segment.
    [[nodiscard]] bool is_batch_full() const;

    // The keys of its steps, and the results of its calls, which may not be confirmed yet.
    [[nodiscard]] BeginReport report_on(const CallsBeginAsk& ask, std::vector<RefusedCall> refused);

    // Forgets the result of a wait for an event, so that another wait can take the event.
    void free_event(NamedStep& step);

    // Whether another wait has taken the event of this entry, or a twin of it.
    [[nodiscard]] bool has_taken(const auction::LogEntry& entry) const {
        return entry.event != 0 && taken_.contains(twins_identity(entry));
    }

    [[nodiscard]] StepKey step_key(const std::string& step) const {
        return history.key_of(award.task, key_scope, step);
    }

    [[nodiscard]] std::string key_of(const std::string& step) const { return step_key(step).key; }

    [[nodiscard]] bool holds_lock() const;

    // The wait of an open step, with the events that it must skip.
    [[nodiscard]] auction::Wait wait_of(const NamedStep& step) const;

    [[nodiscard]] bool is_confirmed(const NamedStep& step) const {
        return step.result && step.change <= confirmed;
    }

    void check(Invariants& found) const;

    auction::Award award;
    auction::Epoch epoch;  // when the run was first followed
    std::uint32_t number;  // among the runs of the task
    std::map<std::string, NamedStep> steps;
    std::set<std::string> maybe_paid;  // the holds that an earlier run may have spent
    std::uint64_t confirmed = 0;
    // These run when their change is confirmed, or when the run is over.
    std::multimap<std::uint64_t, std::function<void(bool counts, const Turn& turn)>> waiting;

    auction::KeyScope key_scope;
    std::shared_ptr<const auction::LogEntries> log;        // as it was assigned
    std::shared_ptr<const auction::LogEntries> whole_log;  // see auction::RunState
    CallHistory history;                                   // that log, and the choices of this run
    RunSpending spent;
    auction::LoggedChoices unwritten;
    std::uint64_t urgent = 0;  // no call begins before this change is confirmed
    std::map<std::string, auction::Wait> releasing;  // nor before these given-up waits are released
    std::vector<std::function<void(RunSteps* run, const Turn& turn)>> after_releases;
    bool makes_progress = true;  // its new steps reset the count of attempts
    bool is_first = false;       // its first choice must record the rules of the task
    bool may_strike = false;     // it has met a failure, or has replayed a call

private:
    void note_event(const auction::LogEntry& entry);
    void note_lock(const auction::LogEntry& entry);
    void note_new_call(const TaskChoice& began);
    [[nodiscard]] bool is_repeatable(const auction::LogEntry& entry,
                                     const auction::Takeover& takeover) const;

    std::size_t bytes_ = 0;  // of the payload and the entries
    std::size_t saved_bytes_ = 0;
    std::size_t unwritten_bytes_ = 0;
    bool has_binding_choice_ = false;  // among the unwritten ones: a new wait, or a fallback
    bool has_lasting_wait_ = false;    // one of those waits is not repeatable
    std::set<std::string> built_on_;   // the failed steps that those choices have followed
    std::map<std::uint64_t, std::pair<std::string, std::string>> taken_;  // type and subject
    std::set<std::string> locks_;  // the waits that have acquired one
};

// A run that has stopped inside the step with this key only records its other running steps.
[[nodiscard]] bool is_allowed_in_doubt(const RunSteps& run, const StepRecordAsk& ask,
                                       const std::string& key);

template <class Ask>
[[nodiscard]] bool is_allowed_in_doubt(const RunSteps& /*run*/, const Ask& ask,
                                       const std::string& /*key*/) {
    if constexpr (std::same_as<Ask, CallsBeginAsk>) return ask.steps.empty() && ask.waits.empty();
    return false;
}

[[nodiscard]] std::optional<Error> fault_in_wait(const TaskWait& wait);
[[nodiscard]] Error step_malformed(std::string message);
[[nodiscard]] Error wait_unknown(const std::string& name);

}  // namespace starling::node
