// Keeps the tasks that a custodian has only on its disk: suspended ones, and those of long queues.
// Their rows serve listings, and any other use of such a task first reads it back. Archived tasks
// (retention/task_archive.hpp) have no row here, but are read in the same way.
//
//   put ──> dormant ──await──> its records are read ──take──> the custodian has it again
//
// Invariants:
//   I1  Nothing writes the records of a dormant task, except to erase them.
//   I2  A task is read once for all messages that wait for it, which keep their order.
//
// Not thread safe.
#pragma once

#include "auction/results/late_answers.hpp"
#include "auction/task/task_rows.hpp"
#include "base/effects.hpp"

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace starling::auction {

// In Table::tasks. The key of a task's record is its id, and sorts just before this one.
[[nodiscard]] std::array<std::uint8_t, TaskId::size + 1> state_key(const TaskId& task);

class DormantTasks : public TaskRows {
public:
    struct Read {
        TaskId task;
        std::optional<BootTime> deadline;
        std::vector<Waiting> waiting;
    };

    // Starts to read the task. Returns false, and drops the message, if too many wait.
    bool await(const TaskId& task, std::optional<Waiting> asked, Effects& out);

    [[nodiscard]] bool is_read(const TaskId& task) const { return waiting_.contains(task); }

    [[nodiscard]] std::size_t read_count() const { return waiting_.size(); }

    // Ends a read. Nothing: the tag is not of this class.
    [[nodiscard]] std::optional<Read> take(std::uint64_t tag, Effects& out);

private:
    void begin_reads(Effects& out);

    std::map<TaskId, std::vector<Waiting>> waiting_;
    std::size_t waiting_count_ = 0;
    std::deque<TaskId> in_turn_;
    std::map<std::uint64_t, TaskId> reading_;  // by tag
    std::uint64_t last_tag_ = 0;
};

}  // namespace starling::auction
