// Messages as documents.
//
// Pure functions, thread safe.
#pragma once

#include <starling/mail.hpp>
#include <starling/value.hpp>

#include <string>

namespace starling::cli {

// `text` is the data as text, whatever it is.
[[nodiscard]] Value::Map document_of(const Mail& mail);

}  // namespace starling::cli
