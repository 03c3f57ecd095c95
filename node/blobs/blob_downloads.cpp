#include "node/blobs/blob_downloads.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::size_t blob_requests_max = 3;
constexpr std::size_t blob_pieces_under_way = 6;
constexpr Duration fast_blob_piece = std::chrono::milliseconds{100};
constexpr std::size_t hinted_blobs_max = 4096;
constexpr std::size_t hints_per_blob = 8;
constexpr std::uint32_t blob_rests_before_sweep = 5;
constexpr Duration blob_piece_within = std::chrono::seconds{2};
// A full link delays its notices too, and a second source may send the piece over the same link.
constexpr Duration blob_backlog_believed_for = std::chrono::seconds{6};
// At 64 kbit/s, a piece that shares its link with other work takes more than a minute.
constexpr Duration blob_backlog_awaited = 3 * limits::backlog_awaited;
constexpr Duration blob_awaited_for = std::chrono::seconds{2};
constexpr Duration blob_rest_min = std::chrono::milliseconds{20};
constexpr Duration awaited_blob_rest_max = std::chrono::seconds{1};
constexpr Duration blob_rest_max = std::chrono::seconds{30};
constexpr std::size_t blob_request_parts = 8;

// In eighths of a piece. Three at a time, short values would use a distant link poorly.
std::size_t request_weight_of(const BlobRef& ref) {
    const std::size_t part = limits::blob_piece_bytes / blob_request_parts;
    return std::clamp<std::size_t>((ref.bytes + part - 1) / part, 1, blob_request_parts);
}

bool has_room_for_request(std::size_t requested) {
    return requested + blob_request_parts <= blob_requests_max * blob_request_parts;
}

}  // namespace

void BlobDownloads::hint(const BlobRef& ref, const NodeId& node) {
    if (node == gossip_.id() || store_.has(ref)) return;
    const auto [found, is_new] = hints_.try_emplace(ref);
    std::vector<NodeId>& nodes = found->second;
    std::erase(nodes, node);
    nodes.insert(nodes.begin(), node);
    if (nodes.size() > hints_per_blob) nodes.pop_back();
    if (is_new) hint_order_.push_back(ref);
    if (hint_order_.size() <= hinted_blobs_max) return;
    hints_.erase(hint_order_.front());
    hint_order_.pop_front();
}

bool BlobDownloads::is_over(const BlobRef& ref) const {
    return store_.has(ref) || store_.is_writing(ref) || !store_.is_needed(ref);  // I4
}

void BlobDownloads::begin(const BlobRef& ref) {
    if (!is_over(ref) && downloads_.try_emplace(ref).second) background_.push_back(ref);
}

bool BlobDownloads::await(const BlobRef& ref, BootTime now) {
    store_.pin(ref, now + limits::blob_grace);
    if (is_over(ref)) return store_.has(ref);
    Download& download = downloads_[ref];
    const bool was_awaited = now < std::exchange(download.awaited_until, now + blob_awaited_for);
    if (!was_awaited && download.stage != Stage::requested) {
        leave_stage(ref, download);
        queue(ref, download, now);
    }
    return false;
}

bool BlobDownloads::is_failing(const BlobRef& ref) const {
    const auto found = downloads_.find(ref);
    return found != downloads_.end() && found->second.failing_since && !is_over(ref);
}

bool BlobDownloads::is_unavailable(const BlobRef& ref, BootTime since, BootTime now) const {
    if (!is_failing(ref)) return false;
    const BootTime failing_since = downloads_.at(ref).failing_since.value_or(now);
    return now >= std::max(since, failing_since) + limits::blob_patience;
}

void BlobDownloads::leave_stage(const BlobRef& ref, const Download& download) {
    if (download.stage == Stage::requested) requested_ -= request_weight_of(ref);
    if (download.stage != Stage::queued) timers_.erase({download.due, ref});
}

// I3
void BlobDownloads::queue(const BlobRef& ref, Download& download, BootTime now) {
    download.stage = Stage::queued;
    if (now < download.awaited_until) {
        awaited_.push_back(ref);
    } else if (download.failing_since) {
        background_.push_back(ref);
    } else {
        background_.push_front(ref);
    }
}

// Keys and events reach every node, so the neighbours soon have their blobs. A payload is on few
// nodes, and any member may be one of them.
std::optional<NodeId> BlobDownloads::next_source(const BlobRef& ref, Download& download,
                                                 const Turn& turn) const {
    if (is_disk_low_) return std::nullopt;
    const auto is_untried = [&](const NodeId& node) {
        return !node.is_zero() && node != gossip_.id() && !download.failed.contains(node) &&
               gossip_.may_answer(node);
    };
    if (is_untried(download.source)) return download.source;
    std::vector<NodeId> nodes;
    if (const auto hinted = hints_.find(ref); hinted != hints_.end()) nodes = hinted->second;
    nodes.insert(nodes.end(), turn.neighbours.begin(), turn.neighbours.end());
    if (const auto near = std::ranges::find_if(nodes, is_untried); near != nodes.end())
        return *near;
    const bool is_awaited = turn.now.boot_time < download.awaited_until;
    if (!is_awaited && download.rests < blob_rests_before_sweep) return std::nullopt;
    nodes = gossip_.ids_after(download.swept, limits::nodes_asked);
    if (const auto far = std::ranges::find_if(nodes, is_untried); far != nodes.end()) return *far;
    download.swept.reset();
    if (nodes.size() == limits::nodes_asked) download.swept = nodes.back();
    return std::nullopt;
}

