// Keeps the large lists and maps of a request encoded. Decoding a million items, only to encode
// them again as a blob, would stall the event loop for long enough to have the node suspected.
//
//   request ──fold──> a request with stand-ins ──decode──> value ──encode, unfold──> blob
//
// A stand-in replaces a whole value, or a field of a small map such as the data of an event.
//
// Invariants:
//   I1  A folded value is canonical, and within the limits of a large value.
//   I2  A stand-in is a reference (base/blob_ref.hpp). A request that already has the marker of
//       references is not folded, so a client cannot forge a stand-in.
//
// Included in node/core only. Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/codec.hpp"

#include <optional>
#include <vector>

namespace starling::node {

class FoldedValues {
public:
    // Returns the request with stand-ins, which lives as long as this object, or else `request`.
    [[nodiscard]] ByteView fold(ByteView request);

    // Replaces the stand-ins in an encoded value.
    void unfold(Bytes& encoded);

    // Whether some stand-in has not been unfolded.
    [[nodiscard]] bool has_left() const;

private:
    void fold_fields(Reader& fields, ByteView& rest);
    [[nodiscard]] std::optional<Bytes> folded_value(ByteView encoded);
    void copy_or_fold(ByteView item, bool is_container, Bytes& out);

    Bytes request_;
    std::vector<Bytes> parts_;  // by the number of their stand-in; empty once unfolded
};

}  // namespace starling::node
