// Facts about all the calls that a node serves, derived from their request structs.
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"

#include <string>

namespace starling::node {

// A hash of the number and the field types of every request and response. Two builds can exchange
// encoded calls if their hashes are equal.
[[nodiscard]] const std::string& call_layout();

// Whether the encoded request may change something that outlives it.
[[nodiscard]] bool may_change(ByteView request);

}  // namespace starling::node
