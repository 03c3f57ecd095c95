// A result that is too long for the record of its task: what stands in its place there, wherever
// results go.
//
//   result ──cut──> pieces, on the disk            [mark][bytes of the result][hash of each piece]
//
// Invariants:
//   I1  No result begins with the mark: it is neither a value nor a position
//       (node/kit/position.hpp).
//   I2  Equal results have equal lists.
//
// Values, thread safe to read.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"

#include <cstdint>
#include <optional>
#include <vector>

namespace starling::auction {

struct PieceList {
    std::uint64_t bytes = 0;  // of the result
    std::vector<Hash256> pieces;

    friend bool operator==(const PieceList&, const PieceList&) = default;

    [[nodiscard]] Bytes encoded() const;

    // Nothing: it is malformed, or no list.
    [[nodiscard]] static std::optional<PieceList> from(ByteView result);
};

// Whether this is a list, or was meant to be one.
[[nodiscard]] bool is_piece_list(ByteView result);

[[nodiscard]] Hash256 hash_of_piece(ByteView piece);

// How long the result is, whether it is here or its list.
[[nodiscard]] std::uint64_t whole_bytes(ByteView result);

}  // namespace starling::auction
