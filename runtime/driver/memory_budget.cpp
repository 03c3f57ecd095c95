#include "runtime/driver/memory_budget.hpp"

#include "runtime/os/clocks.hpp"
#include "runtime/os/memory.hpp"

namespace starling::io {

Result<std::shared_ptr<void>> MemoryBudget::claim(std::uint64_t cost, Duration stood) {
    const std::scoped_lock lock(claiming_);
    const auto measure = [&] {
        return MemoryUse{limit(), memory_used() + claimed() + for_responses_};
    };
    MemoryUse memory = measure();
    if (headroom_for(memory, cost, {}) != Headroom::enough && reclaim()) memory = measure();
    const Headroom headroom = headroom_for(memory, cost, stood);
    if (headroom == Headroom::none) return tl::unexpected(no_memory_for_request(memory, cost));
    if (headroom == Headroom::later) return std::shared_ptr<void>();
    claimed_ += cost;
    return std::shared_ptr<void>(
        this, [self = shared_from_this(), cost](void* /*budget*/) { self->claimed_ -= cost; });
}

bool MemoryBudget::reclaim() {
    const BootTime began = read_clocks().boot_time;
    if (began < reclaims_at_.load()) return false;
    return_free_memory();
    reclaims_at_ = began + 10 * (read_clocks().boot_time - began);
    return true;
}

}  // namespace starling::io
