// The local interface as an OpenAPI 3.1 document, made from the table of routes.
//
// Pure functions of constants, thread safe.
#pragma once

#include <starling/value.hpp>

namespace starling::cli {

[[nodiscard]] Value::Map openapi_document();

}  // namespace starling::cli
