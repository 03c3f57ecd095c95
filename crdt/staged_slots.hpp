// The slots of a snapshot that wait to be joined, as a sorted map from packed keys to records.
//
// A node holds them beside its whole old state. So all but the first few pages are in a Swap, and
// a slot takes only eight bytes of the heap.
//
//   add .. add ──> find, erase .. ──> clear
//
// Invariants:
//   I1  Nothing is added after the first erase().
//   I2  A page on the heap is freed with its last slot.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/swap.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace starling::crdt {

class StagedSlots {
public:
    using Index = std::size_t;

    // `swap` outlives this object. Without one, all pages are on the heap.
    explicit StagedSlots(Swap* swap) : swap_(swap) {}

    // `frees_memory`: the slot is much smaller than the one that it replaces.
    // REQUIRES: keys ascend, or sort() follows and none frees memory.
    void add(ByteView key, ByteView record, bool frees_memory);
    void sort();

    [[nodiscard]] std::optional<Index> at_least(ByteView key) const;
    [[nodiscard]] std::optional<Index> below(ByteView key) const;

    // The slot to join next. In a large snapshot, those that free memory come first, because the
    // node would otherwise hold the new keys together with the deleted ones.
    [[nodiscard]] std::optional<Index> next();

    // Both are valid until erase() or clear().
    [[nodiscard]] ByteView key(Index index) const { return key_at(entries_[index]); }

    [[nodiscard]] ByteView record(Index index) const;

    void erase(Index index);
    void clear();

    [[nodiscard]] std::size_t size() const { return size_; }

private:
    struct Page {
        Bytes heap;
        ByteView swapped;
        std::size_t slots = 0;  // that are not erased
    };

    struct Entry {
        std::uint32_t page = 0;
        std::uint32_t offset = 0;
    };

    [[nodiscard]] ByteView bytes_at(Entry entry) const;
    [[nodiscard]] ByteView key_at(Entry entry) const;
    [[nodiscard]] std::optional<Index> first_from(Index index) const;
    [[nodiscard]] Index border(ByteView key) const;
    void begin_page();

    Swap* swap_;
    std::vector<Page> pages_;
    std::deque<Entry> entries_;    // by key, with the erased ones
    std::map<Index, Index> runs_;  // of entries that are not erased: the end, and the beginning
    std::deque<std::uint32_t> freeing_;
    std::size_t size_ = 0;
};

}  // namespace starling::crdt
