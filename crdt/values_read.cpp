#include "base/assert.hpp"
#include "base/limits.hpp"
#include "crdt/values.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace starling::crdt {
namespace {

constexpr Duration apart_max = HybridClock::ahead_max;
constexpr std::size_t full_page = 32;  // whoever finds so many finds a page of them

bool starts_with(ByteView bytes, ByteView head) {
    return bytes.size() >= head.size() && equal(bytes.first(head.size()), head);
}

}  // namespace

bool Values::is_under(const PackedMap::Place& place, ByteView start) {
    return place && starts_with(place.key(), start);
}

Row Values::row_of(const PackedRow& row) const {
    return {row.dot,        row.time,    copy_of(row.value),
            row.added,      row.taken,   names_.author(row.author),
            row.expires_ms, row.deducted};
}

PackedSlot Values::find(const SlotKey& key) const {
    PackedSlot rows;
    const Bytes wanted = packed(key);
    const auto place = slots_.at_least(wanted);
    if (place && equal(place.key(), wanted)) unpack(place.value(), key.type, names_, rows);
    return rows;
}

Slot Values::slot_at(const PackedMap::Place& place) const {
    PackedSlot rows;
    unpack(place.value(), type_in(place.key()), names_, rows);
    Slot slot;
    slot.reserve(rows.size());
    for (const PackedRow& row : rows) slot.push_back(row_of(row));
    return slot;
}

Slot Values::slot(const SlotKey& key) const {
    const Bytes wanted = packed(key);
    const auto place = slots_.at_least(wanted);
    return place && equal(place.key(), wanted) ? slot_at(place) : Slot{};
}

std::vector<Dot> Values::dots_of(const SlotKey& key) const {
    std::vector<Dot> dots;
    for (const PackedRow& row : find(key)) dots.push_back(row.dot);
    return dots;
}

std::vector<Dot> Values::dots_expiring(const SlotKey& key, std::uint64_t first_ms,
                                       std::uint64_t last_ms) const {
    PackedSlot rows = find(key);
    share_deadlines(key.type, rows);
    std::vector<Dot> dots;
    for (const PackedRow& row : rows) {
        if (row.expires_ms >= first_ms && has_expired(row.expires_ms, last_ms))
            dots.push_back(row.dot);
    }
    return dots;
}

std::uint64_t Values::last_deadline(const SlotKey& key) const {
    std::uint64_t last = 0;
    for (const PackedRow& row : find(key)) {
        if (row.expires_ms == 0 && !row.is_tombstone) return 0;
        last = std::max(last, row.expires_ms);
    }
    return last;
}

std::uint64_t Values::deadline_of(std::string_view key) const {
    return deadlines_.empty() ? 0 : last_deadline({std::string(key), Type::deadline, {}});
}

std::set<Type> Values::types_of(std::string_view key, std::uint64_t now_ms) const {
    std::set<Type> types;
    PackedSlot rows;
    Bytes start = packed_start(key, Type::any);
    start.pop_back();
    for (auto place = slots_.at_least(start); is_under(place, start); skip_type(place)) {
        const Type type = type_in(place.key());
        if (type != Type::agreed && is_shown(place, now_ms, rows)) types.insert(type);
    }
    return types;
}

std::map<Origin, std::uint64_t> Values::last_inserts(std::string_view key) const {
    std::map<Origin, std::uint64_t> last;
    PackedSlot rows;
    const Bytes start = packed_start(key, Type::set);
    for (auto place = slots_.at_least(start); is_under(place, start); place.next()) {
        unpack(place.value(), Type::set, names_, rows);
        for (const PackedRow& row : rows) {
            std::uint64_t& counter = last[row.dot.origin];
            counter = std::max(counter, row.dot.counter);
        }
    }
    return last;
}

std::vector<SlotKey> Values::slots_of(std::string_view key, Type type) const {
    std::vector<SlotKey> keys;
    const Bytes start = packed_start(key, type);
    for (auto place = slots_.at_least(start); place && starts_with(place.key(), start);
         place.next()) {
        keys.push_back(unpacked_key(place.key()));
    }
    return keys;
}

std::int64_t Values::sum_of(std::string_view key) const {
    return crdt::sum_of(find({std::string(key), Type::counter, {}}));
}

