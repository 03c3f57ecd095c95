#include "node/services/recovery/backup_values.hpp"

#include "auction/auctions.hpp"
#include "node/blobs/blobs.hpp"
#include "quorum/quorum.hpp"

#include <iterator>
#include <utility>

namespace starling::node {

BackupValues::BackupValues(const Cores& cores)
    : gossip_(cores.gossip),
      quorum_(cores.quorum),
      health_(cores.health),
      long_results_(cores.auctions.long_results()),
      blobs_(cores.blobs) {}

void BackupValues::begin(const std::map<TaskId, Bytes>& piece_lists, bool is_complete,
                         BootTime now) {
    wanted_results_.clear();
    for (const auto& [task, list] : piece_lists) wanted_results_.push_back({task, list});
    began_ = now;
    has_listed_blobs_ = false;
    is_complete_ = is_complete;
}

std::optional<bool> BackupValues::advance(const Turn& turn) {
    // The last salvaged records own their blobs only from the end of their turn.
    if (!began_ || turn.now.boot_time == *began_) return std::nullopt;
    if (!std::exchange(has_listed_blobs_, true)) {
        wanted_blobs_.begin(blobs_.store, turn.now.boot_time,
                            [&](const BlobRef& blob) { return blobs_.store.is_missing(blob); });
    }
    constexpr int most = 16;  // I2
    auto& results = wanted_results_;
    for (auto each = results.begin(); each != results.end() && each - results.begin() < most;) {
        each = awaits(*each, turn) ? std::next(each) : results.erase(each);
    }
    const bool has_blobs =
        wanted_blobs_.advance(most, [&](const BlobRef& blob) { return !awaits(blob, turn); });
    if (!results.empty() || !has_blobs) return std::nullopt;
    stop();
    return is_complete_;
}

std::optional<BootTime> BackupValues::next_deadline(BootTime ticked) const {
    if (!began_) return std::nullopt;
    return ticked + std::chrono::milliseconds{has_listed_blobs_ ? 250 : 1};
}

bool BackupValues::awaits(LongResult& result, const Turn& turn) {
    const auto key = auction::ContentsKey::of(result.task, result.list);
    long_results_.need(key, auction::Need::salvage);
    if (!long_results_.lacks(result.task, result.list)) return false;
    auction::LongResults::Wish wish{result.task, result.list, auction::Need::salvage, {}};
    for (const NodeId& voter : quorum_.registers().voter_nodes()) {
        if (voter != gossip_.id() && gossip_.may_answer(voter)) wish.sources.push_back(voter);
    }
    // On a full disk, a collection would pause without end.
    if (!wish.sources.empty() && !health_.is_disk_low()) {
        if (!result.is_requested) {
            result.is_requested =
                long_results_.collect(wish, std::nullopt, turn.now.boot_time, turn.out);
        }
        if (long_results_.awaits(key)) return true;
    }
    is_complete_ = false;
    return false;
}

bool BackupValues::awaits(const BlobRef& blob, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (!blobs_.store.is_missing(blob) || blobs_.downloads.await(blob, now)) return false;
    if (!blobs_.downloads.is_unavailable(blob, began_.value_or(now), now)) return true;
    is_complete_ = false;
    return false;
}

}  // namespace starling::node
