#include "cli/transfer/text_lines.hpp"

#include "server/common/words.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <string_view>
#include <system_error>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t text_line_bytes_max = 97 * 1024 * 1024;  // the JSON of a large value
constexpr std::size_t text_chunk_bytes = 64 * 1024;
constexpr std::string_view utf8_order_mark = "\xef\xbb\xbf";

tl::unexpected<Error> undecodable_text(const std::string& cause) {
    return failure(ErrorCode::invalid, "text_not_utf8", cause, "save the file as UTF-8");
}

void append_code_point(char32_t point, std::string& text) {
    if (point < 0x80) return text.push_back(static_cast<char>(point));
    const unsigned following = point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
    text.push_back(static_cast<char>((0xff80U >> following) | (point >> (6 * following))));
    for (unsigned left = following; left > 0; --left) {
        text.push_back(static_cast<char>(0x80U | ((point >> (6 * (left - 1))) & 0x3fU)));
    }
}

}  // namespace

Result<TextLines> TextLines::open(const std::string& path) {
    Descriptor file(path == "-" ? ::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3)
                                : ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (file.is_open()) return TextLines(std::move(file));
    const int cause = errno;
    return failure(
        ErrorCode::invalid, cause == ENOENT ? "file_missing" : "file_unreadable",
        fmt::format("cannot read {}: {}", printable(path), std::generic_category().message(cause)));
}

TextLines::TextLines(Descriptor file) : file_(std::move(file)) {
    struct stat facts {};

    if (::fstat(file_.get(), &facts) == 0 && S_ISREG(facts.st_mode)) {
        start_ = ::lseek(file_.get(), 0, SEEK_CUR);
    }
}

void TextLines::rewind() {
    ::lseek(file_.get(), start_, SEEK_SET);
    *this = TextLines(std::move(file_));
}

Result<void> TextLines::fill(std::size_t bytes) {
    while (buffer_.size() - used_ < bytes) {
        buffer_.erase(0, std::exchange(used_, 0));
        const std::size_t held = buffer_.size();
        buffer_.resize(held + text_chunk_bytes);
        const ssize_t count = ::read(file_.get(), &buffer_[held], text_chunk_bytes);
        const int cause = errno;
        buffer_.resize(held + (count > 0 ? static_cast<std::size_t>(count) : 0));
        if (count == 0) break;
        if (count > 0 || cause == EINTR) continue;
        return failure(ErrorCode::invalid, "file_unreadable",
                       "cannot read the input: " + std::generic_category().message(cause));
    }
    return {};
}

// Without a byte order mark, the zero byte of the first ASCII character shows UTF-16.
Result<void> TextLines::detect_encoding() {
    using namespace std::string_view_literals;
    if (auto filled = fill(4); !filled) return filled;
    const std::string_view head = std::string_view(buffer_).substr(0, 4);
    encoding_ = Encoding::utf8;
    if (head.starts_with("\x1f\x8b")) {
        return failure(ErrorCode::invalid, "file_unreadable", "the input is compressed with gzip",
                       "pipe it through zcat");
    }
    if (head.size() < 2) return {};
    if (head.starts_with("\0\0"sv) || head.substr(2) == "\0\0"sv) {
        return undecodable_text("the input is binary data or UTF-32");
    }
    if (head.starts_with("\xff\xfe") || head[1] == '\0') encoding_ = Encoding::utf16le;
    if (head.starts_with("\xfe\xff") || head[0] == '\0') encoding_ = Encoding::utf16be;
    return {};
}

Result<std::optional<char32_t>> TextLines::unit() {
    const std::size_t width = encoding_ == Encoding::utf8 ? 1 : 2;
    if (buffer_.size() - used_ < width) {
        if (const auto filled = fill(width); !filled) return tl::unexpected(filled.error());
        if (buffer_.empty()) return std::nullopt;
        if (buffer_.size() < width) return undecodable_text("the UTF-16 input ends in a character");
    }
    const char32_t first = static_cast<unsigned char>(buffer_[used_++]);
    if (width == 1) return first;
    const char32_t second = static_cast<unsigned char>(buffer_[used_++]);
    return encoding_ == Encoding::utf16le ? second * 256 + first : first * 256 + second;
}

Result<void> TextLines::append_utf16(char32_t first, std::string& line) {
    if (first < 0xd800 || first > 0xdfff) {
        append_code_point(first, line);
        return {};
    }
    const auto next = unit();
    if (!next) return tl::unexpected(next.error());
    const char32_t second = next->value_or(0);
    if (first > 0xdbff || second < 0xdc00 || second > 0xdfff) {
        return undecodable_text("the UTF-16 input has an unpaired surrogate");
    }
    append_code_point(0x10000 + (first - 0xd800) * 0x400 + (second - 0xdc00), line);
    return {};
}

Result<std::optional<std::string>> TextLines::next() {
    ++number_;
    const auto known = encoding_ == Encoding::unknown ? detect_encoding() : Result<void>();
    if (!known) return tl::unexpected(known.error());
    std::string line;
    while (line.size() <= text_line_bytes_max) {
        const auto read = unit();
        if (!read) return tl::unexpected(read.error());
        if (!*read && line.empty()) return std::nullopt;
        const char32_t each = read->value_or(U'\n');
        if (std::exchange(follows_cr_, each == U'\r') && each == U'\n') continue;
        if (each == U'\n' || each == U'\r') {
            // Concatenated files have a mark at the start of any line.
            return line.starts_with(utf8_order_mark) ? line.substr(utf8_order_mark.size()) : line;
        }
        if (encoding_ == Encoding::utf8) {
            line.push_back(static_cast<char>(each));
        } else if (const auto appended = append_utf16(each, line); !appended) {
            return tl::unexpected(appended.error());
        }
    }
    return failure(ErrorCode::invalid, "file_too_large", "the line is longer than 97 MiB",
                   "put each record on a line of its own");
}

}  // namespace starling::cli
