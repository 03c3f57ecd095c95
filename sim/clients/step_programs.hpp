// The handlers of the tasks of sim/clients/step_load.hpp, as data that the seed draws.
//
// A program is a list of stages. The operations of a stage run concurrently.
//
// Values and pure functions: thread safe to read.
#pragma once

#include "base/moment.hpp"
#include "base/rng.hpp"
#include <starling/task_step.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::sim {

struct StepOperation {
    std::string name{};  // empty: a save
    TaskStepKind kind{};
    std::optional<Duration> duration{};  // of a sleep or a question, or the timeout of an event
    std::size_t subtask = 0;             // its program
    bool is_awaited = true;              // false: the task may end before its subtask
};

struct StepProgram {
    std::vector<std::vector<StepOperation>> stages{};
    std::uint32_t events = 0;   // to publish for its waits, which all have one subject
    bool reads_clocks = false;  // it sleeps, or has a timeout
    bool is_endless = false;    // it waits for an event that nobody publishes
};

// Appends the program of a task, and then those of its subtasks.
void draw_step_programs(std::vector<StepProgram>& programs, Rng& rng);

}  // namespace starling::sim
