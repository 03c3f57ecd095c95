// Holds keep the id of a write beyond its hour. A *holder* is what the id waits for, such as the
// events of a delivery. Here it is only bytes: the node decides when to release it.
//
//   hold ──> an operation that changes no value ──> every node stores the hold ──> release, locally
//
// Only the first operation of a holder carries its bytes. A node that does not know the holder of a
// later one has therefore released it already.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "crdt/operation.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace starling::crdt {

class IdHolds {
public:
    using Hold = std::pair<std::uint64_t, std::uint64_t>;  // hash of the holder, name of the id

    // Takes a record of Table::write_ids, in the order of the keys. False: it is not of this.
    bool load(ByteView key, ByteView value);

    // The operation that makes this hold, or nothing if it exists.
    [[nodiscard]] std::optional<Operation> operation_for(std::uint64_t name, ByteView holder) const;

    [[nodiscard]] static bool is_hold(const Operation& operation);

    // Takes the value of such an operation.
    void add(ByteView value, Effects& out);

    // Returns the names that nothing holds any more.
    [[nodiscard]] std::vector<std::uint64_t> release(std::uint64_t holder, Effects& out);

    [[nodiscard]] bool holds(std::uint64_t name) const { return counts_.contains(name); }

    // By their hashes.
    [[nodiscard]] const std::map<std::uint64_t, Bytes>& holders() const { return holders_; }

    // Counts the holders that have been added or loaded.
    [[nodiscard]] std::uint64_t added() const { return added_; }

    // The value for add() of the hold after `last`, which moves to it. Nothing: there is none.
    [[nodiscard]] std::optional<Bytes> value_after(std::optional<Hold>& last) const;

private:
    std::map<std::uint64_t, Bytes> holders_;
    std::set<Hold> holds_;
    std::map<std::uint64_t, std::size_t> counts_;  // of holds, by name
    std::uint64_t added_ = 0;
};

}  // namespace starling::crdt
