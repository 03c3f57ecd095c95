// The ids of writes in the order of their arrival, in about 51 bytes each.
//
//   entries   [ oldest . . . . newest ]      44 bytes each, numbered without a gap
//   index     256 hash tables of 4-byte entry numbers, so that none takes long to grow
//
// Invariants:
//   I1  The index has exactly the entries that are not erased, and the oldest entry is one of them.
//
// Not thread safe.
#pragma once

#include "crdt/dot.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace starling::crdt {

struct GivenId {
    std::uint64_t name = 0;  // a hash, whose bits are evenly distributed
    std::uint64_t imprint = 0;
    Dot version{};
    std::uint64_t since_ms = 0;  // by this node's clock
    std::uint64_t agreed = 0;    // of a strict key: the version that the write made; 0: unknown
    std::uint64_t sent_ms = 0;   // of a message, which has no `agreed`: by its sender's clock
    bool is_copied = false;      // it came with a snapshot, and not with its write

    friend bool operator==(const GivenId&, const GivenId&) = default;
};

class IdTable {
public:
    [[nodiscard]] std::size_t size() const { return size_; }

    [[nodiscard]] std::optional<GivenId> find(std::uint64_t name) const;

    // REQUIRES: no entry has its name.
    void add(const GivenId& id);

    // Returns the entry, if there was one.
    std::optional<GivenId> erase(std::uint64_t name);

    [[nodiscard]] std::optional<GivenId> oldest() const { return at(first_); }

    // The number that the next entry gets. An entry keeps its number.
    [[nodiscard]] std::uint64_t end() const { return first_ + entries_.size(); }

    [[nodiscard]] std::uint64_t begin() const { return first_; }

    // Nothing if it was erased.
    [[nodiscard]] std::optional<GivenId> at(std::uint64_t number) const;

private:
    struct Entry {
        std::uint64_t name = 0;
        std::uint64_t imprint = 0;
        std::uint64_t counter = 0;
        std::uint64_t detail = 0;  // `agreed` or `sent_ms`
        std::uint64_t stamp = 0;   // `since_ms` and flags
    };

    struct Shard {
        std::vector<std::uint32_t> cells;  // 0: empty
        std::size_t used = 0;
    };

    [[nodiscard]] std::size_t position_in(std::uint32_t cell) const;
    // The cell that has this name, or the empty one where it belongs. REQUIRES: there are cells.
    [[nodiscard]] std::size_t cell_of(const Shard& shard, std::uint64_t name) const;
    void resize(Shard& shard) const;
    void vacate(Shard& shard, std::size_t cell) const;

    std::deque<Entry> entries_;
    std::deque<std::uint32_t> entry_origins_;  // apart, because an Entry would be padded
    std::uint64_t first_ = 0;
    std::size_t size_ = 0;
    std::vector<Shard> shards_;
    std::vector<Origin> origins_;
    std::map<Origin, std::uint32_t> origin_numbers_;
};

}  // namespace starling::crdt
