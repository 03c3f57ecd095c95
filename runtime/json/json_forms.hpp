// starling::Value as JSON text and back.  What JSON has no word for is a map of one key:
//
//   bytes                          {"$base64": "AP8="}
//   a text that is no UTF-8        {"$base64-text": "/w=="}
//   infinities and not-a-number    {"$double": "-Infinity"}
//   a map that looks like one of   {"$map": [["$base64", "a user's own"]]}
//   these, or whose keys are no
//   UTF-8
//
// Invariants:
//   I1  Text made from a Value gives that Value back: a whole double keeps its ".0".
//   I2  Text is taken as it stands or refused: no number is rounded, no key stands twice.
//   I3  Hostile text gives an error that names the place; nothing deeper than 64 levels is built.
//
// json_writer.cpp and json_reader.cpp are the two ways.  Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <optional>
#include <string_view>

namespace starling::io {

inline constexpr std::string_view json_bytes_form = "$base64";
inline constexpr std::string_view json_text_form = "$base64-text";
inline constexpr std::string_view json_double_form = "$double";
inline constexpr std::string_view json_map_form = "$map";

// The value that a map stands for; nothing: itself.
[[nodiscard]] std::optional<Value> meant_by(const Value::Map& map);

// Whether it should stand for bytes, but is no base64.
[[nodiscard]] bool is_broken_form(const Value::Map& map);

// The characters that have a short escape in a string, and the letters that stand for them.
inline constexpr std::string_view json_escaped = "\n\"\\\t\r\b\f/";
inline constexpr std::string_view json_escapes = "n\"\\trbf/";

// How many bytes at the start of the text are neither a quote, a backslash nor a control character.
[[nodiscard]] std::size_t unescaped_length(std::string_view text);

}  // namespace starling::io
