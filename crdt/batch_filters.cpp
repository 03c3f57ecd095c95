#include "crdt/batch_filters.hpp"

#include "base/assert.hpp"
#include "base/bloom_filter.hpp"
#include "base/hash.hpp"
#include "base/ids.hpp"
#include "base/limits.hpp"
#include "crdt/history.hpp"

#include <algorithm>
#include <iterator>

namespace starling::crdt {

static_assert(BatchFilters::run_bytes <= limits::fetch_bytes);  // I2

std::vector<BatchRange> BatchFilters::gaps() const {
    std::vector<BatchRange> gaps;
    Dot next;
    for (const auto& [origin, runs] : runs_) {
        gaps.push_back({next, {origin, 0}});
        next = {origin, runs.back().last + 1};
    }
    gaps.push_back({next, *dot_of(Bytes(key_of(next).size(), 0xff))});
    return gaps;
}

void BatchFilters::add(const Dot& first, ByteView record, std::uint64_t volume) {
    std::vector<Run>& runs = runs_[first.origin];
    auto after = std::ranges::upper_bound(runs, first.counter, {}, &Run::first);
    const Run* before = after == runs.begin() ? nullptr : &*std::prev(after);
    STARLING_ASSERT(before == nullptr || before->last < first.counter);
    const std::size_t bytes = dot_key_bytes + record.size();
    if (before == nullptr || before->next != first.counter || before->bytes + bytes > run_bytes) {
        after = std::next(runs.insert(after, Run{first.counter}));  // I2
    }
    Run& run = *std::prev(after);
    run.last = first.counter;
    run.volume = volume;
    run.bytes += bytes;
    const auto batch = stored_batch(record);
    if (!batch) return;
    run.next = batch->last() + 1;
    batch->each_operation([&](const Section&, const Operation& operation, const Dot&) {
        if (!has_history(operation)) return;
        run.filter.resize(filter_bytes);
        add_to_filter(run.filter, short_hash(view_of(operation.key), 0));
        run.oldest = std::min(run.oldest, batch->rank());
        run.newest = std::max(run.newest, batch->rank());
    });
}

void BatchFilters::drop_before(std::uint64_t volume) {
    for (auto& [origin, runs] : runs_) {
        std::erase_if(runs, [&](const Run& run) { return run.volume < volume; });
    }
    std::erase_if(runs_, [](const auto& each) { return each.second.empty(); });
}

std::vector<BatchFilters::Candidate> BatchFilters::runs_with(std::string_view key,
                                                             HybridTime until) const {
    const std::uint64_t hash = short_hash(view_of(key), 0);
    std::vector<Candidate> found;
    for (const auto& [origin, runs] : runs_) {
        for (const Run& run : runs) {
            if (run.filter.empty() || run.oldest > until) continue;
            if (!filter_may_have(run.filter, hash)) continue;
            found.push_back({{{origin, run.first}, {origin, run.last}}, run.newest});
        }
    }
    std::ranges::stable_sort(found, {}, &Candidate::newest);
    return found;
}

}  // namespace starling::crdt
