// The requests of a command that records a step or waits, inside a program of `starling run`.
//
//   request ──the node is away──> repeated
//           ──the award does not count──> repeated under the next award, or the program is stopped
//
// Invariants:
//   I1  A name is used once in a run. The name of a step that failed may be used again.
//   I2  A call never returns because its run was suspended or lost. It ends with the program's
//       process group, so a script that ignores exit codes cannot continue past it.
//
// It handles SIGTERM for the process. Not thread safe.
#pragma once

#include "cli/task_steps/run_log.hpp"
#include "cli/terminal.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace starling::cli {

class StepClient {
public:
    // Errors: those of RunLog::open.
    [[nodiscard]] static Result<StepClient> open(Terminal& terminal);

    [[nodiscard]] Result<std::string> node_path();  // of the worker's node, for an HttpClient

    // Returns the step if an earlier run has recorded it. Error: step_repeated.
    [[nodiscard]] Result<std::optional<Value>> begin_step(const std::string& name);

    // Returns the step, which has another value if another worker recorded it first.
    [[nodiscard]] Result<Value> record(const std::string& name, Value value);

    [[nodiscard]] Result<void> save(const Value& value);

    // Takes the fields of POST /v1/tasks/ID/wait, and returns the step when the wait has ended.
    [[nodiscard]] Result<Value> wait(const Value::Map& fields);

private:
    using Clock = std::chrono::steady_clock;
    using Interrupts = std::function<bool()>;  // true ends the request with an empty report

    StepClient(RunLog log, Terminal& terminal) : log_(std::move(log)), terminal_(&terminal) {}

    [[nodiscard]] Result<void> claim(std::string_view kind, const std::string& name);
    [[nodiscard]] Result<std::optional<Value>> look_up(const std::string& name);
    [[nodiscard]] Result<Value> await(const std::string& name);

    [[nodiscard]] Result<Value> post(std::string_view action, Value::Map body,
                                     const Interrupts& interrupts = {});
    [[nodiscard]] Result<Value> send(const Value& award, const std::string& request,
                                     const Interrupts& interrupts);
    void await_next_award(const Value& award);
    void rest(std::chrono::milliseconds duration) const;
    void end_if_stopped() const;

    RunLog log_;
    Terminal* terminal_;
};

}  // namespace starling::cli
