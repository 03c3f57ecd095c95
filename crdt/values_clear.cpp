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

}  // namespace

// The operation names the last dot of each origin.
bool Values::WholeClear::has_seen(const PackedRow& row) const {
    const auto last = std::ranges::lower_bound(deed_.seen, row.dot);
    return last != deed_.seen.end() && last->origin == row.dot.origin;
}

void Values::WholeClear::run() {
    const Operation& operation = deed_.operation;
    if (operation.type == Type::counter) {
        clear_counter();
    } else {
        clear_set();
    }
    const SlotKey deadline{operation.key, Type::deadline, {}};
    Edit edit(values_, deadline, deed_.out);
    edit.end([&](const PackedRow& row) { return has_seen(row); });
    edit.close();
}

void Values::WholeClear::clear_counter() {
    const Operation& operation = deed_.operation;
    const SlotKey key{operation.key, Type::counter, {}};
    Edit edit(values_, key, deed_.out);
    for (std::size_t place = 0; place < operation.seen.size(); ++place) {
        const Dot& seen = operation.seen[place];
        PackedRow row = edit.row_of(seen.origin);
        if (row.dot.counter < seen.counter || row.deducted.through >= seen.counter) continue;
        const auto total = std::span(operation.value).subspan(place * number_bytes, number_bytes);
        row.deducted = {STARLING_MUTANT(542, seen.counter, row.dot.counter), load_u64(total)};
        edit.put(row, values_.names_.author(row.author));
    }
    edit.finish(deed_);
}

void Values::WholeClear::clear_set() {
    const auto is_seen = [&](const PackedRow& row) { return has_seen(row); };
    const Bytes start = packed_start(deed_.operation.key, Type::set);
    std::vector<SlotKey> cleared;
    PackedSlot rows;
    for (auto place = values_.slots_.at_least(start); is_under(place, start); place.next()) {
        unpack(place.value(), Type::set, values_.names_, rows);
        if (std::ranges::none_of(rows, is_seen)) continue;
        if (cleared.size() == elements_cleared_singly) return clear_large_set();
        cleared.push_back(unpacked_key(place.key()));
    }
    for (const SlotKey& key : cleared) {
        Edit edit(values_, key, deed_.out);
        edit.end(is_seen);
        edit.finish(deed_);
    }
}

// Removes all elements at once, and then adds those again that the delete had not seen.
void Values::WholeClear::clear_large_set() {
    const std::string& name = deed_.operation.key;
    const Bytes start = packed_start(name, Type::set);
    std::vector<std::pair<SlotKey, Slot>> survivors;
    std::size_t slots = 0;
    PackedSlot rows;
    for (auto place = values_.slots_.at_least(start); is_under(place, start);
         place.next(), ++slots) {
        unpack(place.value(), Type::set, values_.names_, rows);
        SlotKey key = unpacked_key(place.key());
        Slot left;
        for (const PackedRow& row : rows) {
            if (!has_seen(row)) {
                left.push_back(values_.row_of(row));
            } else if (values_.departures_ != nullptr) {
                values_.departures_->on_row_gone(key, values_.row_of(row));
            }
            values_.names_.release(row);
        }
        values_.rows_ -= rows.size();
        if (!left.empty()) survivors.emplace_back(std::move(key), std::move(left));
    }
    values_.slots_.erase(values_.slots_.at_least(start), slots);
    Bytes end = start;
    ++end.back();
    deed_.out.trim(Table::values, start, end);
    values_.note_types(name);

    Change& change = deed_.changes.emplace_back();
    change.key = name;
    change.type = Type::set;
    change.version = deed_.dot;
    change.time = deed_.stamp.time;
    change.author = *deed_.stamp.author;
    change.cause = deed_.stamp.cause;
    change.expires_ms = values_.deadline_of(name);
    change.expired = deed_.operation.is_expiry;
    for (auto& [key, left] : survivors) {
        const Stamp stamp{left.back().time, std::make_shared<const Author>(left.back().author),
                          deed_.stamp.cause};
        values_.replace(key, std::move(left), stamp, deed_.out, deed_.changes);
    }
}

}  // namespace starling::crdt
