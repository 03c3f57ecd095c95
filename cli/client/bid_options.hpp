// The options about bids, as the fields of requests.
//
//   --label region=eu --label gpu=24      {"region": "eu", "gpu": 24}
//   --bid cost=2,confidence=0.7           {"cost": 2, "confidence": 0.7}
//
// Each option also takes a JSON object. The node checks names and ranges.
//
// Pure functions, thread safe.
#pragma once

#include "cli/command.hpp"

#include <string>

namespace starling::cli {

// --prefer: the name of a rule, or weights; null without the option. Error: bad_option.
[[nodiscard]] Result<Value> preference_of(const Invocation& call);

// The fields of /v1/serve for --description, --label, --bid, --bid-with and the retries.
// Error: bad_option.
[[nodiscard]] Result<Value::Map> worker_terms(const Invocation& call);

}  // namespace starling::cli
