// Forced recovery of the tasks with a key: the new sole voter merges what other disks stored.
//
// Invariants:
//   I1  A task that any of these disks has as finished stays finished.
//   I2  The next award of an unfinished task skips rounds_skipped rounds, which lost voters may
//       have granted.
//
// Values and pure functions: thread safe.
#pragma once

#include "auction/custodian/custodian.hpp"
#include "auction/messages/seat_messages.hpp"
#include "base/bytes.hpp"
#include "base/ids.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

namespace starling::auction {

inline constexpr std::uint32_t rounds_skipped = 4096;

struct SalvagedTask {
    TaskCopy copy;
    std::optional<Contents> contents;           // stored apart, and not in the copy yet
    std::map<std::uint64_t, Bytes> segments{};  // of Table::task_steps, by their hashes

    // From its two records in Table::tasks. Nothing: they are malformed, or the task has no key.
    [[nodiscard]] static std::optional<SalvagedTask> of(ByteView record, ByteView state);

    // Puts its record of Table::contents into the copy.
    void fill(ByteView stored);

    // The segments of its head, the first one first. Nothing: some are missing.
    [[nodiscard]] std::optional<std::vector<Bytes>> whole_log() const;

    // Whether the task had got further here than in the other replica.
    [[nodiscard]] bool is_ahead_of(const TaskCopy& other) const;
    [[nodiscard]] bool is_ahead_of(const Custody& other) const;
};

struct SalvagedTasks {
    std::map<TaskId, SalvagedTask> tasks;
    std::set<Tombstone> tombstones;
};

}  // namespace starling::auction
