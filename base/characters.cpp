#include "base/characters.hpp"

#include "base/bytes.hpp"

#include <boost/algorithm/string/trim.hpp>
#include <boost/nowide/utf/utf.hpp>

#include <algorithm>
#include <locale>

namespace starling {
namespace {

namespace utf = boost::nowide::utf;
using Utf8 = utf::utf_traits<char>;

// Unicode's Bidi_Control characters reorder the text around them, and U+2028 and U+2029 break it.
bool changes_text_order(utf::code_point code) {
    return code == 0x61c || code == 0x200e || code == 0x200f ||
           (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

bool is_control(utf::code_point code) {
    return code < 0x20 || (code >= 0x7f && code < 0xa0) || changes_text_order(code);
}

// Control characters but those to keep, and what is no character, as \xNN.
// The decoder is inlined, because listings escape every name.
[[gnu::flatten]] std::string escaped(std::string_view text, std::string_view kept) {
    std::string shown;
    while (!text.empty()) {
        const char* next = text.data();
        const utf::code_point code = Utf8::decode(next, text.data() + text.size());
        const bool is_valid = utf::is_valid_codepoint(code);
        const std::string_view character(text.data(), is_valid ? next : text.data() + 1);
        if (is_valid && (!is_control(code) || kept.find(text.front()) != std::string_view::npos)) {
            shown += character;
        } else {
            for (const std::uint8_t& byte : view_of(character)) shown += "\\x" + to_hex({&byte, 1});
        }
        text.remove_prefix(character.size());
    }
    return shown;
}

}  // namespace

std::string printable(std::string_view text) {
    return escaped(text, {});
}

std::string harmless(std::string_view text) {
    return escaped(text, "\n\t");
}

// Every string of a request passes here, so the decoder is inlined and ASCII bypasses it.
[[gnu::flatten]] std::size_t first_broken(std::string_view text) {
    constexpr std::uint64_t high_bits = 0x8080'8080'8080'8080;
    const char* const end = text.data() + text.size();
    for (const char* next = text.data(); next != end;) {
        const ByteView rest = view_of({next, end});
        if (rest.size() >= sizeof high_bits && (load_u64(rest) & high_bits) == 0) {
            next += sizeof high_bits;
        } else if (Utf8::trail_length(*next) == 0) {
            ++next;
        } else if (!utf::is_valid_codepoint(Utf8::decode(next, end))) {
            return text.size() - rest.size();
        }
    }
    return std::string_view::npos;
}

std::string_view without_order_mark(std::string_view text) {
    constexpr std::string_view mark = "\xef\xbb\xbf";
    return text.starts_with(mark) ? text.substr(mark.size()) : text;
}

Result<std::string_view> utf8_text(std::string_view bytes) {
    const std::string_view text = without_order_mark(bytes);
    const std::size_t wrong = std::min(first_broken(text), text.find('\0'));
    if (wrong == std::string_view::npos) return text;
    return failure(
        ErrorCode::invalid, "text_not_utf8",
        place_text(text, wrong) + ": the byte 0x" + to_hex(view_of(text.substr(wrong, 1))) +
            " is not valid in UTF-8 text",
        "convert the input from its encoding with iconv, as in iconv -f UTF-16 -t UTF-8");
}

Result<std::string_view> trimmed_text(std::string_view bytes) {
    return utf8_text(bytes).map([](std::string_view text) {
        return boost::algorithm::trim_copy(text, std::locale::classic());
    });
}

bool is_inside_character(std::string_view text, std::size_t offset) {
    return offset < text.size() && Utf8::is_trail(text[offset]);
}

std::size_t character_count(std::string_view text) {
    return static_cast<std::size_t>(
        std::ranges::count_if(text, [](char byte) { return Utf8::is_lead(byte); }));
}

std::string_view first_characters(std::string_view text, std::size_t count) {
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (Utf8::is_lead(text[at]) && count-- == 0) return text.substr(0, at);
    }
    return text;
}

std::string_view text_start(std::string_view text, std::size_t most) {
    while (most > 0 && is_inside_character(text, most)) --most;
    return text.substr(0, most);
}

std::string_view text_end(std::string_view text, std::size_t most) {
    std::size_t start = text.size() - std::min(text.size(), most);
    while (is_inside_character(text, start)) ++start;
    return text.substr(start);
}

std::string place_text(std::string_view text, std::size_t offset) {
    const std::string_view before = text.substr(0, offset);
    const std::size_t line = before.rfind('\n') + 1;  // after the last one; 0 when there is none
    return "line " + std::to_string(std::ranges::count(before, '\n') + 1) + ", column " +
           std::to_string(character_count(before.substr(line)) + 1);
}

std::string shortened(std::string_view text, std::size_t most) {
    if (text.size() <= most) return std::string(text);
    return std::string(text_start(text, most)) + "...";
}

std::string shell_word(std::string_view word) {
    constexpr std::string_view plain =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./,:=@%+";
    if (!word.empty() && word.find_first_not_of(plain) == std::string_view::npos) {
        return std::string(word);
    }
    std::string quoted = "'";
    for (const char letter : word)
        quoted += letter == '\'' ? std::string("'\\''") : std::string(1, letter);
    return quoted + '\'';
}

}  // namespace starling
