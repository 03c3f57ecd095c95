#include "base/base64.hpp"

#include <sodium.h>

#include <algorithm>

namespace starling {

std::string base64_text(std::span<const std::uint8_t> bytes) {
    std::string text(sodium_base64_encoded_len(bytes.size(), sodium_base64_VARIANT_ORIGINAL), 0);
    sodium_bin2base64(text.data(), text.size(), bytes.data(), bytes.size(),
                      sodium_base64_VARIANT_ORIGINAL);
    text.pop_back();  // the terminating zero
    return text;
}

std::optional<std::vector<std::uint8_t>> base64_bytes(std::string_view text) {
    // libsodium 1.0.18 decodes a byte above 127 as a digit where `char` is signed.
    const auto is_ascii = [](unsigned char byte) { return byte < 128; };
    std::vector<std::uint8_t> bytes(text.size() / 4 * 3 + 1);
    std::size_t size = 0;
    if (!std::ranges::all_of(text, is_ascii) ||
        sodium_base642bin(bytes.data(), bytes.size(), text.data(), text.size(), nullptr, &size,
                          nullptr, sodium_base64_VARIANT_ORIGINAL) != 0) {
        return std::nullopt;
    }
    bytes.resize(size);
    return bytes;
}

}  // namespace starling
