// Reads the JSON of coding agents, which pass on whatever their tools print.
//
// Pure function, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/value.hpp>

#include <string_view>

namespace starling::cli {

// Like Value::from_json, but an unpaired surrogate or invalid UTF-8 becomes U+FFFD, a number that
// no Value holds (2^63, NaN) becomes a string, and a container below the fourth level becomes null:
// the protocol has nothing there that a client needs. Errors: json_malformed.
[[nodiscard]] Result<Value> lenient_json(std::string_view text);

}  // namespace starling::cli
