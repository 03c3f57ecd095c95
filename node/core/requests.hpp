// One row per call of a local program: what decodes it, who serves it.
//
// Not thread safe.
#pragma once

#include "node/calls/members.hpp"
#include "node/core/parts.hpp"

namespace starling::node {

// Serves one call; a malformed or unknown one is answered with an error.
void serve(NodeCore::Parts& parts, CallId call, ByteView request, const Turn& turn);

// Serves the call of another service.
void serve(NodeCore::Parts& parts, const ServiceCalls::Step& step, const Turn& turn);

}  // namespace starling::node
