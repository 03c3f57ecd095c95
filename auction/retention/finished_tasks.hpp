// A compact table of the finished tasks that a custodian stores.
//
// Counting 100,000 tasks, or finding the newest, reads these rows in sequence. Reading the tasks
// themselves would take several cache misses for each.
//
// Invariants:
//   I1  Each accepted task has one row, and no other task has one.
//   I2  put() and remove() take constant time. A row keeps its position, and free rows are reused.
//
// Not thread safe.
#pragma once

#include "auction/task/view.hpp"

#include <cstdint>
#include <span>
#include <vector>

namespace starling::auction {

struct Custody;

// The parts of a task by which a listing orders and counts it.
struct TaskBrief {
    TaskId id{};
    std::uint64_t offered_ms = 0;
    std::uint32_t life = 0;
    std::uint32_t group = 0;  // listing/tally.hpp
    TaskState state = TaskState::open;
    bool dropped = false;
    bool is_known = true;  // whether this node knows its state
};

[[nodiscard]] TaskBrief brief_of(const Custody& entry);

// Names the nodes that should count a task with these custodians.
[[nodiscard]] std::uint32_t tally_group_of(std::span<const NodeId> custodians, bool has_key);

class FinishedTasks {
public:
    struct Row {
        TaskBrief brief{};
        const Custody* entry = nullptr;  // null: the row is free
    };

    // Adds or updates its row. REQUIRES: the entry keeps its address until remove().
    void put(Custody& entry);
    // Does nothing if it has no row.
    void remove(Custody& entry);

    [[nodiscard]] std::span<const Row> rows() const { return rows_; }

private:
    std::vector<Row> rows_;
    std::vector<std::uint32_t> free_;
};

}  // namespace starling::auction
