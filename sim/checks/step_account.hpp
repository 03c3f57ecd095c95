// What the workers of durable tasks were told, and the safety invariants that follow from it.
//
// A step or a save is confirmed when its call counted, or when an assignment had it. Assignments
// arrive in any order, so "later" means under a higher epoch, whichever was seen first.
//
// Invariants:
//   steps_keep_their_values  a confirmed step has no other value, and every later assignment has it
//   saves_never_go_back      a later assignment has a confirmed save, or one that was made from it
//   stale_writes_are_fenced  a write is not confirmed if it began after a majority had granted a
//                            higher epoch
//   events_are_taken_once    no two waits of a task have the same event
//   results_follow_steps     a task has one result. A run of that task made it from confirmed
//                            steps, and its check, if it has one, accepted it
//
// Not thread safe.
#pragma once

#include "auction/task/epoch.hpp"
#include "sim/checks/check.hpp"
#include <starling/task_step.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

// Digests of the values of steps, by name.
using StepDigests = std::map<std::string, std::uint64_t>;

[[nodiscard]] std::uint64_t step_digest(const Value& value);

class StepAccount {
public:
    static constexpr const char* values_invariant = "steps_keep_their_values";

    // The step log of a task. An offer that revives a dead letter begins another one.
    using Log = std::pair<TaskId, std::uint32_t>;

    // Who was told something, and under which epoch.
    struct Witness {
        Log log{};
        auction::Epoch epoch{};
        std::uint32_t host = 0;
        Duration now{};
    };

    explicit StepAccount(Findings& findings) : findings_(findings) {}

    void expect();

    // Saves and results have numbers from 1. Save 0 stands for none.
    [[nodiscard]] std::size_t add_save(std::size_t before);
    [[nodiscard]] std::size_t add_result(const Log& log, StepDigests steps, bool needs_check);
    void on_accepted(std::size_t result);

    void on_assigned(const Witness& by, const std::vector<TaskStep>& steps, std::size_t saved);
    void on_step(const Witness& by, const TaskStep& step);
    void on_saved(const Witness& by, std::size_t saved);

    // A write counted. `granted`: the highest epoch that a majority had granted when it began.
    void on_written(const Witness& by, const auction::Epoch& granted);

    // Somebody was told that this is the task's result.
    void on_result(const TaskId& task, std::size_t result, std::uint32_t host, Duration now);

private:
    struct Confirmed {
        std::uint64_t digest = 0;
        auction::Epoch epoch{};  // the lowest
    };

    struct Start {
        auction::Epoch epoch{};
        std::set<std::string> steps{};
        std::size_t saved = 0;
    };

    struct Told {
        std::map<std::string, Confirmed> steps{};
        std::map<std::size_t, auction::Epoch> saves{};
        std::map<std::uint64_t, std::string> events{};  // the wait that took each
        std::vector<Start> starts{};
    };

    struct Made {
        Log log{};
        StepDigests steps{};
        bool is_accepted = false;
    };

    void check_has(const Witness& by, const Start& start, const std::string& name,
                   const auction::Epoch& confirmed);
    void check_follows(const Witness& by, const Start& start, std::size_t saved,
                       const auction::Epoch& confirmed);
    [[nodiscard]] std::string flaw_of(const TaskId& task, std::size_t result);
    void violated(const char* invariant, const Witness& by, const std::string& what);

    Findings& findings_;
    std::map<Log, Told> logs_;
    std::vector<std::size_t> saved_before_{0};  // by save: the one that its run had before
    std::vector<Made> made_;
    std::map<TaskId, std::size_t> results_;
};

}  // namespace starling::sim
