// What `starling run` shares with the step commands of one program. The environment is not enough:
// the award changes when the node restarts, and commands that run in parallel must see each other.
//
//   worker ──award──> log <──step, wait, ended── commands ──idle, lost, and a signal──> worker
//
// The log and the task's values are anonymous files of the worker, which the commands open through
// /proc. Whatever holds only while a process lives is a lock on one byte of the log.
//
// Invariants:
//   I1  The worker never waits for a command: entries are appended, and locks are only tested.
//   I2  A command never opens the log of another run, although descriptors are reused.
//
// Not thread safe.
#pragma once

#include "server/common/descriptor.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <sys/types.h>

#include <csignal>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::cli {

inline constexpr const char* run_log_variable = "STARLING_TASK_RUN";

// Asks the worker to read its logs. Any other process ignores this signal.
inline constexpr int run_log_signal = SIGURG;

class RunLog {
public:
    enum class Mark : std::uint8_t {
        program,  // the worker has not yet seen the program end
        step,     // the command of a step runs
        pin,      // the program holds something that a suspension would lose
    };

    enum class Part : std::uint8_t { saved, inputs, feedback };

    // For the worker. If the files cannot be made, open() fails in the program.
    [[nodiscard]] static RunLog create(const Value& task);

    // For a command. Errors: invalid outside a task's program, needs_key, task_ended.
    [[nodiscard]] static Result<RunLog> open();

    // The task is not suspended while the result exists. Empty outside a task's program.
    [[nodiscard]] static std::optional<RunLog> pin();

    [[nodiscard]] const std::string& address() const { return address_; }  // for the variable

    [[nodiscard]] pid_t worker() const { return worker_; }

    void append(std::string_view kind, const Value& value) const;
    void tell_worker(std::string_view kind, const Value& value) const;

    [[nodiscard]] std::size_t size();
    [[nodiscard]] bool has(std::string_view kind, const Value& value);
    [[nodiscard]] Value last(std::string_view kind);  // null if there is no such entry
    [[nodiscard]] Value::List all(std::string_view kind, std::size_t skipped = 0);

    // A kind of entry that only concerns this name.
    [[nodiscard]] static std::string kind_for(std::string_view kind, const std::string& name);

    // A mark or a claim lasts as long as this object. Only other processes see it.
    void hold(Mark mark) const;
    void release(Mark mark) const;
    [[nodiscard]] bool is_held(Mark mark) const;
    [[nodiscard]] bool claim(const std::string& name) const;  // false: another command has it
    void release(const std::string& name) const;

    // Whether the program has asked to be suspended, and still may be.
    [[nodiscard]] bool is_idle();

    // The open waits of an idle program; else none.
    [[nodiscard]] Value::List waits_to_suspend();

    // Whether a program that began with one assignment may go on with a later one. It may not if
    // another worker has made progress in between.
    [[nodiscard]] bool continues(const Value& first, const Value& later);

    [[nodiscard]] Result<Value> read(Part part) const;
    [[nodiscard]] Result<void> replace_saved(const Value& saved) const;

private:
    [[nodiscard]] std::string_view text();

    Descriptor log_;
    Descriptor values_;  // one line of JSON for each Part
    pid_t worker_ = 0;
    std::string address_;
    std::string text_;  // of the log, as far as it was read
};

}  // namespace starling::cli
