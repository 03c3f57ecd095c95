// Runs the command of a step once, and collects its standard output.
//
// The command stays in the program's process group, so the worker stops it with the rest of the
// program. With a time limit it gets a group of its own, which ends with this process.
//
// Not thread safe.
#pragma once

#include "cli/task_steps/step_input.hpp"
#include <starling/error.hpp>

#include <chrono>
#include <functional>
#include <string>
#include <vector>

namespace starling::cli {

struct StepProcess {
    std::vector<std::string> words;
    std::vector<std::string> variables{};  // NAME=VALUE, over those of this process
    std::chrono::milliseconds limit{};     // zero: none
    std::function<bool()> is_stopped{};    // true sends SIGTERM, and ends the wait for the command
    // Then true shortens the grace period, and kills the whole program at its end.
    std::function<bool()> has_lost_lock{};
};

struct StepEnd {
    int code = 0;  // 128 and the signal that the command died of, or 124 if it is late
    std::string output{};
    bool is_late = false;
};

// Errors: program_missing, value_too_long, and those of the system.
[[nodiscard]] Result<StepEnd> run_step_process(const StepProcess& process, StepInput& input);

}  // namespace starling::cli
