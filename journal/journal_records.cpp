// Journal: its records.
#include "journal/cursor.hpp"
#include "journal/journal.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling::journal {
namespace {

// Where the ranges to be trimmed are noted; no table of a node has this number.
constexpr Table trim_notes{0};
constexpr std::size_t done_alone = 64;  // records at a time: whoever writes waits for them
constexpr std::size_t trimmed_bytes = 1024 * 1024;  // about so many at a time

Bytes number_key(std::uint64_t number) {
    std::array<std::uint8_t, 8> key{};
    store_u64(key, number);
    return {key.begin(), key.end()};
}

// Table, length of `first` in two bytes, `first`, `last`.
Bytes note_of(Table table, ByteView first, ByteView last) {
    Bytes note{static_cast<std::uint8_t>(table), static_cast<std::uint8_t>(first.size() >> 8U),
               static_cast<std::uint8_t>(first.size() & 0xffU)};
    append(note, first);
    append(note, last);
    return note;
}

bool is_less(ByteView a, ByteView b) {
    return std::ranges::lexicographical_compare(a, b);
}

}  // namespace

Result<void> Journal::commit(std::span<const Effects* const> turns) {
    if (auto begun = step(begin_.get(), "begin"); !begun) return begun;
    Bytes row = Recent::row_of(turns);
    const std::uint64_t number = recent_.newest() + 1;
    Result<void> done;
    if (!row.empty()) done = keep(number, row);
    std::size_t records = 0;
    for (const Effects* turn : turns) {
        if (done) done = write_bulk(*turn);
        if (done) done = note_trims(*turn);
        records += turn->stored().size();
        has_erased_ = has_erased_ || std::ranges::any_of(turn->stored(), &Stored::erase);
    }
    // Twice as much, so that what is to be done does not grow while much is written.
    if (done) done = do_chores(2 * records);
    if (done) done = step(commit_.get(), "commit");
    if (!done) sqlite3_exec(database_.get(), "ROLLBACK", nullptr, nullptr, nullptr);
    if (done && !row.empty()) recent_.add(number, std::move(row));
    if (done && copy_ != nullptr) copy_->follow(turns);
    return done;
}

Result<void> Journal::write_bulk(const Effects& turn) {
    for (const Stored& stored : turn.stored()) {
        if (!is_bulk(stored.table) || stored.trim) continue;
        const ByteView key = turn.view(stored.key);
        auto done = stored.erase ? erase(stored.table, key)
                                 : put(stored.table, key, turn.view(stored.value));
        if (!done) return done;
    }
    return {};
}

Result<void> Journal::do_chores() {
    if (auto begun = step(begin_.get(), "begin"); !begun) return begun;
    auto done = do_chores(done_alone);
    if (done) done = step(commit_.get(), "commit");
    if (!done) sqlite3_exec(database_.get(), "ROLLBACK", nullptr, nullptr, nullptr);
    return done;
}

void Journal::begin_pass() {
    if (recent_.has_pass()) return;
    has_erased_ = false;
    recent_.begin_pass();
}

Result<void> Journal::do_chores(std::size_t work) {
    if (recent_.bytes() > options_.recent_bytes) begin_pass();
    if (auto done = pass_some(work); !done) return done;
    return trim_some(work);
}

// Recent records into their tables.
Result<void> Journal::pass_some(std::size_t work) {
    Result<void> done;
    const auto write = [&](const Recent::Key& at, const Recent::Record& record) {
        done = record.value ? put(at.table, at.key, *record.value) : erase(at.table, at.key);
    };
    for (; work > 0 && recent_.has_pass(); --work) {
        const bool more = recent_.pass_one(write);
        if (!done) return done;
        const auto row = more ? std::nullopt : recent_.drop_row();
        if (!row) continue;
        Cursor cursor(drop_.get());
        cursor.with(1, *row).next();
        if (!cursor.done()) return broken("write");
    }
    return done;
}

Result<void> Journal::keep(std::uint64_t number, ByteView row) {
    Cursor cursor(keep_.get());
    cursor.with(1, number).with(2, row).next();
    if (!cursor.done()) return broken("write");
    return {};
}

Result<void> Journal::put(Table table, ByteView key, ByteView value) {
    Cursor cursor(access(table).put.get(), table);
    cursor.with(2, key).with(3, value).next();
    if (!cursor.done()) return broken("write");
    return {};
}

Result<void> Journal::erase(Table table, ByteView key) {
    Cursor cursor(access(table).erase.get(), table);
    cursor.with(2, key).next();
    if (!cursor.done()) return broken("write");
    return {};
}

Result<void> Journal::read_notes() {
    scan(trim_notes, [&](ByteView key, ByteView note) {
        const std::size_t size = std::size_t{note[1]} << 8U | note[2];
        trims_.push_back({load_u64(key), Table{note[0]}, copy_of(note.subspan(3, size)),
                          copy_of(note.subspan(3 + size))});
    });
    Cursor cursor(recall_.get());
    while (cursor.next()) recent_.add(cursor.number(0), copy_of(cursor.field(1)));
    if (!cursor.done()) return broken("read");
    if (read_failure_) return tl::unexpected<Error>(*read_failure_);
    return {};
}

