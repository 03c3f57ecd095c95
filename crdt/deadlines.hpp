// The rows that have a deadline, ordered by that deadline. Each writing node has one queue for its
// shared values and one for its copies of strict keys, because they are reclaimed differently.
//
//   entry   deadline, boot of the origin, packed key of the slot
//
// Invariants:
//   I1  Each row that has a deadline, after share_deadlines(), has an entry. Of the
//       copies of an agreed value, only the newest has one.
//   I2  No queue is empty, so a store without deadlines spends no memory on them.
//
// The index is derived from the rows and is never stored. Not thread safe.
#pragma once

#include "crdt/packed_map.hpp"
#include "crdt/packed_row.hpp"

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

namespace starling::crdt {

struct DeadlineQueue {
    NodeId writer;
    bool is_agreed = false;
    // NOLINTNEXTLINE(readability-implicit-bool-conversion): clang 14 reports the generated code
    friend auto operator<=>(const DeadlineQueue&, const DeadlineQueue&) = default;
};

struct DueRow {
    SlotKey key;
    Origin origin;
    std::uint64_t expires_ms = 0;
};

// Readers join the concurrent patches of one value (ancestry.hpp), so these rows must expire
// together. This gives each of them the latest of their deadlines, or none if one has none. The
// concurrent deadlines of a counter or set are shared in the same way.
// `rows` is a copy, because the stored rows keep their own deadlines.
void share_deadlines(Type type, PackedSlot& rows);

class Deadlines {
public:
    // `slot` is a packed key, and `rows` are all of its rows.
    void add(ByteView slot, const PackedSlot& rows);
    void remove(ByteView slot, const PackedSlot& rows);

    [[nodiscard]] bool empty() const { return queues_.empty(); }

    [[nodiscard]] std::size_t size() const;

    // Calls visit(const DeadlineQueue&, std::uint64_t first_deadline) for each queue.
    template <class Visit>
    void each_queue(Visit visit) const {
        for (const auto& [queue, entries] : queues_) {
            visit(queue, load_u64(entries.at_least({}).key().first(8)));
        }
    }

    // The first `max` rows of the queue that have expired at this time.
    [[nodiscard]] std::vector<DueRow> due(const DeadlineQueue& queue, std::uint64_t now_ms,
                                          std::size_t max) const;

private:
    std::map<DeadlineQueue, PackedMap> queues_;
};

}  // namespace starling::crdt
