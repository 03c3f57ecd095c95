#include "base/blob_ref.hpp"

#include <algorithm>
#include <array>
#include <string_view>

namespace starling {
namespace {

// Random bytes. The first one occurs neither in UTF-8 nor as a type in msgpack, so a search seldom
// has to compare more.
constexpr std::array<std::uint8_t, 16> blob_marker{0xc1, 0x7b, 0xe4, 0x19, 0x8d, 0xf2, 0x56, 0xa3,
                                                   0x0e, 0xb8, 0x6c, 0xd7, 0x31, 0x9a, 0xfb, 0x45};
constexpr std::size_t blob_ref_bytes = blob_marker.size() + BlobRef::key_bytes;

// A list of one element, which is a string of bytes of that length.
constexpr std::array<std::uint8_t, 3> encoded_blob_ref_head{0x91, 0xc4, blob_ref_bytes};

std::optional<BlobRef> marked_blob_ref(ByteView bytes) {
    if (bytes.size() != blob_ref_bytes || !equal(bytes.first(blob_marker.size()), blob_marker)) {
        return std::nullopt;
    }
    return BlobRef::from_key(bytes.subspan(blob_marker.size()));
}

std::size_t find_blob_marker(ByteView bytes, std::size_t from) {
    return text_of(bytes).find(text_of(ByteView(blob_marker)), from);
}

}  // namespace

std::size_t BlobRef::piece_size(std::uint64_t number) const {
    return std::min(limits::blob_piece_bytes, bytes - number * limits::blob_piece_bytes);
}

Bytes BlobRef::key() const {
    Bytes key(key_bytes);
    copy_into(key, hash.view());
    store_u64(std::span(key).last<8>(), bytes);
    return key;
}

std::optional<BlobRef> BlobRef::from_key(ByteView key) {
    if (key.size() != key_bytes) return std::nullopt;
    const auto hash = Hash256::from_bytes(key.first(Hash256::size));
    const std::uint64_t size = load_u64(key.last<8>());
    if (!hash || size == 0 || size > limits::blob_bytes) return std::nullopt;
    return BlobRef{*hash, size};
}

Value BlobRef::value() const {
    Bytes marked(blob_ref_bytes);
    copy_into(marked, blob_marker);
    copy_into(std::span(marked).last<key_bytes>(), key());
    return marked;
}

std::optional<BlobRef> BlobRef::from_value(const Value& value) {
    const auto* marked = value.as<Value::Bytes>();
    return marked == nullptr ? std::nullopt : marked_blob_ref(*marked);
}

std::optional<BlobRef> BlobRef::from_encoded(ByteView encoded) {
    constexpr std::size_t head = encoded_blob_ref_head.size();
    if (encoded.size() < head || !equal(encoded.first(head), encoded_blob_ref_head)) {
        return std::nullopt;
    }
    return marked_blob_ref(encoded.subspan(head));
}

void BlobRef::encode(Writer& out) const {
    out.list(1);
    out.bytes(key());
}

void BlobRef::read(Reader& in) {
    const auto ref = from_key(in.bytes(key_bytes));
    if (!ref) return in.fail();
    *this = *ref;
}

bool has_blob_marker(ByteView bytes) {
    return find_blob_marker(bytes, 0) != std::string_view::npos;
}

std::vector<BlobRef> blob_refs_in(ByteView bytes) {
    std::vector<BlobRef> refs;
    for (std::size_t at = find_blob_marker(bytes, 0); at != std::string_view::npos;
         at = find_blob_marker(bytes, at + 1)) {
        const auto ref =
            marked_blob_ref(bytes.subspan(at, std::min(blob_ref_bytes, bytes.size() - at)));
        if (ref) refs.push_back(*ref);
    }
    return refs;
}

std::size_t referenced_bytes(ByteView bytes) {
    std::size_t total = 0;
    for (const BlobRef& ref : blob_refs_in(bytes)) total += ref.bytes;
    return total;
}

}  // namespace starling
