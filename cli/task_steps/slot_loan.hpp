// Lends the slot of a program that only awaits the voters, so that tasks without a quorum can run.
//
//   waiting ──a second, and no other step runs──> lent ──a response──> has a slot again
//
// Not thread safe.
#pragma once

#include "cli/task_steps/run_log.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <string>

namespace starling::cli {

// The path for an HttpChannel to the node of an entry `award`.
[[nodiscard]] Result<std::string> path_of_award(const Value& award);

class SlotLoan {
public:
    static constexpr std::chrono::milliseconds interval{100};  // between two calls of reclaim()

    explicit SlotLoan(RunLog& log) : log_(log) {}

    // Call it regularly while the command waits.
    void lend_if_due();
    // Repeat it until it returns true.
    [[nodiscard]] bool reclaim();

private:
    [[nodiscard]] Result<Value> tell_node(bool yields);

    RunLog& log_;
    std::chrono::steady_clock::time_point since_ = std::chrono::steady_clock::now();
    bool is_lent_ = false;
};

}  // namespace starling::cli
