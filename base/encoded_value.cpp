#include "base/encoded_value.hpp"

#include "base/limits.hpp"
#include "base/value_codec.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace starling {
namespace {

// A smaller member costs little to decode.
constexpr std::size_t unopened_member_bytes_min = 1024;
// Each level holds a copy of its bytes. A user's value is at most this deep in a request.
constexpr std::size_t unopened_levels_max = 3;

// The header of an item: a tag, and then a number of so many bytes.
struct LongHeader {
    Shape shape = Shape::other;
    std::uint8_t bytes = 0;
    std::uint64_t least = 0;  // A smaller number has a shorter header. Negative ones are inverted.
};

constexpr std::uint8_t first_long_tag = 0xc0;
constexpr std::uint8_t true_tag = 0xc3;
constexpr std::uint8_t first_negative_tag = 0xe0;

constexpr auto long_headers = [] {
    std::array<LongHeader, first_negative_tag - first_long_tag> headers{};
    const auto set = [&](std::size_t tag, std::initializer_list<LongHeader> row) {
        for (const LongHeader& header : row) headers.at(tag++ - first_long_tag) = header;
    };
    using enum Shape;
    set(0xc0, {{nil}, {other}, {boolean}, {boolean}});
    set(0xc4, {{bytes, 1, 0}, {bytes, 2, 0x100}, {bytes, 4, 0x1'0000}});
    set(0xcb, {{real, 8, 0}});
    set(0xcc, {{uint, 1, 0x80}, {uint, 2, 0x100}, {uint, 4, 0x1'0000}, {uint, 8, 0x1'0000'0000}});
    set(0xd0, {{sint, 1, 0x20}, {sint, 2, 0x80}, {sint, 4, 0x8000}, {sint, 8, 0x8000'0000}});
    set(0xd9, {{text, 1, 0x20}, {text, 2, 0x100}, {text, 4, 0x1'0000}});
    set(0xdc, {{list, 2, 0x10}, {list, 4, 0x1'0000}, {map, 2, 0x10}, {map, 4, 0x1'0000}});
    return headers;
}();

bool is_container(const EncodedItem& item) {
    return item.shape == Shape::list || item.shape == Shape::map;
}

// Most keys differ in their first byte.
bool is_key_before(ByteView earlier, ByteView later) {
    const bool differ = !earlier.empty() && !later.empty() && earlier.front() != later.front();
    return differ ? earlier.front() < later.front() : text_of(earlier) < text_of(later);
}

// Takes the contents of a list or a map that is at this level.
// NOLINTNEXTLINE(misc-no-recursion): `level` bounds it
bool measure_contents(EncodedItem outer, ByteView& bytes, std::size_t level,
                      EncodedExtent& extent) {
    if (level >= limits::codec_depth) return false;  // a value is stored in a list of its own
    extent.levels = std::max(extent.levels, level);
    extent.items += outer.shape == Shape::map ? 2 * outer.number : outer.number;
    ByteView rest = bytes;  // a local variable stays in registers
    ByteView last_key;
    for (std::uint64_t index = 0; index < outer.number; ++index) {
        if (outer.shape == Shape::map) {
            const EncodedItem key = take_encoded_item(rest);
            if (key.shape != Shape::text) return false;
            if (index > 0 && !is_key_before(last_key, key.contents)) return false;
            last_key = key.contents;
        }
        const EncodedItem item = take_encoded_item(rest);
        if (item.shape == Shape::other) return false;
        if (!is_container(item)) continue;
        bytes = rest;
        if (!measure_contents(item, bytes, level + 1, extent)) return false;
        rest = bytes;
    }
    bytes = rest;
    return true;
}

Value unopened_copy(ByteView bytes, const EncodedExtent& extent, std::size_t level) {
    Bytes stored;
    stored.reserve(1 + extent.bytes);
    stored.push_back(lone_value_tag);
    append(stored, bytes.first(extent.bytes));
    return unopened_value({std::move(stored), extent, level});
}

// Builds the next value of canonical bytes, and gets each member of it from `take_member`.
template <class TakeMember>
// NOLINTNEXTLINE(misc-no-recursion): a canonical value has a bounded depth
Value take_value(ByteView& rest, const TakeMember& take_member) {
    const EncodedItem item = take_encoded_item(rest);
    if (!is_container(item)) return scalar_value(item);
    if (item.shape == Shape::list) {
        Value::List list;
        list.reserve(item.number);
        while (list.size() < item.number) list.push_back(take_member(rest));
        return list;
    }
    Value::Map map;
    while (map.size() < item.number) {
        const std::string_view key = text_of(take_encoded_item(rest).contents);
        map.emplace_hint(map.end(), key, take_member(rest));
    }
    return map;
}

// NOLINTNEXTLINE(misc-no-recursion): a canonical value has a bounded depth
Value take_tree(ByteView& rest) {
    return take_value(rest, take_tree);
}

}  // namespace

detail::ItemHeader detail::read_long_header(ByteView bytes) {
    const std::uint8_t tag = bytes.front();
    if (tag >= first_negative_tag) return {Shape::sint, 1, ~std::uint64_t{0xff} | tag};
    const LongHeader& header = long_headers.at(static_cast<std::size_t>(tag - first_long_tag));
    if (header.shape == Shape::other || bytes.size() <= header.bytes) return {};
    const bool is_negative = header.shape == Shape::sint;
    std::uint64_t number = is_negative ? ~std::uint64_t{0} : 0;
    for (const std::uint8_t byte : bytes.subspan(1, header.bytes)) number = number << 8U | byte;
    if (is_negative && bytes[1] < 0x80) return {};
    if ((is_negative ? ~number : number) < header.least) return {};
    if (header.shape == Shape::uint && number > static_cast<std::uint64_t>(INT64_MAX)) return {};
    return {header.shape, static_cast<std::uint8_t>(1 + header.bytes),
            tag == true_tag ? 1 : number};
}

std::optional<EncodedExtent> canonical_extent(ByteView bytes) {
    ByteView rest = bytes;
    EncodedExtent extent{.items = 1};
    const EncodedItem item = take_encoded_item(rest);
    if (item.shape == Shape::other) return std::nullopt;
    if (is_container(item) && !measure_contents(item, rest, 1, extent)) return std::nullopt;
    extent.bytes = bytes.size() - rest.size();
    const bool fits = extent.items < limits::codec_items && extent.bytes < limits::codec_bytes;
    return fits ? std::optional(extent) : std::nullopt;
}

std::optional<Value> canonical_value_from(ByteView stored) {
    const bool is_alone = !stored.empty() && stored.front() == lone_value_tag;
    const auto extent =
        is_alone || has_trailer(stored) ? canonical_extent(stored.subspan(1)) : std::nullopt;
    if (!extent) return std::nullopt;
    ByteView bytes = stored.subspan(1, extent->bytes);
    const ByteView rest = stored.subspan(1 + extent->bytes);
    const auto trailer = is_alone ? EncodedExtent() : canonical_extent(rest);
    const bool is_whole = trailer && trailer->bytes == rest.size() &&
                          extent->items + trailer->items < limits::codec_items &&
                          stored.size() <= limits::codec_bytes;
    if (!is_whole) return std::nullopt;
    return extent->levels == 0 ? take_tree(bytes) : unopened_copy(bytes, *extent, 0);
}

Value tree_of(const ValueEncoding& encoding) {
    ByteView bytes = encoding.bytes();
    if (bytes.size() < unopened_member_bytes_min || encoding.level == unopened_levels_max)
        return take_tree(bytes);
    return take_value(bytes, [&](ByteView& rest) {
        const ByteView member = rest;
        const EncodedExtent extent = canonical_extent(member).value_or(EncodedExtent());
        if (extent.levels == 0 || extent.bytes < unopened_member_bytes_min) return take_tree(rest);
        rest = member.subspan(extent.bytes);
        return unopened_copy(member, extent, encoding.level + 1);
    });
}

}  // namespace starling
