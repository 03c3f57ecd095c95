// The effects of the calls that a node serves, derived from their request structs.
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"
#include <starling/error.hpp>

#include <optional>

namespace starling::node {

class DepartureService;

// Whether the encoded request may change something that outlives it.
[[nodiscard]] bool may_change(ByteView request);

// Error node_closed. After an unconfirmed farewell, a node serves what stores nothing.
[[nodiscard]] std::optional<Error> refusal_on_departure(const DepartureService& departure,
                                                        ByteView request);

}  // namespace starling::node
