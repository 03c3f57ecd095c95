// Runs a program for the events or messages that a node delivers, and reports the outcomes.
//
//   submit ──> queue ──> one of `slots` threads ──> program ──> report to the node
//
// Invariants:
//   I1  At most `slots` programs run at a time. The node can deliver more than that, because it
//       forgets what is in flight when it restarts or the group is reset. Those deliveries wait.
//   I2  Two programs never run for one subject at the same time, for the same reason.
//   I3  Every delivery is reported, a stopped one when its program has ended. The node decides
//       about attempts and backoff. After halt() or kill(), the end of the stream releases them.
//
// Thread safe.
#pragma once

#include "cli/exec/programs.hpp"
#include "cli/exec/runner.hpp"
#include "cli/terminal.hpp"
#include "server/http/client.hpp"
#include <starling/value.hpp>

#include <chrono>
#include <cstddef>
#include <deque>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace starling::cli {

class KeptProgram;

class EventRunner final : public Runner {
public:
    struct Setup {
        std::vector<std::string> words;  // the program and its arguments
        std::string path;                // of the group or the inbox
        bool is_mail = false;
        bool keep = false;  // one long-running program per slot
        std::size_t slots = 1;
        std::chrono::milliseconds limit{};  // per delivery; zero: none
        bool has_output = false;
        bool is_ordered = true;
        bool retries_exit_codes = false;  // otherwise they dead-letter the event
    };

    EventRunner(const HttpClient& client, Setup setup, Terminal& terminal);
    ~EventRunner() override;  // kills running programs

    void take(std::string_view event, const Value& document) override;
    void on_node_lost() override;
    void drain(const HttpClient& client) override;
    void halt() override;
    [[nodiscard]] std::size_t running() const override;

private:
    struct Delivery {
        std::string id;     // for the report
        Value event;        // or the message
        std::string key;    // deliveries with the same key never overlap
        std::string cause;  // the variable TRACEPARENT for the program
    };

    struct Slot {
        std::optional<Delivery> delivery{};
        bool is_running = false;        // its program; afterwards the delivery is being reported
        const char* stopped = nullptr;  // why
        Halt halt{};
        std::thread thread{};
    };

    void submit(Delivery delivery);
    void stop(const std::string& id, const char* why);
    void give_back(const Delivery& delivery, Value::Map report) const;
    [[nodiscard]] bool is_blocked(const Delivery& delivery) const;  // the lock is held
    void serve(Slot& slot);
    [[nodiscard]] ProgramEnd run(const Slot& slot, KeptProgram& kept);
    void handle(Slot& slot, KeptProgram& kept);
    [[nodiscard]] Result<Value> post(const std::string& id, Value::Map report) const;
    [[nodiscard]] Result<Value> deliver(const std::string& id, const Value::Map& report) const;

    const Setup setup_;

    // Guarded by lock_.
    std::deque<Delivery> waiting_;
    std::list<Slot> slots_;
    std::string consumer_;  // the node's id of the stream
    bool is_draining_ = false;
};

}  // namespace starling::cli
