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
// json_writer.cpp writes, json_reader.cpp reads into a tree, and json_packer.cpp reads into the
// stored bytes.  Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <cstdint>
#include <optional>
#include <string_view>

namespace starling::io {

inline constexpr std::string_view json_bytes_form = "$base64";
inline constexpr std::string_view json_text_form = "$base64-text";
inline constexpr std::string_view json_double_form = "$double";
inline constexpr std::string_view json_map_form = "$map";

[[nodiscard]] constexpr bool is_form_name(std::string_view key) {
    return key == json_bytes_form || key == json_text_form || key == json_double_form ||
           key == json_map_form;
}

// The general reader, which builds a tree and makes all errors of Value::from_json().
[[nodiscard]] Result<Value> tree_from_json(std::string_view text);

// The value that a map stands for; nothing: itself.
[[nodiscard]] std::optional<Value> meant_by(const Value::Map& map);

// Whether it should stand for bytes, but is no base64.
[[nodiscard]] bool is_broken_form(const Value::Map& map);

// The characters that have a short escape in a string, and the letters that stand for them.
inline constexpr std::string_view json_escaped = "\n\"\\\t\r\b\f/";
inline constexpr std::string_view json_escapes = "n\"\\trbf/";

// Tests eight bytes at once, and sets the high bit of the first that needs an escape. The bits of
// later bytes may be set wrongly.
[[nodiscard]] constexpr std::uint64_t escape_marks(std::uint64_t word) {
    constexpr std::uint64_t ones = 0x0101'0101'0101'0101;
    const auto below = [](std::uint64_t bytes, std::uint64_t bound) {
        return (bytes - ones * bound) & ~bytes & ones * 0x80;
    };
    return below(word, ' ') | below(word ^ ones * '"', 1) | below(word ^ ones * '\\', 1);
}

// The same, and for a byte outside ASCII.
[[nodiscard]] constexpr std::uint64_t unusual_marks(std::uint64_t word) {
    return escape_marks(word) | (word & 0x8080'8080'8080'8080);
}

// How many bytes at the start of the text are neither a quote, a backslash nor a control character.
[[nodiscard]] std::size_t unescaped_length(std::string_view text);

// The same, but a byte outside ASCII ends it too, so that no check of UTF-8 has to follow.
[[nodiscard]] std::size_t plain_ascii_length(std::string_view text);

}  // namespace starling::io
