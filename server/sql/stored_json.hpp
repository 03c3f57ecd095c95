// Converts the stored bytes of a value (base/value_codec.hpp) to the JSON of Value::json(), without
// building a Value. A scan does this for every row.
//
// A pure function, thread safe.
#pragma once

#include "base/bytes.hpp"

#include <string>

namespace starling::cli {

// Replaces the contents of `json`. Bytes that are not a value are shown as bytes.
void write_stored_json(ByteView stored, std::string& json);

}  // namespace starling::cli
