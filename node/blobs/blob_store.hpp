// The blobs on this node's disk: writing, reading, serving them to peers, and dropping them.
//
//   Table::blobs         hash, size -> the place of its pieces, and whether all are there
//   Table::blob_pieces   place (boot, serial), number -> a piece
//
// Invariants:
//   I1  A blob stays while it has an owner, and after that until its time is over.
//   I2  A place is used once, so the journal can delete its pieces whenever it has time.
//   I3  A commit holds few pieces of new values, so that small writes do not wait for a whole one.
//       Until a value is on the disk, it is served from memory. The newest one stays there a
//       moment longer, because peers are still copying it.
//   I4  A blob that was incomplete at a restart begins again.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/hash.hpp"
#include "base/records.hpp"
#include "node/blobs/blob_frames.hpp"
#include "node/blobs/blob_owners.hpp"
#include "node/kit/inputs.hpp"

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

// The hash of a blob covers its pieces in order.
[[nodiscard]] Hasher blob_hasher();

// Of an encoded value.
[[nodiscard]] BlobRef blob_ref_of(ByteView value);

class BlobStore {
public:
    BlobStore(const RecordSource& records, Boot boot, BootTime now);

    // Starts to write an encoded value, unless it is here already.
    [[nodiscard]] BlobRef put(Bytes value, BootTime now, Effects& out);

    // Stores the next piece of a download. Piece 0 begins the blob again.
    void add_piece(const BlobRef& ref, std::uint64_t number, ByteView piece, Effects& out);
    void complete(const BlobRef& ref, Effects& out);

    // The number of the next piece of an incomplete blob.
    [[nodiscard]] std::uint64_t next_piece(const BlobRef& ref) const;

    // Erases the pieces of a blob whose hash is wrong.
    void discard(const BlobRef& ref, Effects& out) { erase_pieces(ref, blobs_.at(ref), out); }

    // All pieces are among the stored records.
    [[nodiscard]] bool has(const BlobRef& ref) const;

    [[nodiscard]] bool is_writing(const BlobRef& ref) const { return writing_.contains(ref); }

    // A record refers to it, or its time is not over.
    [[nodiscard]] bool is_needed(const BlobRef& ref) const { return blobs_.contains(ref); }

    [[nodiscard]] bool is_empty() const { return blobs_.empty(); }

    [[nodiscard]] bool is_value_of_key(const BlobRef& ref) const;

    // A record refers to it, and not all of its pieces are here.
    [[nodiscard]] bool is_missing(const BlobRef& ref) const;

    // The blobs that a record refers to, and the new ones that are pinned until one does.
    [[nodiscard]] std::vector<BlobRef> in_use(BootTime now) const;

    void on_owner(const BlobOwners::Change& change, BootTime now);

    // Keeps the blob at least so long.
    void pin(const BlobRef& ref, BootTime until);

    // Keeps it for limits::blob_grace from now, even if it was pinned for longer.
    void shorten_pin(const BlobRef& ref, BootTime now);

    // The encoded value, or null while it is being read. REQUIRES: has() or is_writing().
    [[nodiscard]] std::shared_ptr<const Bytes> read(const BlobRef& ref, Effects& out);

    // The same without beginning a read.
    [[nodiscard]] std::shared_ptr<const Bytes> peek(const BlobRef& ref) const;

    // The same at once, from the records that this store was made of. Nothing: it is incomplete.
    [[nodiscard]] std::optional<Bytes> read_from(const RecordSource& records,
                                                 const BlobRef& ref) const;

    // Frees the memory of all other reads, except those that a service uses.
    void keep_reads(const std::set<BlobRef>& wanted);

    void begin_use(const BlobRef& ref) { used_.insert(ref); }

    void end_use(const BlobRef& ref);

    void on_wanted(const NodeId& from, const BlobWanted& wanted, Effects& out);

    // False: the tag is not of this store.
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, Effects& out);

    void drop_expired(BootTime now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::uint64_t stored_bytes() const { return stored_bytes_; }

    // The part of stored_bytes() that events and messages own.
    [[nodiscard]] std::uint64_t event_bytes() const { return event_bytes_; }

    [[nodiscard]] std::uint64_t writing_bytes() const { return writing_bytes_; }

private:
    struct Place {
        Boot boot;
        std::uint64_t serial = 0;  // 0: no piece is stored
        bool is_complete = false;

        STARLING_FIELDS(boot, serial, is_complete)
    };

    struct Blob {
        Place place{};
        std::uint64_t pieces = 0;  // stored since this start
        std::uint32_t owners = 0;
        std::uint32_t keys = 0;    // those of the owners that are values of keys
        std::uint32_t events = 0;  // those that are events or messages
        BootTime until{};
    };

    struct Writing {
        std::shared_ptr<const Bytes> value;
        std::uint64_t next = 0;
    };

    struct Newest {
        BlobRef ref;
        std::shared_ptr<const Bytes> value;
        BootTime until;
    };

    struct Reading {
        std::uint64_t id = 0;
        std::shared_ptr<Bytes> value;
        std::uint64_t asked = 0;  // pieces
    };

    // A piece that the disk is reading: for a peer, or else for the read with this id.
    struct Fetching {
        BlobWanted piece;
        std::optional<NodeId> peer;
        std::uint64_t read = 0;
    };

    [[nodiscard]] static Bytes piece_key(const Place& place, std::uint64_t number);
    Blob& entry(const BlobRef& ref);
    void erase_pieces(const BlobRef& ref, Blob& blob, Effects& out);
    void write_some(Effects& out);
    void fetch_piece(const Fetching& fetching, Effects& out);
    void on_piece_read(const Fetching& fetching, ByteView piece, Effects& out);

    Boot boot_;
    std::uint64_t last_serial_ = 0;
    std::uint64_t last_tag_ = 0;
    std::map<BlobRef, Blob> blobs_;
    std::set<BlobRef> unowned_;
    BootTime next_sweep_{};
    std::map<BlobRef, Writing> writing_;
    std::optional<Newest> newest_;  // I3
    std::deque<BlobRef> write_order_;
    bool awaits_commit_ = false;
    std::map<BlobRef, Reading> reading_;
    std::multiset<BlobRef> used_;
    std::map<std::uint64_t, Fetching> fetching_;  // by tag
    std::uint64_t stored_bytes_ = 0;
    std::uint64_t event_bytes_ = 0;
    std::uint64_t writing_bytes_ = 0;
};

}  // namespace starling::node
