// The keys of Table::blob_pieces, as far as both the node and its journal know them.
//
//   key   place (boot, serial), number of the piece: 8 bytes each, big-endian
//
// The journal sees one piece at a time, so the serial says whether the blob is worth a file.
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"

#include <cstddef>
#include <cstdint>

namespace starling {

inline constexpr std::size_t blob_place_bytes = 16;
inline constexpr std::size_t blob_piece_key_bytes = blob_place_bytes + 8;

// A shorter blob takes a single commit, so the syncs of a file would cost more than they save.
inline constexpr std::uint64_t long_blob_bytes = 512ULL * 1024 + 1;
inline constexpr std::uint64_t long_blob_bit = 1ULL << 63U;  // of the serial

[[nodiscard]] inline bool is_piece_of_long_blob(ByteView key) {
    return key.size() == blob_piece_key_bytes && (load_u64(key.subspan(8)) & long_blob_bit) != 0;
}

}  // namespace starling
