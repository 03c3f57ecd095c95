// The steps and waits of one run of a local handler, by name, and the limits of its task.
//
// Invariants:
//   I1  A name has one kind and at most one result in a life of the task.
//   I2  The task never takes an event twice.
//
// Errors: step_malformed, step_repeated, steps_full. Not thread safe.
#pragma once

#include "auction/news.hpp"
#include "node/calls/steps.hpp"
#include "node/kit/turn.hpp"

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
    bool is_open = false;  // in this run
    std::optional<CallId> follower{};
    bool is_probing = false;
    bool probes_again = false;
    std::optional<Error> fault{};  // its end cannot be recorded
    std::set<CallId> awaits{};
};

class RunSteps {
public:
    RunSteps(const auction::Award& given, const auction::RunState& state);

    [[nodiscard]] NamedStep* find(const std::string& name);

    // Adds the name if it is new.
    [[nodiscard]] Result<NamedStep*> claim(const std::string& name, TaskStepKind kind);

    // Counts an entry or a saved value that is about to be written, if it is within the limit.
    [[nodiscard]] std::optional<Error> admit(const auction::LogEntry& entry);
    [[nodiscard]] std::optional<Error> admit_saved(const Bytes& saved);

    [[nodiscard]] bool has_taken(std::uint64_t event) const { return taken_.contains(event); }

    // The wait of an open step, with the events that it must skip.
    [[nodiscard]] auction::Wait wait_of(const NamedStep& step) const;

    [[nodiscard]] bool is_confirmed(const NamedStep& step) const {
        return step.result && step.change <= confirmed;
    }

    auction::Award award;
    auction::Epoch epoch;  // when the run was first followed
    std::map<std::string, NamedStep> steps;
    std::uint64_t confirmed = 0;
    // These run when their change is confirmed, or when the run is over.
    std::multimap<std::uint64_t, std::function<void(bool counts, const Turn& turn)>> waiting;

private:
    void note_event(const auction::LogEntry& entry);

    std::size_t bytes_ = 0;  // of the payload and the entries
    std::size_t saved_bytes_ = 0;
    std::map<std::uint64_t, std::pair<std::string, std::string>> taken_;  // type and subject
};

[[nodiscard]] std::optional<Error> fault_in_wait(const TaskWait& wait);
[[nodiscard]] Error step_malformed(std::string message);
[[nodiscard]] Error wait_unknown(const std::string& name);

}  // namespace starling::node
