// The checks of a request from the console's page: where it comes from, and which routes it may
// use. The node and the gateway of `starling console` apply the same checks.
//
// Pure functions, thread safe.
#pragma once

#include "server/http/message.hpp"
#include "server/routes/routes.hpp"
#include <starling/error.hpp>

#include <optional>

namespace starling::cli {

// origin_refused, unless the Host header names the loopback interface and the Origin header, if
// there is one, has the same host and port. This defeats DNS rebinding and other local pages.
// On a Unix socket, a request without an Origin may have any Host. The TLS port serves no page.
[[nodiscard]] std::optional<Error> refusal_of_origin(const HttpRequest& request);

// scope_missing, unless the route only reads, or is an action of the console and not `read_only`.
[[nodiscard]] std::optional<Error> refusal_for_console(const Route& route, bool read_only);

}  // namespace starling::cli
