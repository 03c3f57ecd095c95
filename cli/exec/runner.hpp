// The loop that every form of `starling run` shares: one stream of work, and the signals.
//
//   serving ──SIGTERM──> draining ──grace period over──> halting ──programs have ended──> exit
//      └─────────────────────┴──SIGINT, SIGHUP or a second SIGTERM: programs are killed──> exit
//
// The loop notifies the node before every such exit, so that unfinished work costs no attempt.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/exec/programs.hpp"
#include "cli/signals.hpp"
#include "cli/terminal.hpp"
#include "server/common/descriptor.hpp"
#include "server/http/client.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

// Runs a program for each piece of work. serve_with() calls all of these from one thread.
class Runner {
public:
    Runner(const HttpClient& client, std::vector<std::string> words, std::size_t output_max,
           Terminal& terminal);
    Runner(const Runner&) = delete;
    Runner& operator=(const Runner&) = delete;
    virtual ~Runner() = default;

    // An item of the stream.
    virtual void take(std::string_view event, const Value& document) = 0;

    // The node is gone, and has forgotten what is in flight.
    virtual void on_node_lost() = 0;

    // A program has sent run_log_signal (cli/task_steps/run_log.hpp).
    virtual void on_run_log() {}

    // Starts no further program, and tells the node through `client` that this is a clean stop.
    virtual void drain(const HttpClient& client) = 0;

    // After either, a program that ends unsuccessfully is not reported.
    virtual void halt() = 0;  // SIGTERM, then SIGKILL
    void kill();

    [[nodiscard]] virtual std::size_t running() const = 0;  // including those being reported
    void note(std::string_view text);

    [[nodiscard]] int ended_fd() const { return bell_.get(); }  // readable when running() fell

protected:
    void ring() const;

    const HttpClient& client_;
    Programs programs_;
    Terminal& terminal_;
    std::atomic<bool> ending_{false};  // set by halt(), under the lock
    std::atomic<bool> is_killed_{false};
    mutable std::mutex lock_;  // guards the terminal and the work of the derived class
    std::condition_variable changed_;

private:
    Descriptor bell_;
};

// The value of an option that is a duration; zero if it is not given. Error: bad_option, also for
// a given zero unless `may_be_zero`.
[[nodiscard]] Result<std::chrono::milliseconds> duration_option(const Invocation& call,
                                                                std::string_view name,
                                                                bool may_be_zero = false);

struct WorkStream {
    std::string target;
    std::string_view noun;  // what it delivers: tasks, events or messages
    std::chrono::milliseconds grace{};
    Value body{};  // with it, the request is a POST
};

// Returns after a signal, or with an error that reconnecting does not cure.
[[nodiscard]] Result<Exit> serve_with(Runner& runner, const HttpClient& client,
                                      const Invocation& call, const WorkStream& work,
                                      const Signals& signals);

}  // namespace starling::cli
