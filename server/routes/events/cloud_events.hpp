// Reads CloudEvents 1.0 from a request: the binary, structured and batched modes of the HTTP
// binding, with the JSON event format.
//
// Pure functions, thread safe.
#pragma once

#include "server/http/message.hpp"
#include <starling/error.hpp>
#include <starling/event.hpp>

#include <cstdint>
#include <string_view>
#include <vector>

namespace starling::cli {

inline constexpr std::string_view cloud_event_type = "application/cloudevents+json";
inline constexpr std::string_view cloud_event_batch_type = "application/cloudevents-batch+json";

enum class ContentMode : std::uint8_t { none, binary, structured, batched };

// `none`: neither its media type nor a ce- header marks the request as a CloudEvent.
[[nodiscard]] ContentMode content_mode(const HttpRequest& request);

// One event, or those of a batch. Requires a content mode other than `none`.
// Errors: event_malformed, media_type_unsupported, too_many_operations and those of json_value().
[[nodiscard]] Result<std::vector<Publication>> publications_in(const HttpRequest& request);

}  // namespace starling::cli
