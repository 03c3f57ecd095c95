// The JSON form of an exported record, as the routes and the lines of a file have it.
//
// Pure functions, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/transfer.hpp>
#include <starling/value.hpp>

namespace starling::cli {

// Omits the members that are empty.
[[nodiscard]] Value::Map key_record_document(const KeyRecord& record);

// Error: query_malformed names the member that is missing, unknown or invalid.
[[nodiscard]] Result<KeyRecord> key_record_in(const Value& document);

}  // namespace starling::cli
