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

std::vector<ShortDot> Ancestry::dots_of(const std::string& field) const {
    std::vector<ShortDot> dots;
    auto each = std::ranges::lower_bound(stamps, field, {}, &FieldStamp::field);
    for (; each != stamps.end() && each->field == field; ++each) dots.push_back(each->dot);
    if (dots.empty()) dots.emplace_back();  // I1
    return dots;
}

void Ancestry::change(const Value::Map& before, const Value::Map& after, const ShortDot& dot) {
    const auto differs = [&](const std::string& field) {
        const auto old = before.find(field);
        const auto next = after.find(field);
        return old == before.end() || next == after.end() || old->second != next->second;
    };
    std::erase_if(stamps, [&](const FieldStamp& stamp) { return differs(stamp.field); });
    for (const auto& [field, value] : after) {
        if (differs(field)) stamps.push_back({field, dot});
    }
    std::ranges::sort(stamps);
    cover(dot);
}

}  // namespace starling::crdt
