// The files of the console's page, which the build bundles from console/src and compiles in.
//
// Constants and pure functions, thread safe.
#pragma once

#include "server/http/message.hpp"
#include <starling/error.hpp>

#include <array>
#include <optional>
#include <string_view>
#include <utility>

namespace starling::cli {

// Every response that the console's server or gateway makes has these.
inline constexpr auto console_headers =
    std::to_array<std::pair<std::string_view, std::string_view>>({
        {"X-Content-Type-Options", "nosniff"},
        {"Referrer-Policy", "no-referrer"},
        {"Content-Security-Policy",
         "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
         "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
         "require-trusted-types-for 'script'"},
    });

[[nodiscard]] HttpResponse with_console_headers(HttpResponse response);

// route_unknown if the program was built with STARLING_CONSOLE=OFF.
[[nodiscard]] std::optional<Error> console_missing();

// Whether the path is /console or lies below it.
[[nodiscard]] bool asks_for_page(const HttpRequest& request);

// The file, a redirection to /console/ for the paths / and /console, or an error. It needs no
// token, but checks Host and Origin.
[[nodiscard]] HttpResponse page_response(const HttpRequest& request);

}  // namespace starling::cli
