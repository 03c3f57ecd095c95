#include "base/characters.hpp"

#include "base/bytes.hpp"

#include <algorithm>

namespace starling {
namespace {

std::string hex_escape(char byte) {
    constexpr std::string_view digits = "0123456789abcdef";
    const auto number = static_cast<unsigned char>(byte);
    return {'\\', 'x', digits[number >> 4U], digits[number & 0xfU]};
}

// How many bytes the UTF-8 character that stands here has, by RFC 3629; 0 for none.
std::size_t character_size(std::string_view text) {
    const auto byte = [&](std::size_t place) -> unsigned {
        return place < text.size() ? static_cast<unsigned char>(text[place]) : 0U;
    };
    const unsigned first = byte(0);
    if (first < 0x80) return 1;
    if (first < 0xc2 || first > 0xf4) return 0;
    // Outside of these, the second byte makes an overlong form, half a pair or no character at all.
    const unsigned lowest = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
    const unsigned highest = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
    if (byte(1) < lowest || byte(1) > highest) return 0;
    const std::size_t size = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
    for (std::size_t place = 2; place < size; ++place) {
        if ((byte(place) & 0xc0U) != 0x80U) return 0;
    }
    return size;
}

// Unicode's Bidi_Control characters reorder the text around them, and U+2028 and U+2029 break it.
bool changes_text_order(std::string_view character) {
    if (character.size() != 3) return character == "\xd8\x9c";
    const auto last = static_cast<unsigned char>(character.back());
    if (character.starts_with("\xe2\x81")) return last >= 0xa6 && last <= 0xa9;
    return character.starts_with("\xe2\x80") &&
           (last == 0x8e || last == 0x8f || (last >= 0xa8 && last <= 0xae));
}

bool is_control(std::string_view character) {
    const auto first = static_cast<unsigned char>(character.front());
    if (character.size() == 1) return first < 0x20 || first == 0x7f;
    if (changes_text_order(character)) return true;
    return first == 0xc2 && static_cast<unsigned char>(character[1]) < 0xa0;
}

// Control characters but those to keep, and what is no character, as \xNN.
std::string escaped(std::string_view text, std::string_view kept) {
    std::string shown;
    while (!text.empty()) {
        const std::size_t size = character_size(text);
        const std::string_view character = text.substr(0, std::max<std::size_t>(size, 1));
        const bool is_kept = kept.find(text.front()) != std::string_view::npos;
        if (size > 0 && (is_kept || !is_control(character))) {
            shown += character;
        } else {
            for (const char byte : character) shown += hex_escape(byte);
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

std::size_t first_broken(std::string_view text) {
    std::size_t place = 0;
    constexpr std::uint64_t high_bits = 0x8080'8080'8080'8080;
    while (place < text.size()) {
        const ByteView rest = view_of(text).subspan(place);
        if (rest.size() >= sizeof high_bits && (load_u64(rest) & high_bits) == 0) {
            place += sizeof high_bits;
            continue;
        }
        const std::size_t size = character_size(text.substr(place));
        if (size == 0) return place;
        place += size;
    }
    return std::string_view::npos;
}

std::string place_text(std::string_view text, std::size_t offset) {
    const std::string_view before = text.substr(0, offset);
    const std::size_t line = before.rfind('\n') + 1;  // after the last one; 0 when there is none
    const auto is_start = [](char byte) {
        return (static_cast<unsigned char>(byte) & 0xc0U) != 0x80U;
    };
    return "line " + std::to_string(std::ranges::count(before, '\n') + 1) + ", column " +
           std::to_string(std::ranges::count_if(before.substr(line), is_start) + 1);
}

std::string shortened(std::string_view text, std::size_t most) {
    if (text.size() <= most) return std::string(text);
    const auto continues = [&] {
        return (static_cast<unsigned char>(text[most]) & 0xc0U) == 0x80U;
    };
    while (most > 0 && continues()) --most;
    return std::string(text.substr(0, most)) + "...";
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
