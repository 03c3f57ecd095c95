// Fetches the blobs that this node lacks, in pieces, from whoever has them.
//
//   queued ──> a piece is requested ──piece──> queued ... ──the hash is right──> complete
//                  └─ refused, or no answer ──> the next node ... ──none is left──> rests
//
// Invariants:
//   I1  A blob counts as complete only if its hash is right.
//   I2  Three blobs are requested at a time, and a request leaves when the pieces that have arrived
//       are on the disk. One or two downloads over a fast link have six pieces under way together,
//       and others have one each. So downloads fill neither a link's queue nor a commit. Up to
//       eight blobs that are shorter than a piece count as one.
//   I3  Blobs that somebody waits for go first, and take turns. The others go one after another.
//   I4  A download ends only when the blob is complete, or is not needed any more.
//
// Not thread safe.
#pragma once

#include "gossip/gossip.hpp"
#include "node/blobs/blob_store.hpp"
#include "node/kit/turn.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace starling::node {

class BlobDownloads {
public:
    // Both outlive this object.
    BlobDownloads(BlobStore& store, const gossip::Gossip& gossip)
        : store_(store), gossip_(gossip) {}

    // This node may have the blob, so it is asked before the others.
    void hint(const BlobRef& ref, const NodeId& node);

    // Fetches the blob in the background, unless it is here.
    void begin(const BlobRef& ref);

    // The same for a blob that somebody waits for, who calls this at least once a second. Returns
    // whether it is on the disk.
    bool await(const BlobRef& ref, BootTime now);

    // Every node that was asked has failed to give the next piece.
    [[nodiscard]] bool is_failing(const BlobRef& ref) const;

    // They have not even given the first one.
    [[nodiscard]] bool is_absent(const BlobRef& ref) const {
        return is_failing(ref) && store_.next_piece(ref) == 0;
    }

    // The download has failed for limits::blob_patience, counted from `since` at the earliest.
    [[nodiscard]] bool is_unavailable(const BlobRef& ref, BootTime since, BootTime now) const;

    // Without room on the disk, every download fails.
    void set_disk_low(bool is_low) { is_disk_low_ = is_low; }

    void on_piece(const NodeId& from, const BlobPiece& piece, const Turn& turn);
    // The pieces that were asked of this node may be waiting for its slow link.
    void on_backlog(const NodeId& from, BootTime now);
    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::size_t count() const { return downloads_.size(); }

private:
    enum class Stage : std::uint8_t { queued, requested, resting };

    struct Download {
        Stage stage{};
        BootTime due{};                    // of the answer, or of the end of the rest
        std::unique_ptr<Hasher> hasher{};  // of the pieces in the store
        NodeId source{};
        std::set<NodeId> failed{};      // since the last piece or rest
        std::optional<NodeId> swept{};  // the members up to this one were asked in earlier rounds
        std::uint32_t rests = 0;        // since the last piece
        std::optional<BootTime> failing_since{};
        BootTime awaited_until{};
        BootTime requested{};
        std::uint64_t asked = 0;  // `source` was asked for the pieces before this one
        bool is_fast = false;     // it sent the last piece quickly
    };

    using Downloads = std::map<BlobRef, Download>;

    [[nodiscard]] bool is_over(const BlobRef& ref) const;
    [[nodiscard]] std::optional<NodeId> next_source(const BlobRef& ref, Download& download,
                                                    const Turn& turn) const;
    void leave_stage(const BlobRef& ref, const Download& download);
    void queue(const BlobRef& ref, Download& download, BootTime now);
    void ask_for_pieces(const BlobRef& ref, Download& download, const Turn& turn) const;
    void request(Downloads::iterator found, const Turn& turn);

    BlobStore& store_;
    const gossip::Gossip& gossip_;
    Downloads downloads_;
    std::deque<BlobRef> awaited_;  // both queues may hold blobs that have moved on
    std::deque<BlobRef> background_;
    std::set<std::pair<BootTime, BlobRef>> timers_;
    std::size_t requested_ = 0;                     // in eighths of a piece
    std::map<BlobRef, std::vector<NodeId>> hints_;  // the latest first
    std::deque<BlobRef> hint_order_;
    bool is_disk_low_ = false;
};

}  // namespace starling::node
