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
//   I3  After halt() or kill(), only results are reported. The node hands the other tasks back.
//   I4  Two programs never run for one task at the same time.
//   I5  A program that only waits is stopped before its task is suspended, so it has ended when the
//       node frees its slot.
//   I6  A program goes on under a later award only if no other worker made progress in between.
//   I7  The worker stops a program at the task's run limit, but lets the node end the attempt. A
//       report that overtook the node's timer would record the timeout as an ordinary failure.
//   I8  A run that the worker itself ends is handed over if the node can do that. Reporting a
//       failure would make the next run repeat the steps whose failures the program went past.
//   I9  The leases of a task's locks last until its program has ended. A program that loses one is
//       stopped.
//
// One thread calls the public methods; programs run in threads of their own.
#pragma once

#include "cli/exec/bid_program.hpp"
#include "cli/exec/lock_leases.hpp"
#include "cli/exec/program_build.hpp"
#include "cli/exec/programs.hpp"
#include "cli/exec/results.hpp"
#include "cli/exec/runner.hpp"
#include "cli/task_steps/run_log.hpp"
#include "cli/terminal.hpp"
#include "server/http/client.hpp"
#include <starling/value.hpp>

#include <chrono>
#include <list>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace starling::cli {

// The end of an attempt: the request to the node, and the line that is printed.
struct Report {
    std::string action;  // finish, fail, decline or suspend
    Value::Map body;
    std::string said;
    bool halted = false;    // whoever asked for that knows that it does not count
    bool is_plain = false;  // it replaces a refused one, and has nothing that the node could refuse
};

class Worker final : public Runner {
public:
    struct Work {
        std::vector<std::string> words;  // the program and its arguments
        std::size_t slots = 1;
        std::size_t output_max = 0;
        std::string node;  // id of the one that it serves
        Report (*report_of)(ProgramEnd end) = nullptr;
        std::string session{};                 // of its stream
        std::chrono::milliseconds limit{};     // of one program; zero: none
        std::vector<std::string> bid_words{};  // the program that bids; empty: none
        std::chrono::milliseconds suspend_after{};
        ProgramBuild build{};
    };

    Worker(const HttpClient& client, const Work& work, Results results, Terminal& terminal);
    ~Worker() override;  // kills what runs

    void take(std::string_view event, const Value& document) override;
    void on_node_lost() override;
    void on_run_log() override;

    // A report that fails is repeated for a few seconds more; then its file is enough.
    void drain(const HttpClient& client) override;
    void halt() override;
    [[nodiscard]] std::size_t running() const override;

private:
    struct Run {
        Value task;
        std::string id;
        std::string epoch{};  // of the latest award
        bool lost = false;    // the node restarted since that
        bool stopped = false;
        bool has_slot = false;
        bool is_unwanted = false;  // it came during a drain
        bool done = false;
        const char* why = "";
        std::thread thread{};
        Halt halt{};
        std::optional<Value> later{};  // an assignment that replaces `task` for the next program
        std::optional<RunLog> log{};   // of the latest program, if the task has a key
        std::optional<LockLeases> leases{};  // while that program runs
        std::chrono::milliseconds suspend_after{};
        std::int64_t suspend_by_ms = 0;
        Value::List waits{};           // the program is being stopped to suspend the task on these
        bool hands_over = false;       // it is being stopped between two steps
        std::int64_t next_choice = 0;  // of the latest award
    };

    void begin(const Value& task);
    void end(const Value& stop);
    void perform(Run& run);
    [[nodiscard]] Report report_on(Run& run);
    [[nodiscard]] std::string open_log(Run& run);
    void log_award(const Run& run) const;
    [[nodiscard]] const char* take_slot(Run& run);
    [[nodiscard]] Result<Value> deliver(Run& run, Report& report);
    [[nodiscard]] Result<Value> post(const std::string& id, const Report& report) const;
    [[nodiscard]] bool was_accepted(const Run& run, const Value& report);
    void forget_if_done(const Run& run) const;
    void keep(const Run& run, const Report& report);
    void tell(const Run& run, const Report& report, const Result<Value>& answer);

    const Work work_;
    BidProgram bidder_;
    const Results results_;

    // Guarded by lock_.
    std::list<Run> runs_;
    std::size_t taken_ = 0;  // slots
    bool leaving_ = false;
};

}  // namespace starling::cli
