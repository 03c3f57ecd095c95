// Sends a request of a command inside a program of `starling run`, until it counts or the program
// is stopped. No call returns because its run was suspended or lost (I2 of step_client.hpp).
//
// It handles SIGTERM for the process. Not thread safe.
#pragma once

#include "cli/task_steps/run_log.hpp"
#include "cli/terminal.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace starling::cli {

inline constexpr std::chrono::milliseconds run_log_interval{100};

class RunRequests {
public:
    using Interrupts = std::function<bool()>;  // true ends the request with an empty report

    // `on_given_up` runs before this command exits because its own program has terminated it.
    RunRequests(RunLog& log, Terminal& terminal, std::function<void()> on_given_up)
        : log_(log), terminal_(terminal), on_given_up_(std::move(on_given_up)) {}

    // From now on, SIGTERM ends the command only in one of the functions below.
    static void defer_sigterm();
    [[nodiscard]] static bool is_signalled();

    // `repeated` is as for ChoiceLog::add_to.
    [[nodiscard]] Result<Value> post(std::string_view action, Value::Map body,
                                     const Interrupts& interrupts = {},
                                     std::optional<std::size_t> repeated = {});
    // Makes one try of a whole HTTP request.
    [[nodiscard]] Result<Value> send(const Value& award, const std::string& request,
                                     const Interrupts& interrupts);
    void rest(std::chrono::milliseconds duration);
    void end_if_signalled();

private:
    using Clock = std::chrono::steady_clock;

    void await_next_award(const Value& award);
    void end_if_stopped();

    RunLog& log_;
    Terminal& terminal_;
    std::function<void()> on_given_up_;
};

}  // namespace starling::cli