std::uint64_t Values::agreed_version(std::string_view key) const {
    if (asked_version_ && key == asked_key_) return *asked_version_;
    asked_key_ = key;
    const PackedSlot copies = find({asked_key_, Type::agreed, {}});
    return asked_version_.emplace(copies.empty() ? 0 : winner_of(copies).time.packed);
}

bool Values::has_agreed(std::string_view key, std::uint64_t version) const {
    const PackedSlot copies = find({std::string(key), Type::agreed, {}});
    return std::ranges::find(copies, HybridTime{version}, &PackedRow::time) != copies.end();
}

// An older copy never replaces an agreed value that has expired.
void Values::unpack_live(const PackedMap::Place& place, std::uint64_t now_ms,
                         PackedSlot& rows) const {
    const Type type = type_in(place.key());
    unpack(place.value(), type, names_, rows);
    if (is_register(type) && rows.size() > 1) share_deadlines(type, rows);
    if (type == Type::agreed) {
        if (has_expired(winner_of(rows).expires_ms, now_ms)) rows.clear();
        return;
    }
    std::erase_if(rows, [&](const PackedRow& row) { return has_expired(row.expires_ms, now_ms); });
    if (type == Type::deadline || std::ranges::all_of(rows, &PackedRow::is_tombstone)) rows.clear();
}

// Whether readers see the type of the key that begins at `place`. If so, `rows` are of that slot.
bool Values::is_shown(const PackedMap::Place& place, std::uint64_t now_ms, PackedSlot& rows) const {
    unpack_live(place, now_ms, rows);
    const bool may_be_over = now_ms != 0 && is_collection(type_in(place.key()));
    return !rows.empty() &&
           !(may_be_over && has_expired(deadline_of(name_in(place.key())), now_ms));
}

// Moves `place` behind the slots of its key and type.
void Values::skip_type(PackedMap::Place& place) const {
    if (type_in(place.key()) != Type::set) return place.next();
    Bytes after_elements = packed_start(name_in(place.key()), Type::set);
    ++after_elements.back();
    place = slots_.at_least(after_elements);
}

// Adds the view of one key and type from its slots; moves `place` behind them.
void Values::add_view(std::vector<View>& views, PackedMap::Place& place, std::uint64_t now_ms,
                      PackedSlot& scratch) const {
    if (!is_shown(place, now_ms, scratch)) return skip_type(place);
    const std::string_view name = name_in(place.key());
    const ByteView start = place.key().first(name.size() + 2);  // of all its slots
    View& view = views.emplace_back();
    view.key = name;
    view.type = type_in(start);
    std::uint32_t author = 0;
    if (is_collection(view.type)) view.expires_ms = deadline_of(name);
    while (true) {
        const PackedRow& winner = winner_of(scratch);
        if (std::pair(view.time, view.version) < std::pair(winner.time, winner.dot)) {
            view.version = winner.dot;
            view.time = winner.time;
            author = winner.author;
        }
        if (view.type == Type::set) {
            view.elements.push_back(copy_of(place.key().subspan(start.size())));
        }
        if (view.type == Type::counter) view.value = bytes_of_sum(crdt::sum_of(scratch));
        if (is_register(view.type)) show_register(view, scratch);
        if (view.type == Type::agreed) {
            view.value = copy_of(winner.value);
            view.expires_ms = winner.expires_ms;
            view.agreed = winner.time.packed;
            view.time = HybridTime::of(winner.added, 0);
        }
        place.next();
        if (!is_under(place, start)) break;
        unpack(place.value(), view.type, names_, scratch);
    }
    view.author = names_.author(author);
    if (view.type == Type::agreed && view.value.empty()) views.pop_back();
}

void Values::show_register(View& view, const PackedSlot& slot) const {
    const PackedRow& winner = winner_of(slot);
    view.value = copy_of(winner.value);
    view.expires_ms = winner.expires_ms;
    view.conflicted = slot.size() > 1;
    if (!view.conflicted) return;
    for (const PackedRow& row : slot) {
        view.siblings.push_back(
            {copy_of(row.value), row.dot, row.time, names_.author(row.author), row.expires_ms});
    }
    view.undecided = is_undecided(view.type, slot);
    const auto front = view.siblings.begin();
    const auto won = front + (&winner - slot.data());
    std::rotate(front, won, won + 1);
}

