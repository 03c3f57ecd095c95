// Values: the deletes of whole sets and counters.
#include "base/mutant.hpp"
#include "crdt/row_record.hpp"
#include "crdt/values_edit.hpp"

#include <algorithm>
#include <utility>

namespace starling::crdt {
namespace {

// Beyond, one change stands for the whole set, and one record of the journal erases it.
constexpr std::size_t elements_cleared_singly = 4096;

// `last` has the last dot of each origin, ascending.
bool is_up_to(const std::vector<Dot>& last, const Dot& dot) {
    const auto found = std::ranges::lower_bound(last, dot);
    return found != last.end() && found->origin == dot.origin;
}

}  // namespace

void Values::clear_whole(const Deed& deed) {
    const Operation& operation = deed.operation;
    if (operation.type == Type::counter) {
        clear_counter(deed);
    } else {
        clear_set(deed);
    }
    const SlotKey deadline{operation.key, Type::deadline, {}};
    Edit edit(*this, deadline, deed.out);
    edit.end([&](const PackedRow& row) { return is_up_to(deed.seen, row.dot); });
    edit.close();
}

void Values::clear_counter(const Deed& deed) {
    const Operation& operation = deed.operation;
    const SlotKey key{operation.key, Type::counter, {}};
    Edit edit(*this, key, deed.out);
    for (std::size_t place = 0; place < operation.seen.size(); ++place) {
        const Dot& seen = operation.seen[place];
        PackedRow row = edit.row_of(seen.origin);
        if (row.dot.counter < seen.counter || row.deducted.through >= seen.counter) continue;
        const auto total = std::span(operation.value).subspan(place * number_bytes, number_bytes);
        row.deducted = {STARLING_MUTANT(542, seen.counter, row.dot.counter), load_u64(total)};
        edit.put(row, names_.author(row.author));
    }
    edit.finish(deed);
}

void Values::clear_set(const Deed& deed) {
    const auto is_seen = [&](const PackedRow& row) { return is_up_to(deed.seen, row.dot); };
    const Bytes start = packed_start(deed.operation.key, Type::set);
    std::vector<SlotKey> cleared;
    PackedSlot rows;
    for (auto place = slots_.at_least(start); is_under(place, start); place.next()) {
        unpack(place.value(), Type::set, names_, rows);
        if (std::ranges::none_of(rows, is_seen)) continue;
        if (cleared.size() == elements_cleared_singly) return clear_large_set(deed);
        cleared.push_back(unpacked_key(place.key()));
    }
    for (const SlotKey& key : cleared) {
        Edit edit(*this, key, deed.out);
        edit.end(is_seen);
        edit.finish(deed);
    }
}

// Removes all elements at once, and then adds those again that the delete had not seen.
void Values::clear_large_set(const Deed& deed) {
    const std::string& name = deed.operation.key;
    const Bytes start = packed_start(name, Type::set);
    std::vector<std::pair<SlotKey, Slot>> survivors;
    std::size_t slots = 0;
    PackedSlot rows;
    for (auto place = slots_.at_least(start); is_under(place, start); place.next(), ++slots) {
        unpack(place.value(), Type::set, names_, rows);
        SlotKey key = unpacked_key(place.key());
        Slot left;
        for (const PackedRow& row : rows) {
            if (!is_up_to(deed.seen, row.dot)) {
                left.push_back(row_of(row));
            } else if (departures_ != nullptr) {
                departures_->on_row_gone(key, row_of(row));
            }
            names_.release(row);
        }
        rows_ -= rows.size();
        if (!left.empty()) survivors.emplace_back(std::move(key), std::move(left));
    }
    slots_.erase(slots_.at_least(start), slots);
    Bytes end = start;
    ++end.back();
    deed.out.trim(Table::values, start, end);
    note_types(name);

    Change& change = deed.changes.emplace_back();
    change.key = name;
    change.type = Type::set;
    change.version = deed.dot;
    change.time = deed.stamp.time;
    change.author = *deed.stamp.author;
    change.cause = deed.stamp.cause;
    change.expires_ms = deadline_of(name);
    change.expired = deed.operation.is_expiry;
    for (auto& [key, left] : survivors) {
        const Stamp stamp{left.back().time, std::make_shared<const Author>(left.back().author),
                          deed.stamp.cause};
        replace(key, std::move(left), stamp, deed.out, deed.changes);
    }
}

}  // namespace starling::crdt
