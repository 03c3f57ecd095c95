// The locks and reservations of one program, which its commands and its worker keep in their RunLog
// (docs/internals/design/locks.md). A block lasts from `task lock` or `task reserve` until `task
// unlock` or `task settle`.
//
// Invariants:
//   I1  No new call begins in a block whose lock or reservation the task has returned. The block
//       first waits again, as NAME/again-N.
//   I2  No new call builds on a call of its block that ran before another task held the lock.
//
// Not thread safe.
#pragma once

#include "cli/task_steps/run_log.hpp"
#include <starling/value.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace starling::cli {

struct HeldTaskLock {
    std::string name;     // that the program has given to its block
    std::string opening;  // the name of the wait that holds it
    std::string key;
};

class BlockLog {
public:
    explicit BlockLog(RunLog& log) : log_(log) {}

    // The worker calls this before the program starts.
    void start(const Value& task);

    // Each does nothing unless the step is that of a lock or a reservation.
    void note_acquired(const Value& step);
    void enter(const Value& step);

    // The program repeats this call of an earlier run, which is not the wait of a block.
    void note_replayed(const std::string& call);

    // I1. The fields of the wait that has to end before this new call may begin, or null.
    [[nodiscard]] Value wait_before(const std::string& call);
    // I2. The fields of the report with which the task fails instead of making a new call, or null.
    [[nodiscard]] Value interruption();

    // The name of the last wait of this block that has acquired something.
    [[nodiscard]] Value last_details(const std::string& name) {
        return details_of(name, last_number(name));
    }

    [[nodiscard]] std::string last_opening(const std::string& name);
    void leave(const std::string& name);

    // In the order of their acquisition, and also those whose block this run has skipped.
    [[nodiscard]] std::vector<HeldTaskLock> held_locks();

private:
    [[nodiscard]] std::vector<std::string> open_blocks();
    [[nodiscard]] std::size_t last_number(const std::string& name);
    [[nodiscard]] Value details_of(const std::string& name, std::size_t number);
    [[nodiscard]] std::int64_t began(const std::string& call);  // -1: not in an earlier run

    RunLog& log_;
};

}  // namespace starling::cli
