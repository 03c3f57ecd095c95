// Serves requests that carry an access token (starling/token.hpp).
//
//   Bearer TOKEN ──the node verifies it, once──> scope of the route ──> its handler, with a view of
//                                                                       the node for this token
//
// Invariants:
//   I1  A handler reaches the node only through that view, so the node checks each of its calls.
//   I2  When a token stops being valid, its streams and waiting requests get the reason and end,
//       and so do its calls, and the tasks and locks that tools hold for it.
//   I3  Tokens are looked up by their hash, and are not kept.
//   I4  A web page needs a console token, which only the routes of the console accept
//       (console_access.hpp).
//
// Not thread safe, as routes/routes.hpp.
#pragma once

#include "server/routes/routes.hpp"

#include <memory>
#include <string>

namespace starling::cli {

// The tokens that clients have presented, for Served::tokens. It must outlive the server.
[[nodiscard]] std::shared_ptr<TokenHolders> make_token_holders();

// As dispatch() with all routes, for a client that is not trusted. The response may come later.
// Errors: origin_refused, token_refused, token_expired, token_revoked, scope_missing, not_ready.
// REQUIRES: served.tokens is set.
void dispatch_remote(const Served& served, const HttpRequest& request, const Exchange& exchange);

// For the Unix socket. A client has all rights, unless it has an access token or is a web page.
void dispatch_on_socket(const Served& served, const HttpRequest& request, const Exchange& exchange);

// For the loopback port, which also accepts `port_token` (port.hpp), with all rights.
void dispatch_on_port(const Served& served, const std::string& port_token,
                      const HttpRequest& request, const Exchange& exchange);

}  // namespace starling::cli
