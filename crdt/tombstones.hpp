// Tombstones are the rows that a delete leaves at level 16, until purge.hpp frees them.
//
//   register   a row of the deleting origin. A write that the delete had not seen stays beside it,
//              so every node finds the same conflict.
//   counter    a row from which a delete has deducted everything. A concurrent increment continues
//              that row, so only its own amount counts.
//
// Invariants:
//   I1  The index has a counter's slot if it has a tombstone, and a register's slot if it has
//       nothing else.
//   I2  An entry gets a new serial whenever its tombstones change.
//
// The index is derived from the rows and is never stored. Not thread safe.
#pragma once

#include "crdt/packed_map.hpp"
#include "crdt/packed_row.hpp"

#include <cstddef>
#include <cstdint>
#include <vector>

namespace starling::crdt {

// The rows of a slot that may be freed (I1).
[[nodiscard]] std::vector<Dot> purgeable_dots(Type type, const PackedSlot& rows);

class Tombstones {
public:
    // A walk over the index: first the registers, and then the counters, each from the oldest on.
    struct Walk {
        std::uint64_t serial = 0;  // it skips later entries
        std::size_t left = 0;      // entries that it may still visit
        Bytes next{};
    };

    // `slot` is a packed key, and the others are all of its rows.
    void update(ByteView slot, const PackedSlot& before, const PackedSlot& after);

    [[nodiscard]] std::size_t size() const { return entries_.size(); }

    [[nodiscard]] std::size_t registers() const { return registers_; }

    // Of the latest entry.
    [[nodiscard]] std::uint64_t serial() const { return serial_; }

    // Visits at most `max` entries. The walk has ended once it has none left.
    [[nodiscard]] std::vector<SlotKey> advance(Walk& walk, std::size_t max) const;

private:
    PackedMap entries_;  // whether it is a counter, time, slot -> serial
    std::size_t registers_ = 0;
    std::uint64_t serial_ = 0;
};

}  // namespace starling::crdt
