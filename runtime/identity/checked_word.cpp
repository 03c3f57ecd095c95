#include "runtime/identity/checked_word.hpp"

#include "base/hash.hpp"

#include <sodium.h>

#include <algorithm>
#include <cstdint>

namespace starling::io {
namespace {

constexpr std::size_t checksum_bytes = 4;
constexpr int base64_variant = sodium_base64_VARIANT_URLSAFE_NO_PADDING;

Bytes with_checksum(const WordForm& form, ByteView bytes) {
    Bytes all = copy_of(bytes);
    const std::uint64_t checksum = Hasher(form.domain).add(bytes).finish64();
    for (unsigned shift = 24; shift < 32; shift -= 8) {
        all.push_back(static_cast<std::uint8_t>(checksum >> shift));
    }
    return all;
}

}  // namespace

std::string word_of(const WordForm& form, ByteView bytes) {
    const Bytes all = with_checksum(form, bytes);
    std::string text(sodium_base64_encoded_len(all.size(), base64_variant), '\0');
    sodium_bin2base64(text.data(), text.size(), all.data(), all.size(), base64_variant);
    text.pop_back();  // the terminating zero
    return std::string(form.prefix) + text;
}

tl::expected<Bytes, std::string> bytes_in(const WordForm& form, std::string_view word) {
    if (!word.starts_with(form.prefix)) {
        return tl::unexpected("it does not begin with " + std::string(form.prefix));
    }
    const std::string_view coded = word.substr(form.prefix.size());
    Bytes all(coded.size() + 1);  // one more: data() of no bytes may be null
    std::size_t size = 0;
    const char* end = nullptr;
    const int decoded = sodium_base642bin(all.data(), all.size(), coded.data(), coded.size(),
                                          nullptr, &size, &end, base64_variant);
    if (decoded != 0 || end != coded.data() + coded.size() || size < checksum_bytes) {
        return tl::unexpected(std::string("it is truncated or has invalid characters"));
    }
    all.resize(size);
    const ByteView bytes = ByteView(all).first(size - checksum_bytes);
    if (with_checksum(form, bytes) != all) {
        return tl::unexpected(std::string("its checksum is wrong"));
    }
    return copy_of(bytes);
}

}  // namespace starling::io
