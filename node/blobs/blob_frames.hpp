// The frames with which nodes copy blobs.
//
//   BlobWanted ──> BlobPiece     one piece, or none if the sender lacks the blob
//   BlobKeep ──> BlobKept        fetch and pin this blob; it is stored, or it is still coming
//
// Values, thread safe.
#pragma once

#include "base/blob_ref.hpp"
#include "base/fields.hpp"
#include "base/kinds.hpp"

#include <cstdint>

namespace starling::node {

struct BlobWanted {
    static constexpr Kind kind = Kind::blob_wanted;

    BlobRef blob;
    std::uint64_t number = 0;

    STARLING_FIELDS(blob, number)
};

struct BlobPiece {
    static constexpr Kind kind = Kind::blob_piece;

    BlobRef blob;
    std::uint64_t number = 0;
    Bytes content{};

    STARLING_FIELDS(blob, number, content)
};

struct BlobKeep {
    static constexpr Kind kind = Kind::blob_keep;

    BlobRef blob;

    STARLING_FIELDS(blob)
};

struct BlobKept {
    static constexpr Kind kind = Kind::blob_kept;

    BlobRef blob;
    bool is_stored = false;

    STARLING_FIELDS(blob, is_stored)
};

}  // namespace starling::node
