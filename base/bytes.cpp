#include "base/bytes.hpp"

#include <boost/algorithm/hex.hpp>

#include <algorithm>
#include <charconv>

namespace starling {

bool equal(ByteView a, ByteView b) {
    return text_of(a) == text_of(b);
}

std::string to_hex(ByteView bytes) {
    std::string text(bytes.size() * 2, '0');
    boost::algorithm::hex_lower(bytes.begin(), bytes.end(), text.data());
    return text;
}

// boost::algorithm::unhex reports a wrong digit by an exception, and takes five times as long.
bool read_hex(std::string_view text, std::span<std::uint8_t> out) {
    if (text.size() != 2 * out.size()) return false;
    const char* digits = text.data();
    for (std::uint8_t& byte : out) {
        if (std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) return false;
        digits += 2;
    }
    return true;
}

std::optional<Bytes> from_hex(std::string_view text) {
    Bytes bytes(text.size() / 2);
    if (!read_hex(text, bytes)) return std::nullopt;
    return bytes;
}

bool is_lower_hex(std::string_view text) {
    return std::ranges::all_of(text, [](char each) {
        return (each >= '0' && each <= '9') || (each >= 'a' && each <= 'f');
    });
}

std::string percent_decoded(std::string_view text, char slash) {
    std::string decoded;
    for (std::size_t at = 0; at < text.size(); ++at) {
        std::uint8_t byte = 0;
        if (text[at] == '%' && read_hex(text.substr(at + 1, 2), {&byte, 1})) {
            decoded += byte == '/' ? slash : static_cast<char>(byte);
            at += 2;
        } else {
            decoded += text[at];
        }
    }
    return decoded;
}

}  // namespace starling
