// Values as the program reads and writes them: JSON text, and members of documents.
//
// Pure functions, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/value.hpp>

#include <string>
#include <string_view>

namespace starling::cli {

// One line.
[[nodiscard]] inline std::string json_text(const Value& value) {
    return value.json();
}

// As json_text, over several indented lines.
[[nodiscard]] inline std::string json_pages(const Value& value) {
    return value.json(2);
}

// Errors as those of Value::from_json.
[[nodiscard]] inline Result<Value> json_value(std::string_view text) {
    return Value::from_json(text);
}

// A member of a map, or null.
[[nodiscard]] inline const Value& at(const Value& map, std::string_view key) {
    return map[key];
}

// The text or number under a key; empty or 0 when it is missing or something else.
[[nodiscard]] std::string text_at(const Value& map, std::string_view key);
[[nodiscard]] std::int64_t number_at(const Value& map, std::string_view key);

// The list under a key; empty when it is missing or something else.
[[nodiscard]] const Value::List& list_at(const Value& map, std::string_view key);

}  // namespace starling::cli