std::vector<View> Values::read(std::string_view key, std::uint64_t now_ms) const {
    std::vector<View> views;
    PackedSlot scratch;
    Bytes start = bytes_of(key);
    start.push_back(0);
    auto place = slots_.at_least(start);
    while (place && starts_with(place.key(), start)) add_view(views, place, now_ms, scratch);
    return views;
}

std::vector<View> Values::list(std::string_view prefix, std::string_view after, std::size_t max,
                               std::uint64_t now_ms) const {
    // Names have no control characters: a one sorts behind all slots of a name and before longer
    // names.
    const std::string above = std::string(after) + '\1';
    const std::string_view start =
        after.empty() ? prefix : std::max<std::string_view>(prefix, above);
    std::vector<View> views;
    PackedSlot scratch;
    auto place = slots_.at_least(view_of(start));
    while (place && starts_with(place.key(), view_of(prefix))) {
        const bool same_key = !views.empty() && name_in(place.key()) == views.back().key;
        if (views.size() >= max && !same_key) break;
        if (views.size() == full_page) views.reserve(std::min(max, limits::page_items) + 1);
        add_view(views, place, now_ms, scratch);
    }
    return views;
}

Bytes listing_end(std::string_view prefix, std::string_view before) {
    Bytes end = bytes_of(prefix);
    end.resize(std::max(end.size(), limits::key_bytes) + 1, 0xff);
    return !before.empty() && is_below(view_of(before), end) ? bytes_of(before) : end;
}

std::vector<View> Values::list_back(std::string_view prefix, std::string_view before,
                                    std::size_t max, std::uint64_t now_ms) const {
    std::vector<View> views;
    auto place = slots_.below(listing_end(prefix, before));
    while (place && views.size() < max && starts_with(place.key(), view_of(prefix))) {
        const std::string_view name = name_in(place.key());
        for (View& view : read(name, now_ms)) views.push_back(std::move(view));
        place = slots_.below(view_of(name));
    }
    return views;
}

void Values::scan(std::string_view first, std::uint64_t now_ms,
                  const std::function<bool(const Glance&)>& visit) const {
    PackedSlot rows;
    for (auto place = slots_.at_least(view_of(first)); place; skip_type(place)) {
        Glance glance{name_in(place.key()), type_in(place.key())};
        const bool is_agreed = glance.type == Type::agreed;
        if (!is_shown(place, now_ms, rows)) continue;
        if (is_agreed && winner_of(rows).value.empty()) continue;
        if (is_agreed || (is_register(glance.type) && rows.size() == 1)) {
            glance.row = &winner_of(rows);
            glance.author = names_.packed_author(glance.row->author);
        }
        if (!visit(glance)) return;
    }
}

void Values::each_name_from(std::string_view first, const NameVisit& visit,
                            std::uint64_t now_ms) const {
    PackedSlot rows;
    for (auto place = slots_.at_least(view_of(first)); place; skip_type(place)) {
        const Type type = type_in(place.key());
        const bool may_hide = type == Type::agreed || !deadlines_.empty() || tombstones_.size() > 0;
        if (may_hide && !is_shown(place, now_ms, rows)) continue;
        const ByteView record = type == Type::agreed ? winner_of(rows).value : ByteView();
        if (!visit(name_in(place.key()), type, record)) return;
    }
}

const PackedRow& winner_of(const PackedSlot& slot) {
    STARLING_ASSERT(!slot.empty());
    return *std::ranges::max_element(slot, {}, [](const PackedRow& row) {
        return std::tuple(!row.is_tombstone, row.time, row.dot);
    });
}

bool is_undecided(Type type, const PackedSlot& slot) {
    if (type != Type::lww || slot.size() < 2) return false;
    const std::uint64_t last_ms = winner_of(slot).time.ms();
    return std::ranges::any_of(slot, [&](const PackedRow& row) {
        return !row.is_tombstone && std::chrono::milliseconds(last_ms - row.time.ms()) > apart_max;
    });
}

std::int64_t sum_of(const PackedSlot& slot) {
    std::uint64_t sum = 0;
    for (const PackedRow& row : slot) {
        if (!row.is_tombstone) sum += row.added - row.taken - row.deducted.total;
    }
    return static_cast<std::int64_t>(sum);
}

Bytes bytes_of_sum(std::int64_t sum) {
    Bytes bytes;
    Writer out(bytes);
    out.list(1);
    out.sint(sum);
    return bytes;
}

}  // namespace starling::crdt
