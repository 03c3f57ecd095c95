#include "base/memory_room.hpp"

#include <algorithm>
#include <chrono>
#include <string>

namespace starling {
namespace {

constexpr std::uint64_t unmeasured_memory_max = 32 * 1024 * 1024;
constexpr std::uint64_t idle_memory_max = 16 * 1024 * 1024;
constexpr Duration small_transfer_alone_after = std::chrono::milliseconds{20};
constexpr Duration transfer_alone_after = std::chrono::milliseconds{500};
constexpr Duration transfer_refused_after = std::chrono::seconds{5};

bool is_small_transfer(MemoryUse memory, std::uint64_t cost) {
    return cost <= memory.limit / 32;
}

std::string mib(std::uint64_t bytes) {
    return std::to_string(bytes >> 20U) + " MiB";
}

Error no_memory_for(const std::string& transfer, MemoryUse memory, std::uint64_t cost,
                    Changed changed) {
    return {ErrorCode::overloaded, "memory_low",
            "the " + transfer + " needs " + mib(cost) + " of memory, but the node uses " +
                mib(memory.used) + " of its " + mib(memory.limit),
            "retry later, use smaller values, or give the node more memory", changed};
}

}  // namespace

// The bytes are copied four times, and each item becomes a Value in a list that grows by doubling.
std::uint64_t transfer_cost(std::uint64_t bytes, std::uint64_t items) {
    return 5 * bytes + 200 * items;
}

// The buffers may take three times as much.
std::uint64_t stream_backlog_max(std::uint64_t memory_limit) {
    return memory_limit == 0 ? 1ULL << 30U : memory_limit / 16;
}

// The measurement leaves out the program's code and the kernel's buffers, which the limit of a
// container includes. A small transfer may use their share, so that a full node can still be read.
bool fits_alone(MemoryUse memory, std::uint64_t cost) {
    const std::uint64_t unmeasured =
        is_small_transfer(memory, cost) ? 0 : std::min(unmeasured_memory_max, memory.limit / 8);
    return memory.limit == 0 || memory.used + cost + unmeasured <= memory.limit / 100 * 97;
}

// Large transfers together stay below the 90% at which the node refuses small writes. One may pass
// that mark for a moment, or a node that is nearly full could move no large value.
Headroom headroom_for(MemoryUse memory, std::uint64_t cost, Duration stood) {
    const bool is_below_mark = memory.limit == 0 || memory.used + cost <= memory.limit / 100 * 85;
    const bool is_alone = stood >= (is_small_transfer(memory, cost) ? small_transfer_alone_after
                                                                    : transfer_alone_after);
    if ((is_below_mark || is_alone) && fits_alone(memory, cost)) return Headroom::enough;
    const bool is_hopeless = cost > memory.limit || stood >= transfer_refused_after;
    return is_hopeless ? Headroom::none : Headroom::later;
}

// Workers repeat a report after memory_low. If even a node without data would have no room, the
// error must be one that they do not repeat, or the run would keep its slot for ever.
Error no_memory_for_request(MemoryUse memory, std::uint64_t cost) {
    const MemoryUse idle{memory.limit, std::min(idle_memory_max, memory.limit / 8)};
    if (fits_alone(idle, cost)) return no_memory_for("request", memory, cost, Changed::no);
    return {ErrorCode::invalid, "value_too_long",
            "the request needs " + mib(cost) + " of memory, which a node with a limit of " +
                mib(memory.limit) + " can never spare",
            "use a smaller value, or give the node more memory (storage.memory)", Changed::no};
}

// The request may have had an effect, such as a task whose result is too large.
Error no_memory_for_response(MemoryUse memory, std::uint64_t cost) {
    return no_memory_for("response", memory, cost, Changed::unknown);
}

}  // namespace starling
