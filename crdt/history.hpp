// Which stored batches changed a key: an index of the log, newest first.
//
//   batch applied ──add_to_history──> Table::history ──a range of it──> Place ──> Table::batches
//
//   record:  volume of the log, key, 0, all ones - rank of the batch, dot of the operation
//            ->  where its batch begins
//
// HistoryService decides whether a node keeps this index, or uses batch_filters.hpp instead.
// Volume 0 is not written: its records begin with the key.  No key begins with a control character.
// A record whose batch is gone says that the key was changed then, and no more.
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/codec.hpp"
#include "base/effects.hpp"
#include "base/hlc.hpp"
#include "crdt/batch.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace starling::crdt {

inline constexpr std::size_t dot_key_bytes = NodeId::size + 2 * 8;  // node, boot, counter

// A record for each change of a key in the batch, which is in this volume.
void add_to_history(const Batch& batch, std::uint64_t volume, Effects& out);

// All records of a volume lie between these.
[[nodiscard]] Bytes history_begin(std::uint64_t volume);
[[nodiscard]] Bytes history_end(std::uint64_t volume);

// The volume's records of a key lie between these. With the tail `after`, they begin at the first
// record of its batch, because a batch's records are stored in the order of its operations.
[[nodiscard]] Bytes history_begin(std::uint64_t volume, std::string_view key, ByteView after);
[[nodiscard]] Bytes history_end(std::uint64_t volume, std::string_view key);

// An operation, and its batch in the log.
struct Place {
    Dot dot;
    HybridTime rank;
    std::uint64_t batch = 0;  // counter with which it begins

    [[nodiscard]] Bytes batch_key() const { return key_of(Dot{dot.origin, batch}); }
};

// Bytes by which a later change sorts before an earlier one, also within a batch.
[[nodiscard]] Bytes tail_of(const Place& place);

// No change behind this tail has a higher rank. A client may have sent any bytes.
[[nodiscard]] HybridTime rank_in_tail(ByteView tail);

// The changes of a key in a record of Table::batches.
[[nodiscard]] std::vector<Place> places_in_batch(ByteView record, std::string_view key);

// Nothing: these bytes are no record.
[[nodiscard]] std::optional<Place> place_of(ByteView record_key, ByteView value);

// A batch as Table::batches holds it.  Nothing: these bytes are none.
[[nodiscard]] std::optional<Batch> stored_batch(ByteView record);

}  // namespace starling::crdt
