// Texts as characters: where UTF-8 is broken, where a byte stands, what may be shown.
//
// Pure functions, thread safe.
#pragma once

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

// "line 3, column 7" of the byte at this offset; both begin with 1, columns count characters.
[[nodiscard]] std::string place_text(std::string_view text, std::size_t offset);

// At most so many bytes of a text, "..." behind what was cut; no character is cut in two.
[[nodiscard]] std::string shortened(std::string_view text, std::size_t most);

// A word as a shell takes it: in quotes unless it is plain.
[[nodiscard]] std::string shell_word(std::string_view word);

}  // namespace starling
