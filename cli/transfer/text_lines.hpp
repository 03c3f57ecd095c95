// Reads the lines of a UTF-8 file or pipe, more than once if needed.
//
// A file is read again, in bounded memory. The lines of a pipe stay in memory instead.
//
// Errors: file_missing, file_unreadable, file_too_large (a line), text_not_utf8. Not thread safe.
#pragma once

#include <starling/error.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <istream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace starling::cli {

class TextLines {
public:
    static constexpr std::size_t line_bytes_max = 97 * 1024 * 1024;  // the JSON of a large value

    // The path "-" is standard input.
    [[nodiscard]] static Result<TextLines> open(const std::string& path);

    // Without its LF and a byte order mark. Nothing at the end of the input.
    [[nodiscard]] Result<std::optional<std::string>> next();

    // Of the line that next() returned or failed to read, from 1.
    [[nodiscard]] std::uint64_t number() const { return number_; }

    // The text after as many empty lines, so that a parser's error has its position in the input.
    [[nodiscard]] std::string at_its_line(std::string_view text) const;

    void rewind();

private:
    explicit TextLines(std::unique_ptr<std::streambuf> file);

    std::unique_ptr<std::streambuf> file_;
    std::streamoff start_;            // negative for a pipe
    std::unique_ptr<char[]> buffer_;  // NOLINT(*-avoid-c-arrays): only the used pages take memory
    std::deque<std::string> piped_;
    bool has_ended_ = false;  // a terminal would deliver more input after its end
    std::uint64_t number_ = 0;
};

}  // namespace starling::cli
