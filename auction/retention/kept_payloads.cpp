#include "auction/retention/kept_payloads.hpp"

namespace starling::auction {
namespace {

constexpr std::size_t payloads_in_memory_bytes = 8 * 1024 * 1024;

}  // namespace

void KeptPayloads::add(const TaskId& task, std::uint64_t finished_ms, std::size_t bytes) {
    in_memory_.emplace_back(task, bytes);
    memory_bytes_ += bytes;
    if (!rows_.try_emplace(task, Row{finished_ms, bytes}).second) return;
    by_age_.emplace(finished_ms, task);
    bytes_ += bytes;
}

void KeptPayloads::remove(const TaskId& task) {
    const auto row = rows_.extract(task);
    if (!row) return;
    by_age_.erase({row.mapped().finished_ms, task});
    bytes_ -= row.mapped().bytes;
}

std::optional<TaskId> KeptPayloads::take_surplus() {
    while (memory_bytes_ > payloads_in_memory_bytes) {
        const auto [task, bytes] = in_memory_.front();
        in_memory_.pop_front();
        memory_bytes_ -= bytes;
        if (contains(task)) return task;
    }
    return std::nullopt;
}

}  // namespace starling::auction
