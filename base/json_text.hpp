// Appends to a JSON text, for code that prints a document without building it as a Value first.
// The functions are in runtime/json, and write the same as Value::json().
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <string>
#include <string_view>

namespace starling {

void append_json(std::string& json, const Value& value);
void append_json_string(std::string& json, std::string_view text);

}  // namespace starling