// I2
void BlobDownloads::ask_for_pieces(const BlobRef& ref, Download& download, const Turn& turn) const {
    const bool reads_ahead = download.is_fast && downloads_.size() < blob_requests_max;
    const std::uint64_t next = store_.next_piece(ref);
    const std::uint64_t end = std::min(
        ref.pieces(), next + (reads_ahead ? blob_pieces_under_way / downloads_.size() : 1));
    for (download.asked = std::max(download.asked, next); download.asked < end; ++download.asked) {
        turn.out.send(download.source, BlobWanted{ref, download.asked});
    }
    download.requested = turn.now.boot_time;
}

void BlobDownloads::request(Downloads::iterator found, const Turn& turn) {
    const BlobRef& ref = found->first;
    Download& download = found->second;
    const BootTime now = turn.now.boot_time;
    if (const auto source = next_source(ref, download, turn)) {
        const bool is_same = std::exchange(download.source, *source) == *source;
        if (!is_same || download.failing_since) {
            download.asked = 0;
            download.is_fast = false;
        }
        download.stage = Stage::requested;
        download.due = now + blob_piece_within + 2 * gossip_.farthest();
        requested_ += request_weight_of(ref);
        ask_for_pieces(ref, download, turn);
    } else {
        const bool is_awaited = now < download.awaited_until;
        download.stage = Stage::resting;
        download.due = now + doubled(blob_rest_min, download.rests++,
                                     is_awaited ? awaited_blob_rest_max : blob_rest_max);
        download.failed.clear();
        if (!download.failing_since) download.failing_since = now;
    }
    timers_.emplace(download.due, ref);
}

// A piece that comes after its timeout still counts, so that a slow link makes progress. One that
// comes too early is requested again.
void BlobDownloads::on_piece(const NodeId& from, const BlobPiece& piece, const Turn& turn) {
    const BlobRef& ref = piece.blob;
    const auto found = downloads_.find(ref);
    if (found == downloads_.end() || is_over(ref)) return;
    Download& download = found->second;
    if (piece.number > store_.next_piece(ref))
        download.asked = std::min(download.asked, piece.number);
    if (piece.number != store_.next_piece(ref)) return;
    const bool is_whole = piece.content.size() == ref.piece_size(piece.number);
    if (!is_whole && (download.stage == Stage::resting || from != download.source)) return;
    leave_stage(ref, download);
    queue(ref, download, turn.now.boot_time);
    if (!is_whole) {
        download.failed.insert(from);
        return;
    }
    if (piece.number == 0) download.hasher = std::make_unique<Hasher>(blob_hasher());
    download.hasher->add(ByteView(piece.content));
    store_.add_piece(ref, piece.number, piece.content, turn.out);
    if (std::exchange(download.source, from) != from) download.asked = 0;
    download.is_fast =
        download.asked > 0 && turn.now.boot_time < download.requested + fast_blob_piece;
    if (piece.number + 1 < ref.pieces()) {
        download.failed.clear();
        download.failing_since.reset();
        download.rests = 0;
    } else if (download.hasher->finish() == ref.hash) {  // I1
        store_.complete(ref, turn.out);
        downloads_.erase(found);
    } else {
        store_.discard(ref, turn.out);
        download.failed.insert(from);
    }
}

void BlobDownloads::on_backlog(const NodeId& from, BootTime now) {
    for (auto& [ref, download] : downloads_) {
        if (download.stage != Stage::requested || download.source != from) continue;
        if (now >= download.requested + blob_backlog_awaited) continue;
        timers_.erase({download.due, ref});
        download.due = std::max(download.due, now + blob_backlog_believed_for);
        timers_.emplace(download.due, ref);
    }
}

void BlobDownloads::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    while (!timers_.empty() && timers_.begin()->first <= now) {
        const BlobRef ref = timers_.begin()->second;
        Download& download = downloads_.at(ref);
        if (download.stage == Stage::requested) download.failed.insert(download.source);
        leave_stage(ref, download);
        queue(ref, download, now);
    }
    while (has_room_for_request(requested_) && !(awaited_.empty() && background_.empty())) {  // I2
        std::deque<BlobRef>& waiting = awaited_.empty() ? background_ : awaited_;
        const auto found = downloads_.find(waiting.front());
        waiting.pop_front();
        if (found == downloads_.end() || found->second.stage != Stage::queued) continue;
        if (is_over(found->first)) {
            downloads_.erase(found);
        } else {
            request(found, turn);
        }
    }
}

std::optional<BootTime> BlobDownloads::next_deadline() const {
    const bool has_queued = !awaited_.empty() || !background_.empty();
    if (has_queued && has_room_for_request(requested_)) return BootTime{};
    return timers_.empty() ? std::nullopt : std::optional(timers_.begin()->first);
}

}  // namespace starling::node
