#include "crdt/snapshot.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"

#include <algorithm>

namespace starling::crdt {
namespace {

void encode_row(Writer& out, const Row& row) {
    const bool is_deducted = row.deducted.through != 0;
    out.list(is_deducted ? 13 : row.expires_ms == 0 ? 10 : 11);
    write_origin(out, row.dot.origin);
    out.uint(row.dot.counter);
    out.uint(row.time.packed);
    out.bytes(row.value);
    out.uint(row.added);
    out.uint(row.taken);
    out.text(row.author.agent);
    out.text(row.author.reason);
    out.text(row.author.trace);
    if (row.expires_ms != 0 || is_deducted) out.uint(row.expires_ms);
    if (!is_deducted) return;
    out.uint(row.deducted.through);
    out.uint(row.deducted.total);
}

Row decode_row(Reader& in) {
    Reader fields = in.list();
    Row row;
    row.dot.origin = read_origin(fields);
    row.dot.counter = fields.uint(counter_max);
    row.time.packed = fields.uint();
    row.value = copy_of(fields.bytes(limits::encoded_value_bytes));
    row.added = fields.uint();
    row.taken = fields.uint();
    row.author.agent = fields.text(limits::name_bytes);
    row.author.reason = fields.text(limits::name_bytes);
    row.author.trace = fields.text(limits::name_bytes);
    if (fields.remaining() > 0) row.expires_ms = fields.uint();
    if (fields.remaining() > 0) row.deducted = {fields.uint(row.dot.counter), fields.uint()};
    return row;
}

// Rows carry no signatures: nothing else would tell that a bit of them is wrong.
std::uint64_t sum_of(const Snapshot& part) {
    Hasher hasher("starling/v1/snapshot");
    hasher.add(part.number).add(part.part).add(std::uint64_t{part.is_last});
    for (const SnapshotHead& each : part.heads) {
        hasher.add(each.origin.node.view()).add(each.origin.boot.value).add(each.head.counter);
        hasher.add(each.head.chain.view()).add(each.head.time.packed);
        hasher.add(std::uint64_t{each.head.frozen}).add(each.head.retired.boot.value);
        hasher.add(each.head.retired.counter);
        if (each.head.order != HybridTime{}) hasher.add(each.head.order.packed);
    }
    for (const ByteView slot : part.slots) hasher.add(slot);
    if (!part.ids.empty()) hasher.add(part.ids);
    return hasher.finish64();
}

}  // namespace

void LogGone::encode(Writer& out) const {
    out.list(2);
    write_origin(out, origin);
}

bool LogGone::decode(Reader& in, LogGone& out) {
    out.origin = read_origin(in);
    return in.ok();
}

void SnapshotSlot::encode(Writer& out) const {
    out.list(5);
    out.text(key.key);
    out.uint(static_cast<std::uint64_t>(key.type));
    out.bytes(key.element);
    out.boolean(goes_on);
    out.list(rows.size());
    for (const Row& row : rows) encode_row(out, row);
}

bool SnapshotSlot::decode(Reader& in, SnapshotSlot& out) {
    out.key.key = in.text(limits::key_bytes);
    out.key.type = static_cast<Type>(in.uint(static_cast<std::uint64_t>(Type::deadline)));
    out.key.element = copy_of(in.bytes(limits::encoded_value_bytes));
    out.goes_on = in.boolean();
    Reader items = in.list(limits::codec_array);
    while (items.remaining() > 0) out.rows.push_back(decode_row(items));
    const auto by_origin = [](const Row& row) { return row.dot.origin; };
    const bool ascends =  // so that there is one row an origin
        std::ranges::adjacent_find(out.rows, std::ranges::greater_equal{}, by_origin) ==
        out.rows.end();
    const bool has_rows = out.key.type != Type::any && out.key.type != Type::event;
    return in.ok() && is_key(out.key.key) && has_rows && ascends;
}

void Snapshot::encode(Writer& out) const {
    out.list(ids.empty() ? 6 : 7);
    out.uint(number);
    out.uint(part);
    out.boolean(is_last);
    out.list(heads.size());
    for (const SnapshotHead& each : heads) {
        const bool has_order = each.head.order != HybridTime{};
        out.list(has_order ? 9 : 8);
        write_origin(out, each.origin);
        out.uint(each.head.counter);
        out.id(each.head.chain);
        out.uint(each.head.time.packed);
        out.boolean(each.head.frozen);
        out.ordinal(each.head.retired.boot);
        out.uint(each.head.retired.counter);
        if (has_order) out.uint(each.head.order.packed);
    }
    out.list(slots.size());
    for (const ByteView slot : slots) out.bytes(slot);
    out.uint(sum_of(*this));
    if (!ids.empty()) out.bytes(ids);
}

bool Snapshot::decode(Reader& in, Snapshot& out) {
    out.number = in.uint();
    out.part = in.uint();
    out.is_last = in.boolean();
    Reader heads = in.list(limits::codec_array);
    while (heads.remaining() > 0) {
        Reader fields = heads.list();
        SnapshotHead& each = out.heads.emplace_back();
        each.origin = read_origin(fields);
        each.head.counter = fields.uint(counter_max);
        each.head.chain = fields.id<Hash256>();
        each.head.time.packed = fields.uint();
        each.head.frozen = fields.boolean();
        const Retired retired{fields.ordinal<Boot>(), fields.uint(counter_max)};
        each.head.retired = retired;
        if (fields.remaining() > 0) each.head.order.packed = fields.uint();
        const bool ends_others = retired == Retired{} || retired.boot < each.origin.boot;
        if (!ends_others) fields.fail();
    }
    Reader slots = in.list(limits::codec_array);
    while (slots.remaining() > 0) out.slots.push_back(slots.bytes(limits::body_bytes));
    const std::uint64_t sum = in.uint();
    if (in.remaining() > 0) out.ids = in.bytes(limits::body_bytes);
    return in.ok() && STARLING_MUTANT(117, sum == sum_of(out), true);
}

}  // namespace starling::crdt
