// The effects of the calls that a node serves, derived from their request structs.
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"

namespace starling::node {

// Whether the encoded request may change something that outlives it.
[[nodiscard]] bool may_change(ByteView request);

}  // namespace starling::node
