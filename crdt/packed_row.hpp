// How live rows lie in memory: one entry of a PackedMap for each slot.
//
//   key     name, 0, type, element               sorts as SlotKey does: names have no 0
//   value   rows, ascending by origin
//   row     number of the origin, number of the author, facts
//   facts   counter, ms, tick, and   lww, mv: value   counter: added, taken   set: nothing
//           A row with a deadline sets a bit above its tick, and the deadline follows the tick.
//           The next bit says that what was deducted from a counter follows.
//
// Names gives the numbers: few origins and authors write many rows.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "crdt/interned.hpp"
#include "crdt/packing.hpp"
#include "crdt/row.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace starling::crdt {

// A row without copies: `value` points to where it was read from.
struct PackedRow {
    Dot dot;
    HybridTime time;
    ByteView value;
    std::uint64_t added = 0;
    std::uint64_t taken = 0;
    std::uint64_t expires_ms = 0;
    Deducted deducted{};
    std::uint32_t origin = 0;  // numbers of Names
    std::uint32_t author = 0;
    bool is_tombstone = false;  // derived by mark_tombstone()
};

inline void mark_tombstone(PackedRow& row, Type type) {
    row.is_tombstone = type == Type::counter ? row.deducted.through == row.dot.counter
                                             : is_register(type) && is_tombstone(row.value);
}

using PackedSlot = std::vector<PackedRow>;

inline constexpr std::size_t origin_bytes = NodeId::size + 8;  // node, boot

// Sorts as the origin does.
[[nodiscard]] std::array<std::uint8_t, origin_bytes> packed(const Origin& origin);
[[nodiscard]] Origin unpacked_origin(ByteView packed);

// Origins and authors of live rows.  Each row counts as one use of its two.
class Names {
public:
    explicit Names(std::uint64_t scramble) : origins_(scramble), authors_(scramble) {}

    // Sets the numbers of a row and counts the uses.  The author is one, or one that was packed.
    void retain(PackedRow& row, const Author& author);
    void retain(PackedRow& row, ByteView author);
    void release(const PackedRow& row);

    [[nodiscard]] Origin origin(std::uint32_t number) const {
        return unpacked_origin(origins_[number]);
    }

    [[nodiscard]] Author author(std::uint32_t number) const;

    [[nodiscard]] ByteView packed_author(std::uint32_t number) const { return authors_[number]; }

    [[nodiscard]] std::size_t authors() const { return authors_.in_use(); }

private:
    Interned origins_;
    Interned authors_;
    Bytes scratch_;
};

// Where the slots of a name and type begin, and what they alone begin with.
[[nodiscard]] Bytes packed_start(std::string_view name, Type type);
[[nodiscard]] Bytes packed(const SlotKey& key);
// Of a packed key.
[[nodiscard]] std::string_view name_in(ByteView packed);
[[nodiscard]] Type type_in(ByteView packed);
[[nodiscard]] SlotKey unpacked_key(ByteView packed);

void pack_facts(Bytes& out, const PackedRow& row, Type type);
void unpack_facts(Unpacker& in, Type type, PackedRow& row);

void pack(Bytes& out, const PackedRow& row, Type type);
// Into `slot`, whose memory is used again.
void unpack(ByteView packed, Type type, const Names& names, PackedSlot& slot);

}  // namespace starling::crdt
