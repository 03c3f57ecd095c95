#include "base/base64.hpp"

#include <sodium.h>

#include <algorithm>
#include <array>

namespace starling {
namespace {

// libsodium takes constant time, as secrets need, but is ten times slower than a table. So it gets
// only the last groups of three bytes, which include the padding.
constexpr std::size_t constant_time_groups = 128;

constexpr std::string_view base64_digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

constexpr auto base64_values = [] {
    std::array<std::uint8_t, 256> values{};
    values.fill(UINT8_MAX);
    std::uint8_t value = 0;
    for (const char digit : base64_digits) values.at(static_cast<std::uint8_t>(digit)) = value++;
    return values;
}();

}  // namespace

std::string base64_text(std::span<const std::uint8_t> bytes) {
    constexpr int variant = sodium_base64_VARIANT_ORIGINAL;
    std::string text(sodium_base64_encoded_len(bytes.size(), variant), 0);
    char* next = text.data();
    for (; bytes.size() > 3 * constant_time_groups; bytes = bytes.subspan(3)) {
        const unsigned group = unsigned{bytes[0]} << 16U | unsigned{bytes[1]} << 8U | bytes[2];
        for (const unsigned shift : {18U, 12U, 6U, 0U})
            *next++ = base64_digits[group >> shift & 63U];
    }
    sodium_bin2base64(next, sodium_base64_encoded_len(bytes.size(), variant), bytes.data(),
                      bytes.size(), variant);
    text.pop_back();  // the terminating zero
    return text;
}

std::optional<std::vector<std::uint8_t>> base64_bytes(std::string_view text) {
    std::vector<std::uint8_t> bytes(text.size() / 4 * 3 + 1);
    std::span rest(bytes);
    for (; text.size() > 4 * constant_time_groups; text.remove_prefix(4), rest = rest.subspan(3)) {
        unsigned group = 0;
        for (const char digit : text.substr(0, 4)) {
            const std::uint8_t value = base64_values[static_cast<std::uint8_t>(digit)];
            if (value == UINT8_MAX) return std::nullopt;
            group = group << 6U | value;
        }
        for (unsigned i = 0; i < 3; ++i) rest[i] = static_cast<std::uint8_t>(group >> (16 - 8 * i));
    }
    // libsodium 1.0.18 decodes a byte above 127 as a digit where `char` is signed.
    const auto is_ascii = [](unsigned char byte) { return byte < 128; };
    std::size_t size = 0;
    if (!std::ranges::all_of(text, is_ascii) ||
        sodium_base642bin(rest.data(), rest.size(), text.data(), text.size(), nullptr, &size,
                          nullptr, sodium_base64_VARIANT_ORIGINAL) != 0) {
        return std::nullopt;
    }
    bytes.resize(bytes.size() - rest.size() + size);
    return bytes;
}

}  // namespace starling
