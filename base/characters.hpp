// Texts as characters: where UTF-8 is broken, where a byte stands, what may be shown.
//
// Pure functions, thread safe.
#pragma once

#include <starling/error.hpp>

#include <cstddef>
#include <string>
#include <string_view>

namespace starling {

// Control bytes and broken UTF-8 shown as \xNN, so that a name cannot steer a terminal.
[[nodiscard]] std::string printable(std::string_view text);

// The same, but lines and tabs stay: for a text that is shown as it is.
[[nodiscard]] std::string harmless(std::string_view text);

// Where the first byte stands that is no UTF-8; npos when all of it is.
[[nodiscard]] std::size_t first_broken(std::string_view text);

// Without the byte order mark that Windows tools put at the start of UTF-8.
[[nodiscard]] std::string_view without_order_mark(std::string_view text);

// The text of a file, without its byte order mark. The error text_not_utf8 names the first byte
// that is not UTF-8 or is zero; UTF-16 without a mark is valid UTF-8 but for its zeros.
[[nodiscard]] Result<std::string_view> utf8_text(std::string_view bytes);

// The same without the whitespace around it, for a file that holds one secret, key or token.
[[nodiscard]] Result<std::string_view> trimmed_text(std::string_view bytes);

// Whether the byte at this offset continues a character; false at the end of the text.
[[nodiscard]] bool is_inside_character(std::string_view text, std::size_t offset);

[[nodiscard]] std::size_t character_count(std::string_view text);

// The first `count` characters.
[[nodiscard]] std::string_view first_characters(std::string_view text, std::size_t count);

// The longest start, or end, that has at most `most` bytes and cuts no character in two.
[[nodiscard]] std::string_view text_start(std::string_view text, std::size_t most);
[[nodiscard]] std::string_view text_end(std::string_view text, std::size_t most);

// "line 3, column 7" of the byte at this offset; both begin with 1, columns count characters.
[[nodiscard]] std::string place_text(std::string_view text, std::size_t offset);

// At most so many bytes of a text, "..." behind what was cut; no character is cut in two.
[[nodiscard]] std::string shortened(std::string_view text, std::size_t most);

// A word as a shell takes it: in quotes unless it is plain.
[[nodiscard]] std::string shell_word(std::string_view word);

}  // namespace starling
