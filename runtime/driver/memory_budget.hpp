// The memory of a node's process, as the threads share it that receive large requests.
//
// A thread claims a request's cost before it reads or copies the request, and holds the claim until
// the node has it. From then on, the measured memory includes the request.
//
// Thread safe.
#pragma once

#include "base/memory_room.hpp"
#include <starling/error.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>

namespace starling::io {

class MemoryBudget : public std::enable_shared_from_this<MemoryBudget> {
public:
    // The driver calls it after each turn. `for_responses` is what the node has promised to them.
    void follow(std::uint64_t limit, std::uint64_t for_responses) {
        limit_.store(limit, std::memory_order_relaxed);
        for_responses_.store(for_responses, std::memory_order_relaxed);
    }

    // 0: there is none.
    [[nodiscard]] std::uint64_t limit() const { return limit_.load(std::memory_order_relaxed); }

    [[nodiscard]] std::uint64_t claimed() const { return claimed_.load(std::memory_order_relaxed); }

    // The claim ends with the last copy of the pointer. Null: ask again soon. `stood` is as in
    // headroom_for(). Errors: memory_low, value_too_long.
    [[nodiscard]] Result<std::shared_ptr<void>> claim(std::uint64_t cost, Duration stood);

    // Returns the allocator's free pages to the system, unless that would take more than a tenth
    // of the time. Returns whether it did.
    bool reclaim();

private:
    std::atomic<std::uint64_t> limit_{0};
    std::atomic<std::uint64_t> for_responses_{0};
    std::atomic<std::uint64_t> claimed_{0};
    std::atomic<BootTime> reclaims_at_{};
    std::mutex claiming_;
};

}  // namespace starling::io
