// Whether a large request or response fits into a node's memory. The HTTP server, the relay of C++
// clients and the node itself all use this rule.
//
// Errors: memory_low, and value_too_long if it never can. Pure functions, thread safe.
#pragma once

#include "base/moment.hpp"
#include <starling/error.hpp>

#include <cstdint>

namespace starling {

struct MemoryUse {
    std::uint64_t limit = 0;  // 0: there is none
    std::uint64_t used = 0;   // measured, and promised to transfers under way
};

// The most memory that a transfer takes on its way between a socket and the disk.
[[nodiscard]] std::uint64_t transfer_cost(std::uint64_t bytes, std::uint64_t items = 0);

// The bytes that may wait for slow readers of streams.
[[nodiscard]] std::uint64_t stream_backlog_max(std::uint64_t memory_limit);

enum class Headroom : std::uint8_t { enough, later, none };

// `stood` is the time for which this transfer has waited while no other one began.
[[nodiscard]] Headroom headroom_for(MemoryUse memory, std::uint64_t cost, Duration stood);

// For a transfer that cannot wait.
[[nodiscard]] bool fits_alone(MemoryUse memory, std::uint64_t cost);

[[nodiscard]] Error no_memory_for_request(MemoryUse memory, std::uint64_t cost);
[[nodiscard]] Error no_memory_for_response(MemoryUse memory, std::uint64_t cost);

}  // namespace starling
