// The reference that stands for a large value in keys, events and tasks. The value itself is a
// blob, which nodes store and copy separately (node/blobs).
//
//   reference = a Value of bytes: [marker, 16 bytes][hash of the blob, 32][size of the blob, 8]
//
// Invariants:
//   I1  Equal values have equal references.
//   I2  A node refuses a client's call that contains the marker outside a large value. So a
//       reference can be found in any record, frame or response by searching for the marker.
//
// Values and pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/codec.hpp"
#include "base/ids.hpp"
#include "base/limits.hpp"
#include <starling/value.hpp>

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace starling {

struct BlobRef {
    static constexpr std::size_t key_bytes = Hash256::size + 8;

    Hash256 hash;
    std::uint64_t bytes = 0;  // of the encoded value

    friend auto operator<=>(const BlobRef&, const BlobRef&) = default;

    [[nodiscard]] std::uint64_t pieces() const {
        return (bytes + limits::blob_piece_bytes - 1) / limits::blob_piece_bytes;
    }

    // REQUIRES: number < pieces().
    [[nodiscard]] std::size_t piece_size(std::uint64_t number) const;

    // The hash and the size, without the marker.
    [[nodiscard]] Bytes key() const;
    [[nodiscard]] static std::optional<BlobRef> from_key(ByteView key);

    [[nodiscard]] Value value() const;
    [[nodiscard]] static std::optional<BlobRef> from_value(const Value& value);

    // Of what value_bytes() makes of a reference.
    [[nodiscard]] static std::optional<BlobRef> from_encoded(ByteView encoded);

    // As a field of a frame.
    void encode(Writer& out) const;
    void read(Reader& in);
};

[[nodiscard]] bool has_blob_marker(ByteView bytes);

// All references anywhere in these bytes, in their order.
[[nodiscard]] std::vector<BlobRef> blob_refs_in(ByteView bytes);

// The total size of their blobs.
[[nodiscard]] std::size_t referenced_bytes(ByteView bytes);

// The size of these bytes once each reference is replaced by its value.
[[nodiscard]] inline std::size_t whole_size(ByteView bytes) {
    return bytes.size() + referenced_bytes(bytes);
}

}  // namespace starling
