// Runs a program for the events or messages that a node delivers, and reports the outcomes.
//
//   submit ──> queue ──> one of `slots` threads ──> program ──> report to the node
//
// Invariants:
//   I1  At most `slots` programs run at a time. The node can deliver more than that, because it
//       forgets what is in flight when it restarts or the group is reset. Those deliveries wait.
//   I2  Every delivery that starts is reported, unless the runner is being destroyed. The node does
//       not time deliveries out, so an unreported one would block its subject.
//
// Thread safe.
#pragma once

#include "cli/exec/programs.hpp"
#include "cli/terminal.hpp"
#include "server/http/client.hpp"
#include <starling/value.hpp>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace starling::cli {

class KeptProgram;

class EventRunner {
public:
    struct Setup {
        std::vector<std::string> words;  // the program and its arguments
        std::string report_path;
        bool is_mail = false;
        bool keep = false;  // one long-running program per slot
        std::size_t slots = 1;
        std::chrono::milliseconds limit{};  // per delivery; zero: none
    };

    EventRunner(const HttpClient& client, Setup setup, Terminal& terminal);
    EventRunner(const EventRunner&) = delete;
    EventRunner& operator=(const EventRunner&) = delete;
    ~EventRunner();  // kills running programs

    void submit(Value delivery);

    // Drops waiting deliveries: the node that made them is gone and will make them again.
    void drop_waiting();

    void note(std::string_view text);

private:
    void serve();
    [[nodiscard]] ProgramEnd run(const Value& event, KeptProgram& kept);
    void handle(const Value& delivery, KeptProgram& kept);
    [[nodiscard]] Result<Value> post(const Value& delivery, const Value::Map& report) const;

    const HttpClient& client_;
    const Setup setup_;
    Programs programs_;
    Halt halt_;
    Terminal& terminal_;
    std::atomic<bool> ending_{false};

    std::mutex lock_;  // guards everything below, and the terminal
    std::condition_variable changed_;
    std::deque<Value> waiting_;
    std::vector<std::thread> threads_;
    std::size_t idle_ = 0;  // threads without a delivery
};

}  // namespace starling::cli
