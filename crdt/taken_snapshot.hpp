// The taking side of a snapshot (snapshot.hpp): another node's state becomes part of this one's in
// one small commit, and neither stops writing meanwhile.
//
//   begin ──parts──> copying: what differs here is staged, on disk ──last part──> complete
//                       └─ giver gone or silent: staged slots are dropped, nothing else changed
//   complete ──the vector moves──> joining: slot by slot, each before it is used ──> done
//
// Joining one slot of two replicas, with how far each had every origin at the commit:
//   a row that both have stays; one that only one has stays unless the other covers its dot.
//   Of a forked origin each keeps what it has.
//
// Invariants:
//   I1  Until the snapshot is complete, rows and vector are as if there were none.
//   I2  While it comes, no batch takes effect that it covers: a slot that is the same here may be
//       left out.
//   I3  The vector moves in the commit that has every part.
//   I4  A staged slot is joined once, before anything reads or changes its key, over restarts too.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "base/records.hpp"
#include "crdt/frame_budget.hpp"
#include "crdt/snapshot.hpp"
#include "crdt/staged_slots.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

namespace starling::crdt {

// The bytes of a slot's values or elements.
[[nodiscard]] std::size_t bytes_of_slot(const SlotKey& key, const Slot& rows);

class TakenSnapshot {
public:
    TakenSnapshot(Boot boot, const RecordSource& records, Swap* swap = nullptr);

    [[nodiscard]] bool is_copying() const { return phase_ == Phase::copying; }

    [[nodiscard]] bool is_joining() const { return phase_ == Phase::joining; }

    // Asks for the first part.  REQUIRES: neither copying nor joining.
    void begin(const NodeId& giver, Moment now, Effects& out);

    // I2: whether the batch that ends with this dot is in the snapshot that comes.
    [[nodiscard]] bool brings(const Dot& last) const;

    enum class Part : std::uint8_t { refused, taken, last };

    // Stages what differs from `values`.
    [[nodiscard]] Part on_part(const NodeId& from, const Snapshot& part, const Values& values,
                               Moment now, Effects& out);

    // Asks for the next part, if one came since the last question.
    void ask_on(BootTime now, Effects& out);

    // The part may be waiting for a slow link, so neither end gives up yet.
    void on_backlog(const NodeId& from, BootTime now, Effects& out);

    // How far an origin was at this node and at the other one.  Under (node, boot 0): up to which
    // boot the node's origins were retired.
    struct Reach {
        std::uint64_t here = 0;
        std::uint64_t there = 0;
    };

    // After the last part, before the vector moves from `here`.  Gives how far the other node had
    // every origin.
    [[nodiscard]] HeadMap begin_joining(const HeadMap& here, Effects& out);

    [[nodiscard]] std::optional<SlotKey> next_to_join();

    // The first staged slot from this one on.
    [[nodiscard]] std::optional<SlotKey> first_from(const SlotKey& key) const;

    // The last staged slot below this packed key.
    [[nodiscard]] std::optional<SlotKey> last_below(ByteView end) const;

    // What follows from a staged slot and the one that is here; the staged one is gone then.
    [[nodiscard]] Slot join(const SlotKey& key, const Slot& here, Effects& out);

    void on_peer_lost(const NodeId& peer);
    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::size_t staged() const { return staged_.size(); }

private:
    enum class Phase : std::uint8_t { none, copying, joining };

    [[nodiscard]] SnapshotWanted request() const;
    // Whether it goes on where the last one ended.
    [[nodiscard]] bool follows(const SnapshotSlot& slot) const;
    void take(SnapshotSlot slot, const Values& values, Effects& out);
    // Slots here that the snapshot lacks, from the last one taken on to `end`; nothing: all.
    void pass_to(const SlotKey* end, const Values& values, Effects& out);
    void stage(const SlotKey& key, Slot rows, bool frees_memory, Effects& out);
    [[nodiscard]] std::optional<SlotKey> key_at(std::optional<StagedSlots::Index> index) const;
    void note_reaches(const HeadMap& here);
    [[nodiscard]] Reach reach_of_row(const Row& row) const;
    void end(Effects& out);

    std::uint64_t first_number_;  // of this boot
    Phase phase_ = Phase::none;
    std::uint64_t number_ = 0;  // of this snapshot, or of the last one; never used again
    bool has_leftovers_ = false;
    NodeId giver_;
    std::uint64_t part_ = 0;  // the next one
    bool is_asked_ = false;   // for that one
    BootTime asked_at_{};
    FrameBudget budget_;
    BootTime expires_{};
    HeadMap heads_;
    bool has_heads_ = false;             // all
    std::optional<SnapshotSlot> begun_;  // its other rows come with the next part
    SlotKey next_;                       // slots before it were compared
    StagedSlots staged_;                 // slot -> SnapshotSlot
    std::map<Origin, Reach> reaches_;
};

}  // namespace starling::crdt
