// Bytes as one word that people copy: a prefix, base64url, and a checksum that finds a slip.
//
//   word_of ──> "st1_ABEiM0RV..." ──> bytes_in
//
//   I1  One mistyped character, a missing end or a word of another form gives no bytes.
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"

#include <tl/expected.hpp>

#include <string>
#include <string_view>

namespace starling::io {

struct WordForm {
    std::string_view prefix;  // "st1_"
    std::string_view domain;  // of its checksum
};

[[nodiscard]] std::string word_of(const WordForm& form, ByteView bytes);

// Else why it is no such word: "its checksum is wrong".
[[nodiscard]] tl::expected<Bytes, std::string> bytes_in(const WordForm& form,
                                                        std::string_view word);

}  // namespace starling::io
