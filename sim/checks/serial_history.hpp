// Checks a history of transactions for strict serializability.
//
// Every value names the transaction that wrote it, and a transaction reads each key that it writes.
// The order of a key's values is therefore known, and the history is strictly serializable if these
// edges form no cycle:
//
//   the writer of a value ──> its readers ──> the transaction that replaced it
//   a transaction that had ended ──> one that began later
//
// Pure functions, thread safe.
#pragma once

#include "base/moment.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace starling::sim {

struct SerialOperation {
    enum class End : std::uint8_t { unknown, committed, refused };

    std::map<std::size_t, std::size_t> reads{};  // by key, the index of the writer
    std::set<std::size_t> writes{};
    Duration began{};
    Duration ended = Duration::max();
    End end{};
};

// Operation 0 has written every key. One with an unknown end counts if its value was read.
[[nodiscard]] std::vector<bool> committed_in(std::span<const SerialOperation> history);

// Describes the first anomaly.
[[nodiscard]] std::optional<std::string> anomaly_in(std::span<const SerialOperation> history);

}  // namespace starling::sim
