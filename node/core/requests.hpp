// One row per call of a local program: what decodes it, who serves it.
//
// Not thread safe, except for may_change().
#pragma once

#include "node/core/core.hpp"
#include "node/kit/service_calls.hpp"

namespace starling::node {

// Serves one call; a malformed or unknown one is answered with an error.
void serve(NodeCore::Parts& parts, CallId call, ByteView request, const Turn& turn);

// Serves the call of another service.
void serve(NodeCore::Parts& parts, const ServiceCalls::Step& step, const Turn& turn);

// Whether the encoded request may change something that outlives it.
[[nodiscard]] bool may_change(ByteView request);

}  // namespace starling::node
