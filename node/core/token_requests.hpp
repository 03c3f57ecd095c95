// Serves the calls that are made for an access token (node/calls/call.hpp, for_bearer).
//
//   token valid? ──> check_call(): scopes and agent ──> owner of each handle ──> serve()
//
// A handle that names nothing passes, so that the service gives its usual response.
//
// Not thread safe.
#pragma once

#include "node/core/parts.hpp"

namespace starling::node {

// REQUIRES: bearer_of(request) is not empty.
void serve_for_token(NodeCore::Parts& parts, CallId call, ByteView request, const Turn& turn);

}  // namespace starling::node
