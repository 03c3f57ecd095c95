#include "crdt/deadlines.hpp"

#include "base/assert.hpp"
#include "crdt/ancestry.hpp"
#include "crdt/values.hpp"

#include <algorithm>

namespace starling::crdt {
namespace {

constexpr std::size_t deadline_head_bytes = 16;  // deadline, boot

// Calls visit(queue, entry) for the entries of a slot (I1).
template <class Visit>
void each_deadline(ByteView slot, const PackedSlot& stored, Visit visit) {
    if (std::ranges::none_of(stored, &PackedRow::expires_ms)) return;
    const bool is_agreed = type_in(slot) == Type::agreed;
    PackedSlot rows = stored;
    if (!is_agreed) share_deadlines(type_in(slot), rows);
    for (const PackedRow& row : rows) {
        if (row.expires_ms == 0) continue;
        if (is_agreed && &row != &winner_of(rows)) continue;
        Bytes entry(deadline_head_bytes);
        store_u64(std::span(entry).first(8), row.expires_ms);
        store_u64(std::span(entry).last(8), row.dot.origin.boot.value);
        append(entry, slot);
        visit(DeadlineQueue{row.dot.origin.node, is_agreed}, entry);
    }
}

}  // namespace

void share_deadlines(Type type, PackedSlot& rows) {
    if (std::ranges::adjacent_find(rows, std::not_equal_to(), &PackedRow::expires_ms) ==
        rows.end()) {
        return;
    }
    std::map<std::uint64_t, std::vector<std::uint64_t*>> deadlines_by_base;
    for (PackedRow& row : rows) {
        const Ancestry ancestry = Ancestry::in(row.value);
        if (ancestry.clock.empty() && type != Type::deadline) continue;
        deadlines_by_base[ancestry.base].push_back(&row.expires_ms);
    }
    for (const auto& [base, deadlines] : deadlines_by_base) {
        const auto end_of = [](const std::uint64_t* each) {
            return *each == 0 ? UINT64_MAX : *each;
        };
        const std::uint64_t latest = *std::ranges::max(deadlines, {}, end_of);
        for (std::uint64_t* each : deadlines) *each = latest;
    }
}

void Deadlines::add(ByteView slot, const PackedSlot& rows) {
    each_deadline(slot, rows, [&](const DeadlineQueue& queue, ByteView entry) {
        PackedMap& entries = queues_[queue];
        entries.insert(entries.at_least(entry), entry, {});
    });
}

void Deadlines::remove(ByteView slot, const PackedSlot& rows) {
    each_deadline(slot, rows, [&](const DeadlineQueue& queue, ByteView entry) {
        PackedMap& entries = queues_.at(queue);
        const auto place = entries.at_least(entry);
        STARLING_ASSERT(place && equal(place.key(), entry));
        entries.erase(place);
        if (entries.size() == 0) queues_.erase(queue);  // I2
    });
}

std::size_t Deadlines::size() const {
    std::size_t count = 0;
    for (const auto& [queue, entries] : queues_) count += entries.size();
    return count;
}

std::vector<DueRow> Deadlines::due(const DeadlineQueue& queue, std::uint64_t now_ms,
                                   std::size_t max) const {
    std::vector<DueRow> rows;
    const auto found = queues_.find(queue);
    if (found == queues_.end()) return rows;
    for (auto place = found->second.at_least({}); place && rows.size() < max; place.next()) {
        const ByteView entry = place.key();
        const std::uint64_t expires_ms = load_u64(entry.first(8));
        if (!has_expired(expires_ms, now_ms)) break;
        rows.push_back({unpacked_key(entry.subspan(deadline_head_bytes)),
                        {queue.writer, Boot{load_u64(entry.subspan(8, 8))}},
                        expires_ms});
    }
    return rows;
}

}  // namespace starling::crdt
