// The dead letters of one slot. The latest are in the slot's record, so that they are committed
// with the checkpoint. Older ones are in pages: immutable strict keys that the record names.
//
//   rejected ──> record ──spill──> page ──requeue sets a flag──> feed ──> Checkpoint::again
//
// A change of a page takes two writes: a new page, and then the record. Each function returns the
// next write. After a write with `is_page`, the caller calls the function again.
//
// Invariants:
//   I1  Only the write of the record changes anything, so a crash loses and duplicates nothing.
//   I2  A page is named by the epoch that it is for. Once the record has reached that epoch without
//       naming the page, no record ever will, and the page can be deleted.
//   I3  A reset removes only the dead letters whose events it replays.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class DeadLetters {
public:
    static constexpr std::size_t pages_max = 256;  // then the oldest page is dropped
    static constexpr std::size_t again_max = 256;  // requeued events in the checkpoint

    // `key` and `version` are those of the slot's record.
    DeadLetters(crdt::Store& store, std::string key, Effects& out, std::string version = {})
        : store_(store), key_(std::move(key)), out_(out), version_(std::move(version)) {}

    // The oldest first. Pages that have not been replicated to this node yet are left out.
    [[nodiscard]] std::vector<DeadEvent> all(const SlotRecord& record) const;

    [[nodiscard]] static bool has_requeued(const SlotRecord& record);

    // Flags all dead letters, and returns how many had no flag.
    static std::uint32_t requeue_all(SlotRecord& record);

    // Flags or discards one dead letter. Nothing: the event is none.
    [[nodiscard]] std::optional<GroupWrite> settle(const SlotRecord& record, const Floor& place,
                                                   bool requeue) const;

    // For the owner of the slot: moves dead letters to a page, or requeued ones to the checkpoint.
    // Nothing: neither is due.
    [[nodiscard]] std::optional<GroupWrite> tend(const SlotRecord& record) const;

    // Moves a record to the group's current reset (I3). It needs no write of a page.
    void follow_reset(SlotRecord& record, const GroupRecord& group) const;

    // Stores these times in dead letters that have none. Nothing: no such letter is left.
    [[nodiscard]] std::optional<GroupWrite> date(SlotRecord record,
                                                 const std::map<Floor, std::uint64_t>& times) const;

    // The keys of pages that can be deleted (I2).
    [[nodiscard]] std::vector<std::string> unused_pages(const SlotRecord& record) const;

private:
    using Letters = std::vector<DeadEvent>;

    [[nodiscard]] std::string page_key(const DeadPageRef& page) const;
    [[nodiscard]] std::optional<Letters> load(const DeadPageRef& page) const;
    [[nodiscard]] GroupWrite write_of(const SlotRecord& record) const;
    [[nodiscard]] GroupWrite with_page(SlotRecord record, std::size_t index, Letters letters) const;
    [[nodiscard]] GroupWrite spill(SlotRecord record) const;
    [[nodiscard]] std::optional<GroupWrite> feed(SlotRecord record) const;

    crdt::Store& store_;
    std::string key_;
    Effects& out_;
    std::string version_;
};

}  // namespace starling::node
