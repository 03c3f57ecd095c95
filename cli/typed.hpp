// Values as people and scripts give them: words, standard input and what programs print.
// docs/reference/values.md tells users the same.
//
//   it begins with {  [  or  "     JSON, or an error that names the place
//   true, false, null              JSON
//   a number                       JSON if it is printed as the same word, else a text: 1.10, 007
//   anything else                  a text
//
// Blanks and line ends around JSON do not count; a text keeps its own.
//
// Pure functions, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace starling::cli {

enum class WordType : std::uint8_t { as_it_looks, text, json, bytes };

// What must fit into one value: the whole document, or each of its members.
enum class JsonParts : std::uint8_t { one, members };

// Like json_value(), but it refuses a value that is far too long before it parses the text. A list
// of small numbers would take a hundred times its size in memory. Error: value_too_long.
[[nodiscard]] Result<Value> measured_json(std::string_view text, JsonParts parts = JsonParts::one);

// json_malformed, number_inexact; text_not_utf8 unless bytes are wanted.
[[nodiscard]] Result<Value> typed_value(std::string_view word,
                                        WordType type = WordType::as_it_looks);

// The text of a UTF-8 file, or of standard input (-), without a byte order mark and with \n as its
// line end. Errors: those of read_text, and text_not_utf8, which names the file and the byte.
[[nodiscard]] Result<std::string> written_text(const std::string& path);
[[nodiscard]] Result<std::string> written_text(std::string_view bytes, const std::string& source);

// The JSON document in such a file. A syntax error names the file.
[[nodiscard]] Result<Value> written_json(const std::string& path);

// The output of a program as a value.  Nobody is there to ask: it is bytes when it cannot be a
// text, and a text when it begins like JSON but is none, with a remark that says so.
struct Printed {
    Value value{};
    std::string remark{};
};

[[nodiscard]] Printed printed_value(std::string output);

// The text as it is given without the newline that ends its last line.
[[nodiscard]] std::string without_newline(std::string text);

}  // namespace starling::cli
