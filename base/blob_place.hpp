// The places of blobs and the keys of their pieces, which both the node and its journal know.
//
//   key   place (boot, serial), number of the piece: 8 bytes each, big-endian
//
// The journal sees one piece at a time, so the serial says whether the blob is worth a file.
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/fields.hpp"
#include "base/ids.hpp"

#include <cstddef>
#include <cstdint>
#include <span>

namespace starling {

inline constexpr std::size_t blob_place_bytes = 16;
inline constexpr std::size_t blob_piece_key_bytes = blob_place_bytes + 8;

// A shorter blob takes a single commit, so the syncs of a file would cost more than they save.
inline constexpr std::uint64_t long_blob_bytes = 512ULL * 1024 + 1;
inline constexpr std::uint64_t long_blob_bit = 1ULL << 63U;  // of the serial

// The value of a record in Table::blobs.
struct BlobPlace {
    Boot boot;
    std::uint64_t serial = 0;  // 0: no piece is stored
    bool is_complete = false;

    [[nodiscard]] Bytes piece_key(std::uint64_t number) const {
        Bytes key(blob_piece_key_bytes);
        store_u64(std::span(key), boot.value);
        store_u64(std::span(key).subspan(8), serial);
        store_u64(std::span(key).subspan(blob_place_bytes), number);
        return key;
    }

    STARLING_FIELDS(boot, serial, is_complete)
};

[[nodiscard]] inline bool is_piece_of_long_blob(ByteView key) {
    return key.size() == blob_piece_key_bytes && (load_u64(key.subspan(8)) & long_blob_bit) != 0;
}

}  // namespace starling
