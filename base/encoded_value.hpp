// A list or map that travels as a Value, but stays in its canonical bytes (base/value_codec.hpp).
// Code that only passes a user's value on uses it, because a tree takes an allocation per field.
//
//   JSON ──Value::from_json──> unopened Value ──value_bytes──> stored bytes
//   JSON <────Value::json───── unopened Value <──value_from─── stored bytes
//
// An unopened value behaves like any other. Copying, encoding, printing and checking it against the
// limits need no tree. as<List>(), as<Map>(), operator[] and comparisons build the tree once.
//
// Invariants:
//   I1  An unopened value has exactly the bytes and the JSON of the opened one. Bytes that are not
//       canonical, and unusual JSON, give an ordinary Value instead.
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/codec.hpp"
#include <starling/value.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>

namespace starling {

// The first byte of value_bytes(), which says that a list of one element follows.
inline constexpr std::uint8_t lone_value_tag = 0x91;

// The size of one encoded value with all that it contains.
struct EncodedExtent {
    std::size_t bytes = 0;
    std::size_t items = 0;   // itself, and a map has two for each entry
    std::size_t levels = 0;  // of lists and maps in each other
};

struct ValueEncoding {
    Bytes stored;           // as value_bytes() gives them
    EncodedExtent extent;   // of bytes()
    std::size_t level = 0;  // how many unopened values it was a member of

    [[nodiscard]] ByteView bytes() const { return ByteView(stored).subspan(1); }
};

// Measures the value at the start of `bytes`. Returns nothing unless it is canonical, and within
// the limits of value_from().
[[nodiscard]] std::optional<EncodedExtent> canonical_extent(ByteView bytes);

// REQUIRES: a list or a map, and the extent that canonical_extent() gives for it.
[[nodiscard]] Value unopened_value(ValueEncoding encoding);

// The same as value_from(), but it returns nothing for bytes that are not canonical.
[[nodiscard]] std::optional<Value> canonical_value_from(ByteView stored);

// Null for an ordinary value.
[[nodiscard]] const ValueEncoding* encoding_of(const Value& value);

// Builds the tree. Large members stay unopened, so that reading the other fields of a request or an
// event does not decode the document in it.
[[nodiscard]] Value tree_of(const ValueEncoding& encoding);

// One item of an encoded value. The items of a list or a map follow it.
struct EncodedItem {
    Shape shape = Shape::other;
    std::uint64_t number = 0;  // the bits of a scalar, or a count of bytes, elements or entries
    ByteView contents{};       // of a text or of bytes
};

// REQUIRES: it is neither a list nor a map.
[[nodiscard]] Value scalar_value(const EncodedItem& item);

namespace detail {

// It is small enough to be returned in registers.
struct ItemHeader {
    Shape shape = Shape::other;
    std::uint8_t bytes = 1;
    std::uint64_t number = 0;
};

// For the tags from 0xc0 on. The shape is `other` if the header is cut short or not canonical.
[[nodiscard]] ItemHeader read_long_header(ByteView bytes);

}  // namespace detail

// Takes the next item from `rest`. Its shape is `other` if it is cut short or not canonical.
// This is inline, because a Reader's tape and calls take several times as long.
[[nodiscard, gnu::always_inline]] inline EncodedItem take_encoded_item(ByteView& rest) {
    if (rest.empty()) return {};
    const std::uint8_t tag = rest.front();
    detail::ItemHeader header{Shape::uint, 1, tag};
    if (tag >= 0xc0) {
        header = detail::read_long_header(rest);
    } else if (tag >= 0xa0) {
        header = {Shape::text, 1, tag & 0x1fU};
    } else if (tag >= 0x80) {
        header = {tag < 0x90 ? Shape::map : Shape::list, 1, tag & 0x0fU};
    }
    rest = rest.subspan(header.bytes);
    if (header.shape != Shape::text && header.shape != Shape::bytes)
        return {header.shape, header.number};
    if (header.number > rest.size()) return {};
    const ByteView contents = rest.first(header.number);
    rest = rest.subspan(header.number);
    return {header.shape, header.number, contents};
}

}  // namespace starling
