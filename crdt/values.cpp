#include "crdt/values.hpp"

#include "base/assert.hpp"
#include "base/mutant.hpp"
#include "base/stored.hpp"
#include "crdt/row_record.hpp"
#include "crdt/values_edit.hpp"

#include <algorithm>
#include <utility>

namespace starling::crdt {
namespace {

bool leaves_row(const Operation& operation) {
    if (operation.verb == Verb::clear) return !operation.value.empty();  // a tombstone
    return operation.verb != Verb::erase && operation.verb != Verb::forget;
}

// Wraps: the sum is modulo 2^64, whatever the order.
void count(PackedRow& row, std::int64_t amount) {
    const auto bits = static_cast<std::uint64_t>(amount);
    if (amount >= 0) {
        row.added += bits;
    } else {
        row.taken += ~bits + 1;
    }
}

}  // namespace

std::optional<Bytes> shown(const SlotKey& key, const PackedSlot& slot) {
    if (slot.empty() || winner_of(slot).is_tombstone) return std::nullopt;
    switch (key.type) {
        case Type::lww:
        case Type::mv:
            return copy_of(winner_of(slot).value);
        case Type::agreed: {
            const PackedRow& winner = winner_of(slot);
            return winner.value.empty() ? std::nullopt : std::optional(copy_of(winner.value));
        }
        case Type::counter:
            return bytes_of_sum(sum_of(slot));
        case Type::set:
            return key.element;
        case Type::any:
        case Type::event:
        case Type::deadline:
            break;
    }
    return std::nullopt;
}

Values::Values(const RecordSource& records, std::uint64_t scramble) : names_(scramble) {
    RowReader reader;
    Bytes rows;
    Bytes last_start;  // the name and type of the record before
    bool needs_indexes = false;
    std::set<std::string> mixed;
    records.scan(Table::values, [&](ByteView key, ByteView record) {
        if (!reader.read(key, record)) throw UndecodableRecord(Table::values, key);
        PackedRow row = reader.row();
        names_.retain(row, reader.author());
        ++rows_;
        const auto place = slots_.at_least(reader.slot());
        const bool is_there = place && equal(place.key(), reader.slot());
        const std::string_view name = name_in(reader.slot());
        const Type type = type_in(reader.slot());
        needs_indexes = needs_indexes || row.expires_ms != 0 || row.is_tombstone ||
                        (is_there && is_register(type));
        if (name == name_in(last_start) && type != type_in(last_start)) mixed.emplace(name);
        last_start.assign(reader.slot().begin(),
                          reader.slot().begin() + static_cast<std::ptrdiff_t>(name.size() + 2));
        rows.clear();
        if (STARLING_MUTANT(90, is_there, false)) append(rows, place.value());
        pack(rows, row, type);  // keys ascend, so origins do
        if (is_there) {
            slots_.assign(place, rows);
        } else {
            slots_.insert(place, reader.slot(), rows);
        }
    });
    PackedSlot slot;
    for (auto place = slots_.at_least({}); needs_indexes && place; place.next()) {
        const Type type = type_in(place.key());
        unpack(place.value(), type, names_, slot);
        deadlines_.add(place.key(), slot);
        tombstones_.update(place.key(), {}, slot);
        if (is_contested(type, slot)) contested_.emplace(name_in(place.key()), type);
    }
    for (const std::string& name : mixed) note_types(name);
}

void Values::note_types(const std::string& name) {
    if (types_of(name).size() > 1) {
        contested_.emplace(name, Type::any);
    } else if (!contested_.empty()) {
        contested_.erase({name, Type::any});
    }
}

void Values::apply(const Operation& operation, const Dot& dot, const Stamp& stamp, Effects& out,
                   std::vector<Change>& changes) {
    if (operation.verb == Verb::tell) return;
    Deed deed{operation, dot, stamp, operation.seen, out, changes};
    std::ranges::sort(deed.seen);
    if (operation.verb == Verb::clear && is_collection(operation.type)) {
        if (!operation.value.empty()) return WholeClear(*this, deed).run();
        for (const SlotKey& key : slots_of(operation.key, operation.type)) {
            apply_to_slot(key, deed);
        }
        return;
    }
    if (operation.verb == Verb::increment || operation.verb == Verb::insert) renew_deadline(deed);
    SlotKey key{operation.key, operation.type, {}};
    if (operation.type == Type::set) key.element = operation.value;
    apply_to_slot(key, deed);
}

void Values::renew_deadline(const Deed& deed) {
    const std::uint64_t expires_ms = deed.operation.expires_ms;
    if (expires_ms == 0 && deed.seen.empty()) return;
    const SlotKey key{deed.operation.key, Type::deadline, {}};
    Edit edit(*this, key, deed.out);
    edit.end([&](const PackedRow& row) { return std::ranges::binary_search(deed.seen, row.dot); });
    if (expires_ms != 0)
        edit.put({deed.dot, deed.stamp.time, {}, 0, 0, expires_ms}, *deed.stamp.author);
    edit.close();
}

void Values::apply_to_slot(const SlotKey& key, const Deed& deed) {
    const Operation& operation = deed.operation;
    Edit edit(*this, key, deed.out);
    edit.end([&](const PackedRow& row) {
        if (operation.verb == Verb::increment) return false;  // it has seen only deadlines
        return STARLING_MUTANT(29, std::ranges::binary_search(deed.seen, row.dot),
                               !leaves_row(operation));
    });
    if (leaves_row(operation)) {
        PackedRow row = operation.begins_row ? PackedRow{} : edit.row_of(deed.dot.origin);
        if (operation.begins_row) row.deducted.through = deed.dot.counter - 1;
        row.dot = deed.dot;
        row.time = deed.stamp.time;
        if (!is_collection(key.type)) {
            row.value = operation.value;
            row.expires_ms = operation.expires_ms;
        }
        if (key.type == Type::agreed) {
            row.time.packed = static_cast<std::uint64_t>(operation.amount);
            row.added = deed.stamp.time.ms();
        }
        if (key.type == Type::counter) count(row, operation.amount);
        if (STARLING_MUTANT(32, false,
                            key.type == Type::counter && deed.stamp.cause == Cause::remote)) {
            count(row, operation.amount);
        }
        edit.put(row, *deed.stamp.author);
    }
    edit.finish(deed);
}

void Values::replace(const SlotKey& key, Slot next, const Stamp& stamp, Effects& out,
                     std::vector<Change>& changes) {
    const auto origin = [](const Row& row) -> const Origin& { return row.dot.origin; };
    std::ranges::sort(next, {}, origin);
    Edit edit(*this, key, out);
    edit.end([&](const PackedRow& row) {
        return !std::ranges::binary_search(next, row.dot.origin, {}, origin);
    });
    for (const Row& row : next) {
        const PackedRow here = edit.row_of(row.dot.origin);
        if (here.dot == row.dot && row_of(here) == row) continue;
        edit.put({row.dot, row.time, row.value, row.added, row.taken, row.expires_ms, row.deducted},
                 row.author);
    }
    if (edit.is_visible()) edit.report(version_of(edit.rows()), stamp, changes);
    edit.close();
}

void Values::check(Invariants& found, const std::function<bool(const Dot&)>& is_covered) const {
    std::size_t rows = 0;
    std::size_t contested = 0;
    Deadlines deadlines;
    Tombstones tombstones;
    std::string_view name;
    PackedSlot slot;
    for (auto place = slots_.at_least({}); place; place.next()) {
        const Type type = type_in(place.key());
        unpack(place.value(), type, names_, slot);
        if (!found.require(!slot.empty(), "Store: no slot is empty")) continue;
        found.require(
            std::ranges::adjacent_find(slot, std::greater_equal(), origin_of) == slot.end(),
            "Store: a slot has one row for each origin, in their order");
        for (const PackedRow& row : slot) {
            found.require(is_covered(row.dot), "Store: each value is from an applied batch (I1)");
        }
        rows += slot.size();
        deadlines.add(place.key(), slot);
        tombstones.update(place.key(), {}, slot);
        const bool is_new_name = std::exchange(name, name_in(place.key())) != name_in(place.key());
        if (is_new_name && may_have_several_types(slots_, place.key()) &&
            types_of(name).size() > 1) {
            ++contested;
            found.require(contested_.contains({std::string(name), Type::any}),
                          "Store: a key with several types is listed as contested");
        }
        if (!is_contested(type, slot)) continue;
        ++contested;
        found.require(contested_.contains({std::string(name_in(place.key())), type}),
                      "Store: a register with concurrent values is listed as contested");
    }
    found.require(rows_ == rows, "Store: it counts its rows");
    found.require(contested_.size() == contested, "Store: no other key is listed as contested");
    found.require(deadlines_.size() == deadlines.size(), "Store: it indexes each deadline once");
    found.require(tombstones_.size() == tombstones.size() &&
                      tombstones_.registers() == tombstones.registers(),
                  "Store: it indexes each slot with tombstones once");
    if (!asked_version_) return;
    const PackedSlot copies = find({asked_key_, Type::agreed, {}});
    found.require(*asked_version_ == time_of(copies).packed,
                  "Store: the cached version of a strict key is current");
}

}  // namespace starling::crdt
