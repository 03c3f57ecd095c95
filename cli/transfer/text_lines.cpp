#include "cli/transfer/text_lines.hpp"

#include "base/characters.hpp"

#include <ext/stdio_filebuf.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>

namespace starling::cli {

Result<TextLines> TextLines::open(const std::string& path) {
    const int file = path == "-" ? ::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3)
                                 : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    // std::cin reads a byte at a time, and /dev/stdin cannot be opened if it is a socket.
    if (file >= 0) {
        return TextLines(std::make_unique<__gnu_cxx::stdio_filebuf<char>>(file, std::ios::in));
    }
    const int cause = errno;
    return failure(
        cause == ENOENT ? ErrorCode::not_found : ErrorCode::failed,
        cause == ENOENT ? "file_missing" : "file_unreadable",
        fmt::format("cannot read {}: {}", printable(path), std::generic_category().message(cause)));
}

TextLines::TextLines(std::unique_ptr<std::streambuf> file)
    : file_(std::move(file)),
      start_(file_->pubseekoff(0, std::ios::cur)),
      // NOLINTNEXTLINE(*-avoid-c-arrays)
      buffer_(std::make_unique_for_overwrite<char[]>(line_bytes_max + 1)) {}

void TextLines::rewind() {
    number_ = 0;
    if (start_ < 0) return;
    file_->pubseekpos(start_);
    has_ended_ = false;
}

std::string TextLines::at_its_line(std::string_view text) const {
    return std::string(number_ - 1, '\n').append(text);
}

Result<std::optional<std::string>> TextLines::next() {
    if (++number_ <= piped_.size()) return piped_[number_ - 1];
    if (has_ended_) return std::nullopt;
    std::istream input(file_.get());
    input.getline(buffer_.get(), line_bytes_max + 1);
    if (input.bad()) {
        return failure(ErrorCode::failed, "file_unreadable",
                       "cannot read the input: " + std::generic_category().message(errno));
    }
    has_ended_ = input.eof();
    if (input.gcount() == 0) return std::nullopt;
    if (input.fail()) {
        return failure(ErrorCode::invalid, "file_too_large", "the line is longer than 97 MiB",
                       "put each record on a line of its own");
    }
    const auto size = static_cast<std::size_t>(input.gcount()) - (has_ended_ ? 0 : 1);
    const std::string_view bytes = without_order_mark({buffer_.get(), size});
    const auto line = utf8_text(bytes);
    if (!line) return tl::unexpected(utf8_text(at_its_line(bytes)).error());
    if (start_ < 0) piped_.emplace_back(*line);
    return std::string(*line);
}

}  // namespace starling::cli
