// A sorted map from bytes to bytes that takes little more memory than the bytes.
//
//   leaves   [ . . . . ]   [ . . ]   [ . . . . . ]      up to 256 blocks each, all ascending
//              |
//   block    size of key, size of value, key, value     one allocation
//
// Invariants:
//   I1  Keys ascend by their bytes, and each is there once.
//   I2  No leaf is empty; one that erasures left a quarter full joins a neighbour with room.
//   I3  Keys and values stay where they are in memory until they are replaced or erased.
//   I4  Keys that come in ascending order fill their leaves.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "crdt/packing.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace starling::crdt {

// Two byte strings in one allocation.
class Block {
public:
    Block() = default;  // may only be destroyed and assigned to
    Block(ByteView key, ByteView value);

    [[nodiscard]] ByteView key() const {
        const std::uint8_t* at = bytes_.get();
        const std::uint64_t key = take_number(at);
        take_number(at);
        return {at, key};
    }

    [[nodiscard]] ByteView value() const {
        const std::uint8_t* at = bytes_.get();
        const std::uint64_t key = take_number(at);
        const std::uint64_t value = take_number(at);
        return {at + key, value};
    }

private:
    std::unique_ptr<std::uint8_t[]> bytes_;
};

class PackedMap {
    using Leaf = std::vector<Block>;

public:
    static constexpr std::size_t leaf_blocks = 256;

    // Of an entry, or behind all.  It ends with the next change of the map.
    class Place {
    public:
        // Whether there is an entry.  All others REQUIRE it.
        explicit operator bool() const { return leaf_ < leaves_->size(); }

        [[nodiscard]] ByteView key() const { return block().key(); }

        [[nodiscard]] ByteView value() const { return block().value(); }

        void next() {
            if (++entry_ < (*leaves_)[leaf_].size()) return;
            ++leaf_;
            entry_ = 0;
        }

    private:
        friend class PackedMap;

        Place(const std::vector<Leaf>& leaves, std::size_t leaf, std::size_t entry)
            : leaves_(&leaves), leaf_(leaf), entry_(entry) {}

        [[nodiscard]] const Block& block() const { return (*leaves_)[leaf_][entry_]; }

        const std::vector<Leaf>* leaves_;
        std::size_t leaf_;
        std::size_t entry_;
    };

    [[nodiscard]] std::size_t size() const { return size_; }

    // The first entry whose key is not below this one.
    [[nodiscard]] Place at_least(ByteView key) const;

    // The last entry whose key is below this one; if there is none, the place behind all.
    [[nodiscard]] Place below(ByteView key) const;

    // `place` is at_least(key), whose key is another one.
    void insert(const Place& place, ByteView key, ByteView value);

    // Another value for the key at `place`.  It may point into the old one.
    void assign(const Place& place, ByteView value);

    void erase(const Place& place);

    // REQUIRES: so many entries are there from `first` on.
    void erase(const Place& first, std::size_t count);

private:
    [[nodiscard]] Place search(ByteView key) const;
    [[nodiscard]] bool has_room(std::size_t leaf) const;
    void join(std::size_t leaf);

    std::vector<Leaf> leaves_;
    std::size_t size_ = 0;
    mutable std::pair<std::size_t, std::size_t> last_found_;  // leaf and entry; only a guess
};

// As std::string and std::vector compare unsigned bytes.
[[nodiscard]] bool is_below(ByteView a, ByteView b);

}  // namespace starling::crdt
