#include "node/services/recovery/backup_values.hpp"

#include "auction/auctions.hpp"
#include "node/blobs/blobs.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::node {
namespace {

constexpr int backup_values_awaited = 16;  // I2

auction::ContentsKey contents_key_of(const BackupResult& result) {
    if (result.key.size() != TaskId::size + 8) return {};
    const ByteView key = result.key;
    return {TaskId::from_bytes(key.first(TaskId::size)).value_or(TaskId()),
            load_u64(key.last<8>())};
}

}  // namespace

Bytes BackupResult::piece_key(std::uint64_t number) const {
    return copy_of(auction::LongResults::key_of(contents_key_of(*this), number));
}

std::optional<BackupResult> backup_result_in(ByteView key, ByteView value) {
    const auto list =
        auction::is_piece_list(value) ? auction::PieceList::from(value) : std::nullopt;
    if (!list) return std::nullopt;
    return BackupResult{copy_of(key), list->pieces.size(), list->bytes};
}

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
    constexpr int most = backup_values_awaited;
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

// The pins keep values that have been overwritten until the backup has copied them.
void BackupValues::fetch(CallId call, const BackupFetchAsk& ask, BootTime now) {
    for (const BlobRef& blob : ask.blobs) blobs_.store.pin(blob, now + limits::blob_pinned);
    fetches_[call] = ask;
}

// A task replica is collecting the results already.
void BackupValues::advance_fetches(const Turn& turn) {
    if (fetches_.empty()) return;
    const BootTime now = turn.now.boot_time;
    auto& [call, ask] = *fetches_.begin();  // I2
    int awaited = 0;
    std::erase_if(ask.blobs, [&](const BlobRef& blob) {
        if (awaited == backup_values_awaited) return false;
        const bool is_over =
            blobs_.downloads.await(blob, now) || blobs_.downloads.is_unavailable(blob, {}, now);
        if (!is_over) ++awaited;
        return is_over;
    });
    std::erase_if(ask.results, [&](const BackupResult& result) {
        return !long_results_.awaits(contents_key_of(result));
    });
    // On a full disk, downloads pause without end.
    if (!health_.is_disk_low() && !(ask.blobs.empty() && ask.results.empty())) return;
    turn.out.answer(call, Ok{Done{}});
    fetches_.erase(fetches_.begin());
}

std::optional<BootTime> BackupValues::next_deadline(BootTime ticked) const {
    if (!began_ && fetches_.empty()) return std::nullopt;
    return ticked + std::chrono::milliseconds{began_ && !has_listed_blobs_ ? 1 : 250};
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
    const bool is_unavailable = blobs_.downloads.is_unavailable(blob, began_.value_or(now), now);
    if (!is_unavailable && !health_.is_disk_low()) return true;
    is_complete_ = false;
    return false;
}

}  // namespace starling::node