Result<void> Journal::note_trims(const Effects& turn) {
    for (const Stored& stored : turn.stored()) {
        if (!stored.trim) continue;
        const ByteView first = turn.view(stored.key);
        const ByteView last = turn.view(stored.value);
        const std::uint64_t number = trims_.empty() ? 1 : trims_.back().number + 1;
        trims_.push_back({number, stored.table, copy_of(first), copy_of(last)});
        recent_.drop(stored.table, first, last);
        const Bytes note = note_of(stored.table, first, last);
        if (auto done = put(trim_notes, number_key(number), note); !done) return done;
    }
    return {};
}

// As many of the range's first records as make up about trimmed_bytes, or fewer; 0: it has none.
std::size_t Journal::first_records(const Trim& trim, std::size_t most) const {
    Cursor cursor(access(trim.table).first_size.get(), trim.table);
    cursor.with(2, trim.first).with(3, trim.last);
    if (!cursor.next()) return 0;
    return std::clamp<std::size_t>(trimmed_bytes / (cursor.number(0) + 1), 1, most);
}

Result<void> Journal::trim_some(std::size_t work) {
    bool are_large = false;
    while (work > 0 && !are_large && !trims_.empty()) {
        const Trim& trim = trims_.front();
        const std::size_t count = first_records(trim, work);
        if (count > 0) {
            Cursor cursor(access(trim.table).trim.get(), trim.table);
            cursor.with(2, trim.first).with(3, trim.last).with(4, count).next();
            if (!cursor.done()) return broken("write");
            are_large = count < work;
            work -= count;
            continue;
        }
        if (auto done = erase(trim_notes, number_key(trim.number)); !done) return done;
        trims_.pop_front();
        --work;
    }
    return {};
}

// Ranges of the table that are trimmed and may still have records between the two keys.
std::vector<const Journal::Trim*> Journal::trimmed(Table table, ByteView first,
                                                   std::optional<ByteView> last) const {
    std::vector<const Trim*> found;
    for (const Trim& trim : trims_) {
        const bool is_before = is_less(trim.last, first);
        const bool is_behind = last && is_less(*last, trim.first);
        if (trim.table == table && !is_before && !is_behind) found.push_back(&trim);
    }
    return found;
}

// Both ascend by key; the recent record of a key counts.  visit gives false to stop.
template <class Take>
bool Journal::merge(Cursor& stored, Table table, ByteView first, std::optional<ByteView> last,
                    const Take& visit) const {
    auto recent = recent_.from(table, first);
    const auto is_recent = [&] {
        return recent != recent_.records().end() && recent->first.table == table &&
               (!last || recent->first <= Recent::Key{table, *last});
    };
    const auto gone = trimmed(table, first, last);
    const auto next_stored = [&] {
        const auto has = [&](const Trim* trim) {
            return !is_less(stored.field(0), trim->first) && !is_less(trim->last, stored.field(0));
        };
        while (stored.next()) {
            if (std::ranges::none_of(gone, has)) return true;
        }
        return false;
    };
    bool is_stored = next_stored();
    while (is_stored || is_recent()) {
        const bool both = is_stored && is_recent();
        const auto order = both        ? Recent::Key{table, stored.field(0)} <=> recent->first
                           : is_stored ? std::strong_ordering::less
                                       : std::strong_ordering::greater;
        if (order < 0) {
            if (!visit(stored.field(0), stored.field(1))) return true;
        } else {
            const auto& [key, record] = *recent++;
            if (record.value && !visit(key.key, *record.value)) return true;
        }
        if (order <= 0) is_stored = next_stored();
    }
    return stored.done();
}

void Journal::scan(Table table, const Visit& visit) const {
    Cursor cursor(access(table).scan.get(), table);
    const auto each = [&](ByteView key, ByteView value) {
        visit(key, value);
        return true;
    };
    if (!merge(cursor, table, {}, std::nullopt, each)) remember("read");
}

std::optional<Bytes> Journal::read(Table table, ByteView key) const {
    if (const Recent::Record* record = recent_.find(table, key)) {
        return record->value ? std::optional(copy_of(*record->value)) : std::nullopt;
    }
    if (!trimmed(table, key, key).empty()) return std::nullopt;
    Cursor cursor(access(table).read.get(), table);
    cursor.with(2, key);
    if (cursor.next()) return copy_of(cursor.field(0));
    if (!cursor.done()) remember("read");
    return std::nullopt;
}

Result<std::vector<Entry>> Journal::range(Table table, ByteView first, ByteView last,
                                          std::size_t bytes_max) const {
    Cursor cursor(access(table).range.get(), table);
    cursor.with(2, first).with(3, last);
    std::vector<Entry> entries;
    std::size_t total = 0;
    const auto take = [&](ByteView key, ByteView value) {
        total += key.size() + value.size();
        if (total > bytes_max && !entries.empty()) return false;
        entries.push_back({copy_of(key), copy_of(value)});
        return true;
    };
    if (!merge(cursor, table, first, last, take)) return broken("read");
    return entries;
}

}  // namespace starling::journal
