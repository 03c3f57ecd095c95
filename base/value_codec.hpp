// starling::Value as bounded msgpack, canonical: map keys ascend, integers are as small as they can
// be.
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/codec.hpp"
#include <starling/value.hpp>

#include <optional>

namespace starling {

void encode_value(Writer& out, const Value& value);

// Takes the next element; fails the reader on anything that is no Value or nests too deep.
[[nodiscard]] Value decode_value(Reader& in);

// A value on its own: a one-element list.
[[nodiscard]] Bytes value_bytes(const Value& value);
// A list or map in canonical bytes stays unopened (base/encoded_value.hpp).
[[nodiscard]] std::optional<Value> value_from(ByteView bytes);
// The general decoder, which takes all other bytes.
[[nodiscard]] std::optional<Value> tree_from(ByteView bytes);

// Whether one more element stands behind the value.  value_from() passes over it.
[[nodiscard]] inline bool has_trailer(ByteView bytes) {
    constexpr std::uint8_t list_of_two = 0x92;
    return !bytes.empty() && bytes.front() == list_of_two;
}

// As a field of a message, which is a string of bytes with its value_bytes().
void write_value(Writer& out, const Value& value);
void read_value(Reader& in, Value& value);

}  // namespace starling
