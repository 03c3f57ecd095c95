#include "node/core/folded_values.hpp"

#include "base/blob_ref.hpp"
#include "base/encoded_value.hpp"
#include "base/value_codec.hpp"
#include "node/calls/call.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t folded_bytes_min = limits::encoded_value_bytes + 1;  // it must become a blob
constexpr std::size_t folded_map_fields_max = 64;
constexpr std::size_t bin32_header_bytes = 5;

Bytes stand_in_bytes(std::size_t number) {
    Bytes bytes;
    Writer out(bytes);
    encode_value(out, BlobRef{{}, limits::value_bytes + number}.value());
    return bytes;
}

}  // namespace

ByteView FoldedValues::fold(ByteView request) {
    if (request.size() < folded_bytes_min || has_blob_marker(request)) return request;  // I2
    ByteView rest = without_prefixes(request);
    Decoder decoder;
    Reader fields = decoder.parse(rest.subspan(number_bytes(number_of(request)).size()));
    fold_fields(fields, rest);
    if (request_.empty()) return request;
    append(request_, rest);
    return request_;
}

// A Value is a field of bytes, and lists do not store their size in bytes. So that field can be
// replaced without a change to the others. `rest` is the part that request_ does not have yet.
// NOLINTNEXTLINE(misc-no-recursion): the decoder bounds the depth
void FoldedValues::fold_fields(Reader& fields, ByteView& rest) {
    while (fields.remaining() > 0) {
        if (fields.shape() == Shape::list) {
            Reader inner = fields.list(limits::codec_items);
            fold_fields(inner, rest);
        } else if (fields.shape() != Shape::bytes) {
            fields.skip();
        } else if (const ByteView field = fields.bytes(); const auto folded = folded_value(field)) {
            const auto offset = static_cast<std::size_t>(field.data() - rest.data());
            append(request_, rest.first(offset - bin32_header_bytes));
            Writer(request_).bytes(*folded);
            rest = rest.subspan(offset + field.size());
        }
    }
}

std::optional<Bytes> FoldedValues::folded_value(ByteView encoded) {
    if (encoded.size() < folded_bytes_min || encoded.size() > limits::large_value_bytes) {
        return std::nullopt;
    }
    ByteView rest = encoded.subspan(1);
    const auto whole = encoded.front() == lone_value_tag ? canonical_extent(rest) : std::nullopt;
    if (!whole || whole->bytes != rest.size() || whole->levels == 0) return std::nullopt;  // I1
    const std::size_t earlier = parts_.size();
    const EncodedItem outer = take_encoded_item(rest);
    Bytes folded{lone_value_tag};
    if (outer.shape == Shape::map && outer.number <= folded_map_fields_max) {
        Writer(folded).map(outer.number);
        while (!rest.empty()) {  // keys and values
            const EncodedExtent extent = canonical_extent(rest).value();
            copy_or_fold(rest.first(extent.bytes), extent.levels > 0, folded);
            rest = rest.subspan(extent.bytes);
        }
    } else {
        copy_or_fold(encoded.subspan(1), true, folded);
    }
    return parts_.size() > earlier ? std::optional(std::move(folded)) : std::nullopt;
}

void FoldedValues::copy_or_fold(ByteView item, bool is_container, Bytes& out) {
    if (!is_container || item.size() < folded_bytes_min) return append(out, item);
    append(out, stand_in_bytes(parts_.size()));
    parts_.push_back(copy_of(item));
}

void FoldedValues::unfold(Bytes& encoded) {
    // From the last to the first, so that a search passes over no part that is already in place.
    for (std::size_t number = parts_.size(); number-- > 0;) {
        const Bytes stand_in = stand_in_bytes(number);
        const auto at =
            std::search(encoded.begin(), encoded.end(), stand_in.begin(), stand_in.end());
        if (at == encoded.end()) continue;
        const Bytes part = std::exchange(parts_[number], {});
        encoded.insert(encoded.erase(at, at + std::ssize(stand_in)), part.begin(), part.end());
    }
}

bool FoldedValues::has_left() const {
    return !std::ranges::all_of(parts_, [](const Bytes& part) { return part.empty(); });
}

}  // namespace starling::node
