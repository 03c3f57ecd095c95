// The short encoding of a vector inside a stored value.
//
//   a list of doubles that are all float32  <──>  {32: bytes, 4 for each number, little-endian}
//
// No other value is a map with an integer key. decode_value() reads both forms as the same list.
// encode_value() never writes the short form, so hashes of values do not depend on the policy.
//
// Pure functions, thread safe. Defined in value_codec.cpp.
#pragma once

#include "base/bytes.hpp"

#include <optional>
#include <string_view>
#include <vector>

namespace starling {

// `stored` is a list that begins with a value; what follows the value is kept. Returns nothing
// unless this top-level field is a list that float32 holds exactly.
[[nodiscard]] std::optional<Bytes> with_packed_vector(ByteView stored, std::string_view field);

// The vector in this top-level field, in either form. Empty if the field is not a valid vector.
[[nodiscard]] std::vector<float> stored_vector(ByteView stored, std::string_view field);

}  // namespace starling
