// Bids and workers as text for people.
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace starling::cli {

// A table of bids. Columns without any value are left out.
[[nodiscard]] std::string bids_text(const Value::List& bids, std::int64_t omitted);

// A table of workers, and below it the description and contracts of each skill. An item has the
// names `agent` and `node`, and the document `worker`.
[[nodiscard]] std::string workers_text(const Value::List& workers);

// "ann at dev-2" for a task or an attempt; only the node if the worker has no name.
[[nodiscard]] std::string worker_text(const Value& document, std::string_view node_field);

}  // namespace starling::cli
