// Appends to a JSON text, for code that prints a document without building it as a Value first.
// The functions are in runtime/json, and write the same as Value::json().
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"
#include <starling/value.hpp>

#include <string>
#include <string_view>

namespace starling {

void append_json(std::string& json, const Value& value);
void append_json_string(std::string& json, std::string_view text);

// Prints the result of value_bytes(). Bytes that are not a value are shown as bytes.
void append_stored_json(std::string& json, ByteView stored);

}  // namespace starling
