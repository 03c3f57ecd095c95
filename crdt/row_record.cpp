#include "crdt/row_record.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"

namespace starling::crdt {
namespace {

constexpr std::uint8_t packed_form = 1;  // first byte of a record
constexpr std::size_t type_bytes = 2;    // of a slot, behind the name: 0, type

}  // namespace

Bytes row_key(ByteView slot, const Origin& origin) {
    const std::size_t start = name_in(slot).size() + type_bytes;
    const bool is_set = type_in(slot) == Type::set;
    Bytes key;
    key.reserve(slot.size() + Hash256::size + origin_bytes);
    append(key, is_set ? slot.first(start) : slot);
    if (is_set) {
        append(key, Hasher("starling/v1/element").add(slot.subspan(start)).finish().view());
    }
    append(key, packed(origin));
    return key;
}

Bytes row_record(ByteView slot, const PackedRow& row, ByteView author) {
    Bytes record;
    record.reserve(author.size() + row.value.size() + slot.size() + 32);
    record.push_back(packed_form);
    pack_text(record, author);
    const Type type = type_in(slot);
    pack_facts(record, row, type);
    if (type == Type::set) pack_text(record, slot.subspan(name_in(slot).size() + type_bytes));
    return record;
}

bool RowReader::read(ByteView key, ByteView record) {
    row_ = {};
    if (record.empty() || record.front() != packed_form) return read_list(record);
    const std::size_t start = name_in(key).size() + type_bytes;
    if (key.size() < start + origin_bytes) return false;
    row_.dot.origin = unpacked_origin(key.last(origin_bytes));
    slot_ = key.first(key.size() - origin_bytes);
    Unpacker in(record.subspan(1));
    author_ = in.text();
    const Type type = type_in(key);
    unpack_facts(in, type, row_);
    if (type == Type::set) {
        slot_bytes_.assign(key.begin(), key.begin() + static_cast<std::ptrdiff_t>(start));
        append(slot_bytes_, in.text());
        slot_ = slot_bytes_;
    }
    return in.ok();
}

bool RowReader::read_list(ByteView record) {
    Reader in = decoder_.parse(record);
    const std::string_view name = in.text(limits::key_bytes);
    const auto type = static_cast<Type>(in.uint(static_cast<std::uint64_t>(Type::set)));
    slot_bytes_ = packed_start(name, type);
    append(slot_bytes_, in.bytes(limits::encoded_value_bytes));
    slot_ = slot_bytes_;
    row_.dot.origin = read_origin(in);
    row_.dot.counter = in.uint(counter_max);
    row_.time.packed = in.uint();
    row_.value = in.bytes(limits::encoded_value_bytes);
    row_.added = in.uint();
    row_.taken = in.uint();
    author_bytes_.clear();
    for (int part = 0; part < 3; ++part) {  // agent, reason, trace
        pack_text(author_bytes_, view_of(in.text(limits::name_bytes)));
    }
    author_ = author_bytes_;
    return in.ok();
}

}  // namespace starling::crdt
