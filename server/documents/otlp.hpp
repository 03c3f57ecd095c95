// The steps of an explanation as OpenTelemetry spans, in the JSON encoding of OTLP.
//
// Each agent at each node is a resource. A step's first cause in its own trace is the parent of its
// span, and its other causes are links. A step is an instant, so its span lasts until the last step
// that it led to.
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

namespace starling::cli {

// `explanation` is the document of GET /v1/why. Returns an ExportTraceServiceRequest.
[[nodiscard]] Value::Map otlp_document(const Value& explanation);

}  // namespace starling::cli
