// Messages as documents, and as text for people.
//
// Pure functions, thread safe.
#pragma once

#include <starling/mail.hpp>
#include <starling/value.hpp>

#include <string>

namespace starling::cli {

// `text` is the data as text, whatever it is.
[[nodiscard]] Value::Map document_of(const Mail& mail);

// From the documents.
[[nodiscard]] std::string mailbox_text(const Value& page);
[[nodiscard]] std::string message_text(const Value& mail);

}  // namespace starling::cli
