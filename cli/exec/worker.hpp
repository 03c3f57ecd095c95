// A program as the worker of a node, over restarts of the node.
//
//   task ──a free slot──> running ──> reporting ──the node answers──> done
//            the same task again ─┴──────┘ its report counts for the later award
//
// Invariants:
//   I1  At most `slots` programs run at a time, and one more for each slot that the node lends:
//       that of a task which waits for another.  After a restart the node may assign tasks while
//       earlier ones still run: those wait here.
//   I2  A result is reported until the node answers.  It lies in a file meanwhile, and a task that
//       is assigned again is answered from there.
//   I3  Nothing is reported for a program that end() or the destructor killed, but its result.
//
// begin(), end() and the others are called by one thread; programs run in threads of their own.
#pragma once

#include "cli/exec/programs.hpp"
#include "cli/exec/results.hpp"
#include "cli/terminal.hpp"
#include "server/common/descriptor.hpp"
#include "server/http/client.hpp"
#include <starling/value.hpp>

#include <atomic>
#include <condition_variable>
#include <list>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace starling::cli {

// The end of an attempt, as the node and people are told.
struct Report {
    std::string action;  // finish or fail
    Value::Map body;
    std::string said;
    bool halted = false;  // whoever asked for that knows that it does not count
};

class Worker {
public:
    struct Work {
        std::vector<std::string> words;  // the program and its arguments
        std::size_t slots = 1;
        std::size_t output_max = 0;
        std::string node;  // id of the one that it serves
        Report (*report_of)(ProgramEnd end) = nullptr;
    };

    Worker(const HttpClient& client, const Work& work, Results results, Terminal& terminal);
    Worker(const Worker&) = delete;
    Worker& operator=(const Worker&) = delete;
    ~Worker();  // kills what runs

    void begin(const Value& task);

    // Nothing that the program says of this task counts any more.
    void end(const Value& stop);

    // The node is gone, and with it what it knew of the awards.
    void on_node_lost();

    // Results are reported for a few seconds more; then their files are enough.
    void leave();

    [[nodiscard]] bool has(const std::string& task) const;  // it runs, or is being reported
    [[nodiscard]] std::size_t running() const;

    [[nodiscard]] std::size_t slots() const { return work_.slots; }

    [[nodiscard]] int ended_fd() const { return bell_.get(); }  // readable when a task has ended

    void hear_ended() const;

private:
    struct Run {
        Value task;
        std::string id;
        std::string epoch{};  // of the latest award
        bool lost = false;    // the node restarted since that
        bool stopped = false;
        bool done = false;
        const char* why = "";
        std::thread thread{};
        Halt halt{};
    };

    void perform(Run& run);
    [[nodiscard]] Report report_on(Run& run);
    [[nodiscard]] const char* take_slot(const Run& run);
    [[nodiscard]] Result<Value> deliver(Run& run, Report& report);
    [[nodiscard]] Result<Value> post(const std::string& id, const Report& report) const;
    [[nodiscard]] bool was_accepted(const Run& run, const std::string& epoch);
    void keep(const Run& run, const Report& report);
    void tell(const Run& run, const Report& report, const Result<Value>& answer);

    const HttpClient& client_;
    const Work work_;
    Programs programs_;
    const Results results_;
    Terminal& terminal_;
    Descriptor bell_;

    mutable std::mutex lock_;  // of everything below, and of the terminal
    std::condition_variable changed_;
    std::list<Run> runs_;
    std::size_t taken_ = 0;  // slots
    bool leaving_ = false;
    bool ending_ = false;
};

}  // namespace starling::cli
