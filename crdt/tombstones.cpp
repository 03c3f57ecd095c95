#include "crdt/tombstones.hpp"

#include "base/assert.hpp"

#include <algorithm>

namespace starling::crdt {
namespace {

constexpr std::size_t tombstone_head_bytes = 1 + number_bytes;

Bytes tombstone_entry(ByteView slot, const PackedSlot& rows) {
    HybridTime latest;
    for (const PackedRow& row : rows) {
        if (row.is_tombstone) latest = std::max(latest, row.time);
    }
    Bytes entry{static_cast<std::uint8_t>(type_in(slot) == Type::counter)};
    append(entry, key_of(latest.packed));
    append(entry, slot);
    return entry;
}

}  // namespace

std::vector<Dot> purgeable_dots(Type type, const PackedSlot& rows) {
    std::vector<Dot> dots;
    for (const PackedRow& row : rows) {
        if (row.is_tombstone) dots.push_back(row.dot);
    }
    if (type != Type::counter && dots.size() < rows.size()) dots.clear();
    return dots;
}

void Tombstones::update(ByteView slot, const PackedSlot& before, const PackedSlot& after) {
    const Type type = type_in(slot);
    const std::vector<Dot> old = purgeable_dots(type, before);
    const std::vector<Dot> next = purgeable_dots(type, after);
    if (old == next) return;
    if (!old.empty()) {
        const Bytes entry = tombstone_entry(slot, before);
        const auto place = entries_.at_least(entry);
        STARLING_ASSERT(place && equal(place.key(), entry));
        entries_.erase(place);
        if (type != Type::counter) --registers_;
    }
    if (next.empty()) return;
    const Bytes entry = tombstone_entry(slot, after);
    entries_.insert(entries_.at_least(entry), entry, key_of(++serial_));  // I2
    if (type != Type::counter) ++registers_;
}

std::vector<SlotKey> Tombstones::advance(Walk& walk, std::size_t max) const {
    std::vector<SlotKey> slots;
    auto place = entries_.at_least(walk.next);
    for (; place && max > 0 && walk.left > 0; place.next(), --max) {
        if (load_u64(place.value()) > walk.serial) continue;
        slots.push_back(unpacked_key(place.key().subspan(tombstone_head_bytes)));
        --walk.left;
    }
    if (place) {
        walk.next = copy_of(place.key());
    } else {
        walk.left = 0;
    }
    return slots;
}

}  // namespace starling::crdt
