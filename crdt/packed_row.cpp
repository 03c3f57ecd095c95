#include "crdt/packed_row.hpp"

#include <array>
#include <string>

namespace starling::crdt {
namespace {

constexpr std::uint64_t tick_max = 0xFFFF;
constexpr std::uint64_t deadline_bit = tick_max + 1;
constexpr std::uint64_t deducted_bit = 2 * deadline_bit;

std::string text_from(Unpacker& in) {
    return std::string(text_of(in.text()));
}

}  // namespace

void Names::retain(PackedRow& row, const Author& author) {
    scratch_.clear();
    for (const std::string* part : {&author.agent, &author.reason, &author.trace}) {
        pack_text(scratch_, view_of(*part));
    }
    retain(row, scratch_);
}

void Names::retain(PackedRow& row, ByteView author) {
    row.origin = origins_.retain(packed(row.dot.origin));
    row.author = authors_.retain(author);
}

void Names::release(const PackedRow& row) {
    origins_.release(row.origin);
    authors_.release(row.author);
}

Author Names::author(std::uint32_t number) const {
    Unpacker in(authors_[number]);
    return {text_from(in), text_from(in), text_from(in)};  // one after another
}

std::array<std::uint8_t, origin_bytes> packed(const Origin& origin) {
    std::array<std::uint8_t, origin_bytes> bytes{};
    copy_into(bytes, origin.node.view());
    store_u64(std::span(bytes).subspan(NodeId::size), origin.boot.value);
    return bytes;
}

Origin unpacked_origin(ByteView packed) {
    Origin origin;
    copy_into(origin.node.bytes, packed.first(NodeId::size));
    origin.boot.value = load_u64(packed.subspan(NodeId::size));
    return origin;
}

Bytes packed_start(std::string_view name, Type type) {
    Bytes bytes;
    bytes.reserve(name.size() + 2);
    append(bytes, view_of(name));
    bytes.push_back(0);
    bytes.push_back(static_cast<std::uint8_t>(type));
    return bytes;
}

Bytes packed(const SlotKey& key) {
    Bytes bytes = packed_start(key.key, key.type);
    append(bytes, key.element);
    return bytes;
}

std::string_view name_in(ByteView packed) {
    const std::string_view text = text_of(packed);
    return text.substr(0, text.find('\0'));
}

Type type_in(ByteView packed) {
    return static_cast<Type>(packed[name_in(packed).size() + 1]);
}

SlotKey unpacked_key(ByteView packed) {
    const std::string_view name = name_in(packed);
    return {std::string(name), type_in(packed), copy_of(packed.subspan(name.size() + 2))};
}

void pack_facts(Bytes& out, const PackedRow& row, Type type) {
    pack_number(out, row.dot.counter);
    pack_number(out, row.time.ms());
    pack_number(out, (row.time.packed & tick_max) | (row.expires_ms == 0 ? 0 : deadline_bit) |
                         (row.deducted.through == 0 ? 0 : deducted_bit));
    if (row.expires_ms != 0) pack_number(out, row.expires_ms);
    if (row.deducted.through != 0) {
        pack_number(out, row.deducted.through);
        pack_number(out, row.deducted.total);
    }
    if (type == Type::lww || type == Type::mv || type == Type::agreed) pack_text(out, row.value);
    if (type != Type::counter && type != Type::agreed) return;
    pack_number(out, row.added);
    pack_number(out, row.taken);
}

void unpack_facts(Unpacker& in, Type type, PackedRow& row) {
    row.dot.counter = in.number();
    const std::uint64_t ms = in.number();
    const std::uint64_t tick = in.number();
    row.time = HybridTime::of(ms, tick & tick_max);
    row.expires_ms = (tick & deadline_bit) == 0 ? 0 : in.number();
    if ((tick & deducted_bit) != 0) row.deducted = {in.number(), in.number()};
    if (type == Type::lww || type == Type::mv || type == Type::agreed) row.value = in.text();
    mark_tombstone(row, type);
    if (type != Type::counter && type != Type::agreed) return;
    row.added = in.number();
    row.taken = in.number();
}

void pack(Bytes& out, const PackedRow& row, Type type) {
    pack_number(out, row.origin);
    pack_number(out, row.author);
    pack_facts(out, row, type);
}

void unpack(ByteView packed, Type type, const Names& names, PackedSlot& slot) {
    slot.clear();
    Unpacker in(packed);
    while (!in.empty()) {
        PackedRow& row = slot.emplace_back();
        row.origin = static_cast<std::uint32_t>(in.number());
        row.author = static_cast<std::uint32_t>(in.number());
        row.dot.origin = names.origin(row.origin);
        unpack_facts(in, type, row);
    }
}

}  // namespace starling::crdt
