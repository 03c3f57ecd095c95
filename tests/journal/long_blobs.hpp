// Commits that write and drop long blobs as node/blobs does, and what a journal should then hold.
//
// Not thread safe.
#pragma once

#include "base/blob_place.hpp"
#include "base/effects.hpp"
#include "base/records.hpp"
#include "base/rng.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>

namespace starling::tests {

using Pieces = std::map<Bytes, Bytes>;

inline Bytes long_piece_key(std::uint64_t serial, std::uint64_t number) {
    Bytes key(blob_piece_key_bytes);
    store_u64(std::span(key).subspan(8), serial | long_blob_bit);
    store_u64(std::span(key).subspan(blob_place_bytes), number);
    return key;
}

inline Pieces pieces_in(const RecordSource& records) {
    Pieces found;
    records.scan(Table::blob_pieces,
                 [&](ByteView key, ByteView value) { found[copy_of(key)] = copy_of(value); });
    return found;
}

class LongBlobs {
public:
    LongBlobs(std::uint64_t seed, std::size_t piece_bytes)
        : rng_(seed), piece_bytes_(piece_bytes) {}

    void add_piece(std::uint64_t serial, Effects& out) {
        Bytes piece(piece_bytes_, static_cast<std::uint8_t>(rng_.below(256)));
        store_u64(piece, rng_.below(UINT64_MAX));
        const Bytes key = long_piece_key(serial, counts_[serial]++);
        out.persist(Table::blob_pieces, key, ByteView(piece));
        pieces[key] = piece;
    }

    void drop(std::uint64_t serial, Effects& out) {
        const Bytes first = long_piece_key(serial, 0);
        const Bytes last = long_piece_key(serial, counts_[serial]);
        out.trim(Table::blob_pieces, first, last);
        pieces.erase(pieces.lower_bound(first), pieces.upper_bound(last));
        counts_.erase(serial);
    }

    // Begins, continues and drops some blobs.
    Effects draw() {
        Effects out;
        for (std::uint64_t left = rng_.between(1, 4); left > 0; --left) {
            const auto some = counts_.lower_bound(rng_.below(last_serial_ + 1));
            if (some == counts_.end() || rng_.chance(1, 5)) {
                add_piece(++last_serial_, out);
            } else if (rng_.chance(1, 5)) {
                drop(some->first, out);
            } else {
                add_piece(some->first, out);
            }
        }
        return out;
    }

    // After a crash that may have undone a commit.
    void continue_with(const Pieces& found) {
        pieces = found;
        counts_.clear();
        for (const auto& [key, piece] : pieces)
            ++counts_[load_u64(ByteView(key).subspan(8)) & ~long_blob_bit];
    }

    [[nodiscard]] std::size_t count() const { return counts_.size(); }

    Pieces pieces;

private:
    Rng rng_;
    std::size_t piece_bytes_;
    std::map<std::uint64_t, std::uint64_t> counts_;  // of the pieces, by serial
    std::uint64_t last_serial_ = 0;
};

}  // namespace starling::tests
