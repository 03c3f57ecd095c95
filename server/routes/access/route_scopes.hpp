// The scopes with which an access token may use each route.
//
// This table refuses a request before it is read, and documents the route. The node then checks
// each call that the route makes: its keys, its agent and its handles.
//
// Invariants:
//   I1  A route without a row accepts no token.
//
// Constants, thread safe.
#pragma once

#include "node/calls/tokens.hpp"
#include "server/routes/routes.hpp"

#include <cstdint>

namespace starling::cli {

struct RouteAccess {
    enum Kind : std::uint8_t {
        unlisted,
        open,    // needs no token
        scoped,  // needs one of `scopes`, or admin
        local,   // acts on the node's machine, and accepts no access token
    };

    Kind kind = unlisted;
    node::Scopes scopes = 0;
};

[[nodiscard]] RouteAccess access_of(const Route& route);

}  // namespace starling::cli
