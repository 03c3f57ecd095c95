// Request headers that change what a request means: preconditions, idempotency keys, media types
// and codings. Each is either translated into the route's own fields or refused by name, before the
// handler runs. Headers that HTTP lets a server ignore (Accept, Prefer, Range of a GET) pass.
//
// Pure functions, thread safe.
#pragma once

#include "server/http/message.hpp"
#include "server/routes/routes.hpp"
#include <starling/error.hpp>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

inline constexpr std::string_view merge_patch_type = "application/merge-patch+json";

struct HeaderUse {
    std::string_view name;   // If-Match
    std::string_view field;  // that it stands for; empty if the handler evaluates it
    std::string_view help;
};

[[nodiscard]] std::vector<HeaderUse> headers_of(const Route& route);
[[nodiscard]] bool has_etag(const Route& route);
[[nodiscard]] bool takes_merge_patch(const Route& route);
[[nodiscard]] bool takes_cloud_events(const Route& route);

// The request with its headers translated into fields; nothing if it needs no translation.
// Errors: header_unsupported, media_type_unsupported, and those of json_value().
[[nodiscard]] Result<std::optional<HttpRequest>> translated(const Route& route,
                                                            const HttpRequest& request);

// The response to a read of something that exists: 200, or 304 or 412 as its preconditions say.
// `version` becomes the ETag; it is empty if no version identifies the contents.
[[nodiscard]] HttpResponse conditional_response(const HttpRequest& request,
                                                const std::string& version, std::string body);

}  // namespace starling::cli
