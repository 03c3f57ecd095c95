#include "crdt/ancestry.hpp"

#include "base/hash.hpp"

#include <algorithm>

namespace starling::crdt {

ShortDot ShortDot::of(const Dot& dot) {
    return {short_hash(dot.origin.node.view(), dot.origin.boot.value), dot.counter};
}

Ancestry Ancestry::in(ByteView bytes) {
    if (!has_trailer(bytes)) return {};
    Decoder decoder;
    Reader reader = decoder.parse(bytes);
    static_cast<void>(decode_value(reader));
    Ancestry ancestry;
    read_field(reader, ancestry);
    return reader.ok() && std::ranges::is_sorted(ancestry.stamps) ? ancestry : Ancestry();
}

Bytes Ancestry::behind(const Value& value) const {
    Bytes bytes;
    Writer out(bytes);
    out.list(2);
    encode_value(out, value);
    encode(out);
    const bool fits =
        bytes.size() <= limits::encoded_value_bytes && stamps.size() <= limits::page_items;
    return fits ? bytes : value_bytes(value);  // I3
}

bool Ancestry::covers(const ShortDot& dot) const {
    const auto last = std::ranges::find(clock, dot.origin, &ShortDot::origin);
    return dot.counter <= (last == clock.end() ? 0 : last->counter);
}

void Ancestry::cover(const ShortDot& dot) {
    if (covers(dot)) return;
    std::erase_if(clock, [&](const ShortDot& each) { return each.origin == dot.origin; });
    clock.push_back(dot);
}

}  // namespace starling::crdt
