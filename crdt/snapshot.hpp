// How state goes from one store to another when the batches that made it are not stored any more.
//
//   taker ── want ──> giver            it is behind
//   taker <── log_gone ── giver        the batches are gone
//   taker ── snapshot_wanted(0) ──> giver
//   taker <── snapshot(0): how far the giver has every origin
//   taker ── snapshot_wanted(1) ──> giver ...
//   taker <── snapshot(n): slots in order, then the ids of writes ... the last one ends it
//
// All parts show one moment, that of the first (given_snapshots.hpp); what the taker makes of them
// stands in taken_snapshot.hpp.
//
// Values; slots of a part point into its frame and live as long as that.
#pragma once

#include "base/codec.hpp"
#include "base/fields.hpp"
#include "base/kinds.hpp"
#include "crdt/origins.hpp"
#include "crdt/values.hpp"

#include <cstdint>
#include <vector>

namespace starling::crdt {

// Batches of this origin that you want are not stored here any more.
struct LogGone {
    static constexpr Kind kind = Kind::log_gone;

    Origin origin;

    void encode(Writer& out) const;
    static bool decode(Reader& in, LogGone& out);
};

// The number is the taker's; part 0 begins.
struct SnapshotWanted {
    static constexpr Kind kind = Kind::snapshot_wanted;

    std::uint64_t number = 0;
    std::uint64_t part = 0;
    std::uint64_t bytes = 0;  // level 16: of its slots, of which it has one at least; 0: any

    STARLING_FIELDS_LATER((number, part), bytes)
};

struct SnapshotHead {
    Origin origin;
    Head head;  // counter, chain, time, frozen, retired, order
};

// Rows of one slot.  One that does not fit into a part goes on in the next.
struct SnapshotSlot {
    SlotKey key;
    Slot rows;
    bool goes_on = false;

    void encode(Writer& out) const;
    static bool decode(Reader& in, SnapshotSlot& out);
};

struct Snapshot {
    static constexpr Kind kind = Kind::snapshot;

    std::uint64_t number = 0;
    std::uint64_t part = 0;
    bool is_last = false;
    std::vector<SnapshotHead> heads;  // in the first parts
    std::vector<ByteView> slots;      // each a SnapshotSlot; in the others
    ByteView ids{};                   // level 16: of GivenIds::give, in parts after the slots

    void encode(Writer& out) const;
    static bool decode(Reader& in, Snapshot& out);
};

}  // namespace starling::crdt
