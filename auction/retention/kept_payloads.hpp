// The long payloads that done tasks keep in their stored records, so that people can see them.
//
// Invariants:
//   I1  They use the room that results leave free, and the oldest one is dropped first.
//   I2  Only the latest few MiB are in memory too. A query reads any other one back.
//   I3  A short payload is not listed here, and stays as long as its task.
//
// Not thread safe.
#pragma once

#include "base/ids.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace starling::auction {

// The encoding of a string takes 4 bytes more than the string.
inline constexpr std::size_t short_payload_bytes = 512 + 4;
inline constexpr std::size_t done_payload_bytes = 16 * 1024 + 4;

class KeptPayloads {
public:
    // The payload is in memory now. It may be listed already.
    void add(const TaskId& task, std::uint64_t finished_ms, std::size_t bytes);
    void remove(const TaskId& task);

    [[nodiscard]] bool contains(const TaskId& task) const { return rows_.contains(task); }

    [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

    // REQUIRES: bytes() > 0.
    [[nodiscard]] TaskId oldest() const { return by_age_.begin()->second; }

    // I2. A task whose payload has to leave memory.
    [[nodiscard]] std::optional<TaskId> take_surplus();

private:
    struct Row {
        std::uint64_t finished_ms = 0;
        std::size_t bytes = 0;
    };

    std::map<TaskId, Row> rows_;
    std::set<std::pair<std::uint64_t, TaskId>> by_age_;
    std::uint64_t bytes_ = 0;
    std::deque<std::pair<TaskId, std::size_t>> in_memory_;
    std::size_t memory_bytes_ = 0;
};

}  // namespace starling::auction
