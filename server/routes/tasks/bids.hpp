// Bids in requests, and requests for bids on a worker's stream.
//
// Not thread safe, as routes/routes.hpp.
#pragma once

#include "server/http/server.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/routes.hpp"
#include <starling/bid.hpp>
#include <starling/task.hpp>

#include <functional>
#include <string_view>

namespace starling::cli {

inline constexpr Field require_field{
    "require", "a condition on the worker's labels, .agent, .node and .bid, such as .gpu >= 16"};
inline constexpr Field prefer_field{
    "prefer", R"(cheapest, fastest, confident, reliable, or weights such as {"cost": 1})",
    Field::value};
inline constexpr Field bid_within_field{
    "bid_within_ms", "how long to wait for bid functions; default 1 s, at most 30 s",
    Field::duration};

// Reads an object such as {"cost": 2, "confidence": 0.9}. The node checks the ranges.
// Error: bid_malformed, for a value of another shape.
[[nodiscard]] Result<Bid> bid_from(const Value& value);

// Reads the fields `description`, `labels` and `bid`. The two objects may be strings of JSON, as
// they have to be in a query.
void read_worker_fields(Fields& in, ServeOptions& options);
[[nodiscard]] Value worker_schema_in(Fields& in);

// A function that sends each request as a `bid` event. A stream ends when 1 MiB is queued for its
// reader, so requests wait until the stream has room, and are dropped when their time is over.
[[nodiscard]] std::function<void(const BidRequest&)> bid_request_sender(const Exchange& exchange);

}  // namespace starling::cli
