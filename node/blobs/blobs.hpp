// Large values: those of keys, events, messages, task payloads and steps that exceed 64 KiB, and
// shorter ones of the keys that the policy keeps on the disk.
//
//   call ──> put ──> a reference (base/blob_ref.hpp), which services and cores treat as the value
//   a record with a reference is stored here ──> its blob is downloaded, and kept as long as it
//   a response with a reference ──> waits until the value stands in its place
//
// Invariants:
//   I1  Batches, snapshots and heartbeats never wait for a blob.
//   I2  A task replica confirms an offer only when it has the payload.
//   I3  A node that holds no large value sends no frame and sets no timer for any of this.
//
// Not thread safe.
#pragma once

#include "node/blobs/blob_answers.hpp"
#include "node/blobs/blob_downloads.hpp"
#include "node/blobs/blob_owners.hpp"
#include "node/blobs/blob_store.hpp"
#include "node/blobs/blob_writes.hpp"
#include <starling/error.hpp>

#include <functional>
#include <map>
#include <optional>
#include <tuple>
#include <vector>

namespace starling::node {

class Blobs {
public:
    // A frame that is handled when its blobs are on the disk, or turn out to be unavailable.
    struct HeldFrame {
        std::vector<BlobRef> blobs;
        std::function<void(bool has_all, const Turn& turn)> handle;
        BootTime since{};
    };

    // A later frame with the same name replaces the one that is held.
    using FrameName = std::tuple<NodeId, Kind, TaskId>;

    // `gossip` outlives this object.
    Blobs(const RecordSource& records, const gossip::Gossip& gossip, Boot boot, BootTime now);

    enum class Pool : std::uint8_t { values, events };

    // Stores an encoded value. Errors: large_values_full, overloaded.
    [[nodiscard]] Result<BlobRef> put(Bytes value, const Turn& turn, Pool pool = Pool::values);

    // The error with which put() would refuse so many bytes.
    [[nodiscard]] std::optional<Error> refusal(std::size_t bytes, Pool pool = Pool::values) const;

    // Whether a small value, or one that was refused within the last minute, would not fit now.
    [[nodiscard]] bool is_full() const;

    void set_room(std::uint64_t bytes) { room_ = bytes; }

    // Events and messages do not count, because they have pools of their own.
    [[nodiscard]] std::uint64_t used() const { return store.stored_bytes() - store.event_bytes(); }

    // The sender of a frame may have the blobs that it refers to.
    void on_frame(const NodeId& from, ByteView body);
    void hold_frame(const FrameName& name, HeldFrame frame);

    void on_tick(const Turn& turn);

    // Call it once for each turn, after everything else. Returns whether a tick is due at once.
    bool end_turn(BootTime now, Effects& out);

    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    BlobStore store;
    BlobDownloads downloads;
    BlobWrites writes;
    BlobAnswers answers;

private:
    void apply(const std::vector<BlobOwners::Change>& changes, BootTime now);

    BlobOwners owners_;
    std::map<FrameName, HeldFrame> frames_;
    std::uint64_t room_ = limits::blobs_stored_bytes;
    BootTime ticked_{};
    std::uint64_t refused_bytes_ = 0;  // of the last value that did not fit
    BootTime refused_at_{};
};

}  // namespace starling::node
