#include "node/core/folded_values.hpp"

#include "base/blob_ref.hpp"
#include "base/value_codec.hpp"
#include "node/calls/call.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t folded_bytes_min = limits::frame_bytes;
constexpr std::size_t folded_map_fields_max = 64;
constexpr std::size_t bin32_header_bytes = 5;

// Copies the next element. It fails the reader if that is not a Value in its plain form.
// NOLINTNEXTLINE(misc-no-recursion): the decoder bounds the depth
void copy_element(Reader& in, Writer& out) {
    const Shape shape = in.shape();
    if (shape == Shape::text) return out.text(in.text());
    if (shape != Shape::list && shape != Shape::map) return encode_value(out, decode_value(in));
    const bool is_map = shape == Shape::map;
    Reader items = is_map ? in.map(limits::codec_items) : in.list(limits::codec_items);
    is_map ? out.map(items.remaining() / 2) : out.list(items.remaining());
    while (items.remaining() > 0) {
        if (is_map) out.text(items.text());
        copy_element(items, out);
    }
}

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
    const std::size_t earlier = parts_.size();
    Decoder decoder;
    Reader in = decoder.parse(encoded);
    if (in.shape() != Shape::list && in.shape() != Shape::map) return std::nullopt;
    Bytes folded;
    Writer out(folded);
    out.list(1);
    Reader ahead = in;
    Reader entries = in.shape() == Shape::map ? ahead.map(limits::codec_items) : in;
    if (in.shape() == Shape::map && entries.remaining() <= 2 * folded_map_fields_max) {
        out.map(entries.remaining() / 2);
        while (entries.remaining() > 0) {
            out.text(entries.text());
            copy_or_fold(entries, folded);
        }
    } else {
        copy_or_fold(in, folded);
    }
    if (in.ok() && parts_.size() > earlier) return folded;
    parts_.resize(earlier);  // I1
    return std::nullopt;
}

void FoldedValues::copy_or_fold(Reader& in, Bytes& out) {
    const bool is_container = in.shape() == Shape::list || in.shape() == Shape::map;
    const std::size_t start = out.size();
    Writer writer(out);
    copy_element(in, writer);
    if (!is_container || out.size() - start < folded_bytes_min) return;
    const Bytes stand_in = stand_in_bytes(parts_.size());
    parts_.push_back(copy_of(ByteView(out).subspan(start)));
    out.resize(start);
    append(out, stand_in);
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
