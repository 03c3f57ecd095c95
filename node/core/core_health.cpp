// How the node follows what its driver measures: the disk, the memory and the pace of the loop.
#include "base/memory_room.hpp"
#include "node/core/core.hpp"
#include "node/core/parts.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::uint64_t replication_pauses_below = limits::disk_low_bytes / 2;
constexpr std::uint64_t replicated_on_full_disk_max = 1024 * 1024;

// So many results of the largest size fit into the free memory.
std::size_t results_fitting(MemoryUse memory) {
    std::size_t count = limits::results_read;
    while (count > 1 && !fits_alone(memory, count * transfer_cost(limits::large_value_bytes)))
        --count;
    return count;
}

}  // namespace

// Writers at other nodes do not know this disk, and a node that fills it cannot start again. It
// takes a little more, so that the policy and revocations still arrive in a quiet mesh.
bool NodeCore::Parts::has_disk_for(Kind kind, std::size_t bytes) {
    if (kind != Kind::batches && kind != Kind::snapshot) return true;
    const bool is_full = health.free_bytes < replication_pauses_below;
    replicated_on_full_disk = is_full ? replicated_on_full_disk + bytes : 0;
    return replicated_on_full_disk <= replicated_on_full_disk_max;
}

void NodeCore::on_health(const DriverHealth& health, Effects& out) {
    parts_->trace_health(health, out);
    parts_->health = health;
    const std::uint64_t setting = parts_->rules.policy().storage().memory;
    const MemoryUse memory = health.memory(setting);
    const bool was_low = std::exchange(parts_->is_memory_low, health.is_memory_low(setting));
    if (parts_->is_memory_low && !was_low)
        out.trace(Event::memory_low, health.memory_used, memory.limit);
    parts_->blobs.answers.set_memory(memory);
    parts_->auctions.read_results_at_once(results_fitting(memory));
    parts_->causes.set_disk_low(health.is_disk_low());
    parts_->blobs.downloads.set_disk_low(health.is_disk_low());
    parts_->settle_refusals();
    parts_->gossip.set_health(health.oldest_batch, health.last_turn);
    if (parts_->store.on_disk(health.handed, health.durable)) parts_->touch();
}

NodeCore::Memory NodeCore::memory() const {
    return {parts_->health.memory_size(parts_->rules.policy().storage().memory),
            parts_->blobs.answers.promised_memory(), parts_->is_memory_low,
            parts_->blobs.answers.awaits_memory()};
}

}  // namespace starling::node
