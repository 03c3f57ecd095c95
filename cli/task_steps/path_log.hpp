// The recorded calls that one program has yet to reach, and the names under which its calls are
// recorded (docs/internals/design/deploys.md). Its commands and its worker keep them in the RunLog.
//
//   a new call ──records are unreached──> held ──> the node admits it, or the worker stops the task
//
// Not thread safe.
#pragma once

#include "cli/task_steps/run_log.hpp"
#include "cli/task_steps/run_requests.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <string>

namespace starling::cli {

class PathLog {
public:
    explicit PathLog(RunLog& log) : log_(log) {}

    // The worker calls this before the program starts.
    void start(const Value& task);

    [[nodiscard]] std::string recorded_name(const std::string& name);
    [[nodiscard]] Value::List unreached();  // the first 1,000 names

    // The stop of a program that has ended with a result, or null.
    [[nodiscard]] Value stop_at_return();

private:
    RunLog& log_;
};

// The value of a call's choice `began`. A later run must ask for the same.
[[nodiscard]] Value mark_of_call(const Value::Map& fields);

// Returns the name under which the call goes on. It does not return if the task stops, because a
// script could ignore an exit code.
[[nodiscard]] Result<std::string> admit_call(RunLog& log, const Value::Map& fields,
                                             RunRequests requests);

}  // namespace starling::cli
