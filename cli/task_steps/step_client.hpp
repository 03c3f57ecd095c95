// The requests of a command that records a step or waits, inside a program of `starling run`.
//
//   request ──the node is away──> repeated
//           ──the award does not count──> repeated under the next award, or the program is stopped
//
// Invariants:
//   I1  A name is used once in a run. The name of a step that failed may be used again, and so
//       may the names of the calls inside it.
//   I2  A call never returns because its run was suspended or lost. It ends with the program's
//       process group, so a script that ignores exit codes cannot continue past it.
//   I3  A command that the program itself terminates has given up its call. In a later run, that
//       call waits to be terminated again.
//   I4  A program that the worker is stopping, such as one in its EXIT trap, begins no call and
//       releases nothing. Error: task_ended.
//
// It handles SIGTERM for the process. Not thread safe.
#pragma once

#include "cli/task_steps/choice_log.hpp"
#include "cli/task_steps/run_log.hpp"
#include "cli/task_steps/run_requests.hpp"
#include "cli/terminal.hpp"
#include <starling/error.hpp>
#include <starling/task_retry.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {

// Of the innermost step whose command runs. The worker clears them for a new program.
inline constexpr const char* step_name_variable = "STARLING_STEP_NAME";
inline constexpr const char* step_key_variable = "STARLING_STEP_KEY";

// The command of the step has to run if both values are null.
struct BegunStep {
    Value step{};     // as it is recorded
    Value failure{};  // the choice `failed` that the program has to repeat
    std::vector<std::string> variables{};
};

class StepClient {
public:
    // Errors: those of RunLog::open.
    [[nodiscard]] static Result<StepClient> open(Terminal& terminal);

    [[nodiscard]] Result<std::string> node_path();  // of the worker's node, for an HttpClient

    // Returns the name under which the call is recorded, as admit_call() does. `fields` are those
    // of a wait, or the name and kind of a step.
    [[nodiscard]] Result<std::string> admit(const Value::Map& fields);

    [[nodiscard]] std::string recorded_name(const std::string& name);

    // Begins one try. Errors: step_repeated, step_malformed, and an error that an earlier run has
    // passed to fail().
    [[nodiscard]] Result<BegunStep> begin_step(const std::string& name, const StepOptions& options);

    // Whether SIGTERM has arrived. The output of a command that is stopped must not be recorded.
    [[nodiscard]] static bool is_signalled() { return RunRequests::is_signalled(); }

    void end_if_signalled() { requests().end_if_signalled(); }

    [[nodiscard]] bool has_lost_lock() { return log_.has("lease_lost", {}); }

    // Notes that the step's command has failed, and returns the choice.
    [[nodiscard]] Value fail_step(const std::string& name, Value error, bool retries);
    [[nodiscard]] std::uint32_t failed_tries(const std::string& name);  // replayed or new

    // Notes that the call itself has failed, and returns the error.
    [[nodiscard]] tl::unexpected<Error> fail(const std::string& name, const Error& error);

    // Returns the step, which has another value if another worker recorded it first.
    [[nodiscard]] Result<Value> record(const std::string& name, Value value, bool has_read_input);

    // Whether the command of a recorded step read a pipe on its standard input to the end.
    [[nodiscard]] bool has_read_input(const std::string& name) {
        return log_.has("read_input", name);
    }

    // Makes the failure of this step the program's last one again, and returns its exit code.
    // Error step_malformed: the step has not failed in this run.
    [[nodiscard]] Result<std::int64_t> raise(const std::string& name);

    [[nodiscard]] Result<void> save(const Value& value);

    // Takes the fields of POST /v1/tasks/ID/wait, and returns the step when the wait has ended.
    [[nodiscard]] Result<Value> wait(Value::Map fields);
    // The same for the wait that opens a block again (block_guard.hpp).
    [[nodiscard]] Result<Value> wait_unguarded(const Value::Map& fields);

    // Stores that the program returns what a wait had acquired.
    [[nodiscard]] Result<void> release(const std::string& name, Value value);

private:
    using Clock = std::chrono::steady_clock;

    StepClient(RunLog log, Terminal& terminal) : log_(std::move(log)), terminal_(&terminal) {}

    [[nodiscard]] ChoiceLog choices() { return ChoiceLog(log_); }

    [[nodiscard]] RunRequests requests() {
        return {log_, *terminal_, [this] { note_gave_up(); }};
    }

    [[nodiscard]] Result<void> guard(const std::string& name, bool begins_block = false);
    [[nodiscard]] Result<void> claim(std::string_view kind, const std::string& name);
    [[nodiscard]] std::optional<Value> earlier_failure(const std::string& name);
    void note_began(const std::string& name, const Value& kind, const Value& mark = {});
    void note_ended(const std::string& name);
    void note_last(const std::string& name, const Value& failure);
    Value note_failed(const std::string& name, Value error, bool retries = false);
    void note_gave_up();
    [[nodiscard]] Result<BegunStep> begin_anew(const std::string& name, const StepOptions& options);
    [[nodiscard]] std::vector<std::string> variables_of(const std::string& name, const Value& key);
    void list_after_rejection(const std::string& name, bool is_skipped);
    void hand_over_if_draining();
    [[nodiscard]] Result<Value> await_end(const Value::Map& fields);
    [[nodiscard]] Result<std::optional<Value>> look_up(const std::string& name);
    [[nodiscard]] Result<Value> await(const std::string& name);

    RunLog log_;
    Terminal* terminal_;
    std::string open_;           // the call whose outcome the program awaits; empty: none
    bool has_begun_ = false;     // that call is not a replay
    Clock::time_point since_;    // when it was made
    std::string context_;        // of the step's try; empty before its command starts
    std::int64_t failures_ = 0;  // of the step, before this try
};

}  // namespace starling::cli
