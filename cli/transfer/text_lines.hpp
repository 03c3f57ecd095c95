// Reads the lines of a text file or pipe as editors save them, in bounded memory.
//
// The input is UTF-8, or UTF-16 in either byte order, with or without a byte order mark. A line
// ends with LF, CRLF or CR. Lines are returned as UTF-8; their validity is the caller's concern.
//
// Errors: file_missing, file_unreadable, file_too_large (a line), text_not_utf8. Not thread safe.
#pragma once

#include "server/common/descriptor.hpp"
#include <starling/error.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace starling::cli {

class TextLines {
public:
    // The path "-" is standard input.
    [[nodiscard]] static Result<TextLines> open(const std::string& path);

    // Nothing at the end of the input.
    [[nodiscard]] Result<std::optional<std::string>> next();

    // Of the line that next() returned or failed to read, from 1.
    [[nodiscard]] std::uint64_t number() const { return number_; }

    // A regular file can be read again; a pipe cannot.
    [[nodiscard]] bool can_rewind() const { return start_ >= 0; }

    void rewind();

private:
    enum class Encoding : std::uint8_t { unknown, utf8, utf16le, utf16be };

    explicit TextLines(Descriptor file);

    // Reads until `bytes` are buffered or the input ends.
    [[nodiscard]] Result<void> fill(std::size_t bytes);
    [[nodiscard]] Result<void> detect_encoding();
    // A byte of UTF-8 or a unit of UTF-16; nothing at the end.
    [[nodiscard]] Result<std::optional<char32_t>> unit();
    [[nodiscard]] Result<void> append_utf16(char32_t first, std::string& line);

    Descriptor file_;
    std::int64_t start_ = -1;  // the offset in a regular file
    std::string buffer_;
    std::size_t used_ = 0;
    Encoding encoding_ = Encoding::unknown;
    std::uint64_t number_ = 0;
    bool follows_cr_ = false;
};

}  // namespace starling::cli
