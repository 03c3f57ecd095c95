#include "crdt/waiting.hpp"

#include "base/assert.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::crdt {

ParkVerdict Waiting::park(Parcel parcel) {
    Queue& queue = queues_[parcel.batch.origin];
    if (queue.contains(parcel.batch.first)) return ParkVerdict::parked_already;
    const std::size_t size = parcel.whole_size();
    const std::uint64_t first = parcel.batch.first;
    // Live batches of a busy mesh fill all room, far ahead of those that a node needs to catch up.
    const auto has_later = [&]() -> Queue* {
        if (!queue.empty() && queue.rbegin()->first > first) return &queue;
        const auto length = [](const auto& each) { return each.second.size(); };
        Queue& longest = std::ranges::max_element(queues_, {}, length)->second;
        return longest.size() > queue.size() + 1 ? &longest : nullptr;
    };
    while (count_ >= limits::batches_waiting || bytes_ + size > limits::batches_waiting_bytes ||
           queue.size() >= limits::batches_waiting_per_origin) {
        Queue* const giver = STARLING_MUTANT(232, has_later(), nullptr);  // I1
        if (giver == nullptr) {
            if (queue.empty()) queues_.erase(parcel.batch.origin);
            return ParkVerdict::no_room;
        }
        const auto last = giver->extract(std::prev(giver->end()));
        --count_;
        bytes_ -= last.mapped().whole_size();
    }
    queue.emplace(first, std::move(parcel));
    ++count_;
    bytes_ += size;
    return ParkVerdict::parked;
}

const Parcel* Waiting::front(const Origin& origin) const {
    const auto queue = queues_.find(origin);
    return queue == queues_.end() ? nullptr : &queue->second.begin()->second;
}

Parcel Waiting::pop(const Origin& origin) {
    const auto queue = queues_.find(origin);
    STARLING_ASSERT(queue != queues_.end());
    auto node = queue->second.extract(queue->second.begin());
    if (queue->second.empty()) queues_.erase(queue);
    --count_;
    bytes_ -= node.mapped().whole_size();
    return std::move(node.mapped());
}

void Waiting::drop(const Origin& origin) {
    while (front(origin) != nullptr) pop(origin);
}

void Waiting::block(const Origin& origin, const Origin& obstacle) {
    if (origin != obstacle) blocked_[obstacle].insert(origin);
}

std::set<Origin> Waiting::origins() const {
    std::set<Origin> origins;
    for (const auto& [origin, queue] : queues_) origins.insert(origin);
    for (const auto& [obstacle, blocked] : blocked_) origins.insert(obstacle);
    return origins;
}

std::vector<Origin> Waiting::candidates(const Origin& advanced) {
    std::vector<Origin> origins{advanced};
    const auto blocked = blocked_.find(advanced);
    if (blocked == blocked_.end()) return origins;
    origins.insert(origins.end(), blocked->second.begin(), blocked->second.end());
    blocked_.erase(blocked);
    return origins;
}

void Waiting::check(Invariants& found) const {
    std::size_t count = 0;
    std::size_t bytes = 0;
    for (const auto& [origin, queue] : queues_) {
        found.require(!queue.empty(), "Store: no queue of waiting batches is empty");
        for (const auto& [first, parcel] : queue) {
            found.require(parcel.batch.origin == origin && parcel.batch.first == first,
                          "Store: a waiting batch is filed under its first dot");
            bytes += parcel.whole_size();
        }
        count += queue.size();
    }
    found.require(count_ == count && bytes_ == bytes,
                  "Store: it counts the waiting batches and their bytes");
}

}  // namespace starling::crdt
