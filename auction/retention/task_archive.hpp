// The done and cancelled tasks that a custodian has only on its disk, and which task joins them
// next. Listings leave them out, and any message about one first reads it back
// (custodian/dormant_tasks.hpp).
//
//   note_end() ──> recent ──take_idle()──> put() ──> archived ──take()──> lend() ──take_idle()
//
// Invariants:
//   I1  A row is enough to erase its task, its result and its steps without a read.
//   I2  A task that was read back stays in memory for a moment, so that its messages find it.
//
// Not thread safe.
#pragma once

#include "auction/messages/seat_messages.hpp"
#include "auction/retention/retention.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace starling::auction {

struct Custody;

class TaskArchive {
public:
    // About 190 bytes with its place in Retention.
    struct Row {
        std::optional<Retention::Ticket> retained;  // nothing: its time is over
        std::uint64_t finished_ms = 0;
        std::uint64_t offer = 0;  // see Tombstone
        std::uint64_t result_hash = 0;
        std::uint32_t result_bytes = 0;  // 0: it has none in Table::contents
        std::uint32_t log_bytes = 0;
        std::uint32_t segments = 0;
        std::uint32_t life = 0;
        bool has_key = false;
        bool is_changed = false;  // its stored state names a result or steps that were evicted
    };

    using Rows = std::map<TaskId, Row>;

    void note_end(const TaskId& task, std::uint64_t ms) { recent_.emplace(ms, task); }

    void forget_end(const TaskId& task, std::uint64_t ms) { recent_.erase({ms, task}); }

    // I2
    void lend(const TaskId& task, BootTime now);

    // A task whose moment is over, or the oldest recent one if more than a tenth of `kept` are.
    [[nodiscard]] std::optional<TaskId> take_idle(BootTime now, std::size_t kept);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    void put(const Custody& entry);

    // REQUIRES: contains(task).
    [[nodiscard]] Row take(const TaskId& task) { return rows_.extract(task).mapped(); }

    [[nodiscard]] bool contains(const TaskId& task) const { return rows_.contains(task); }

    // Null: the task is not archived.
    [[nodiscard]] const Row* find(const TaskId& task) const;
    [[nodiscard]] Row* find(const TaskId& task);

    // Whether this life of the task, or a later one, is archived.
    [[nodiscard]] bool has_life(const TaskId& task, std::uint32_t life) const {
        const Row* row = find(task);
        return row != nullptr && row->life >= life;
    }

    [[nodiscard]] const Rows& rows() const { return rows_; }

private:
    Rows rows_;
    std::set<std::pair<std::uint64_t, TaskId>> recent_;  // by the wall time of their ends
    std::deque<std::pair<BootTime, TaskId>> lent_;       // until when
};

}  // namespace starling::auction
