#include "journal/reads.hpp"

#include "base/blob_place.hpp"

#include "journal/cursor.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace starling::journal {
namespace {

bool is_less(ByteView a, ByteView b) {
    return std::ranges::lexicographical_compare(a, b);
}

// Takes as many records as fit into `bytes_max`, and at least one.
struct Collector {
    std::vector<Entry>& entries;
    std::size_t bytes_max = 0;
    mutable std::size_t total = 0;

    bool operator()(ByteView key, ByteView value) const {
        total += key.size() + value.size();
        if (total > bytes_max && !entries.empty()) return false;
        entries.push_back({copy_of(key), copy_of(value)});
        return true;
    }
};

}  // namespace

// Ranges of the table that are trimmed and may still have records between the two keys.
std::vector<const Reads::Trim*> Reads::trimmed(Table table, ByteView first,
                                               std::optional<ByteView> last) const {
    std::vector<const Trim*> found;
    for (const Trim& trim : journal_.trims_) {
        const bool is_before = is_less(trim.last, first);
        const bool is_behind = last && is_less(*last, trim.first);
        if (trim.table == table && !is_before && !is_behind) found.push_back(&trim);
    }
    return found;
}

// Both ascend by key; the recent record of a key counts.  visit gives false to stop.
template <class Take>
bool Reads::merge(Cursor& stored, Table table, ByteView first, std::optional<ByteView> last,
                  const Take& visit) const {
    auto recent = journal_.recent_.from(table, first);
    const auto is_recent = [&] {
        return recent != journal_.recent_.records().end() && recent->first.table == table &&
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
    // After a failed read, the recent records alone would look like a range without a gap.
    while (is_stored || (stored.done() && is_recent())) {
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

template <class Take>
Result<void> Reads::visit_stored(Table table, ByteView first, std::optional<ByteView> last,
                                 const Take& visit) const {
    Cursor cursor((last ? journal_.access(table).range : journal_.access(table).scan).get(), table);
    if (last) cursor.with(2, first).with(3, *last);
    if (!merge(cursor, table, first, last, visit)) return journal_.broken("read");
    return {};
}

template <class Take>
Result<void> Reads::visit_all(Table table, ByteView first, std::optional<ByteView> last,
                              const Take& visit) const {
    if (table != Table::blob_pieces || journal_.values_->bytes() == 0)
        return visit_stored(table, first, last, visit);
    std::vector<Entry> references;
    Result<void> done =
        visit_stored(value_references, first, last, Collector{references, SIZE_MAX});
    bool wants_more = done.has_value();
    auto next = references.begin();
    const auto visit_files_before = [&](std::optional<ByteView> key) {
        for (; wants_more && next != references.end(); ++next) {
            if (key && !is_less(next->key, *key)) break;
            const auto piece = journal_.values_->read(next->key, next->value);
            if (!piece) done = tl::unexpected<Error>(piece.error());
            wants_more = piece && (!*piece || visit(next->key, **piece));
        }
    };
    auto stored = visit_stored(table, first, last, [&](ByteView key, ByteView value) {
        visit_files_before(key);
        wants_more = wants_more && visit(key, value);
        return wants_more;
    });
    if (!stored) return stored;
    visit_files_before(std::nullopt);
    return done;
}

Result<void> Reads::scan(Table table, const RecordSource::Visit& visit) const {
    return visit_all(table, {}, std::nullopt, [&](ByteView key, ByteView value) {
        visit(key, value);
        return true;
    });
}

Result<std::optional<Bytes>> Reads::read(Table table, ByteView key) const {
    if (table != Table::blob_pieces || !is_piece_of_long_blob(key)) return read_stored(table, key);
    return read_stored(value_references, key).and_then([&](const std::optional<Bytes>& reference) {
        return reference ? journal_.values_->read(key, *reference) : read_stored(table, key);
    });
}

Result<std::optional<Bytes>> Reads::read_stored(Table table, ByteView key) const {
    if (const Recent::Record* record = journal_.recent_.find(table, key)) {
        return record->value ? std::optional(copy_of(*record->value)) : std::nullopt;
    }
    if (!trimmed(table, key, key).empty()) return std::nullopt;
    Cursor cursor(journal_.access(table).read.get(), table);
    cursor.with(2, key);
    if (cursor.next()) return copy_of(cursor.field(0));
    if (!cursor.done()) return journal_.broken("read");
    return std::nullopt;
}

Result<std::vector<Entry>> Reads::range(Table table, ByteView first, ByteView last,
                                        std::size_t bytes_max) const {
    std::vector<Entry> entries;
    return visit_all(table, first, last, Collector{entries, bytes_max}).map([&] {
        return std::move(entries);
    });
}

Result<std::vector<Entry>> Reads::stored_range(Table table, ByteView first, ByteView last,
                                               std::size_t bytes_max) const {
    std::vector<Entry> entries;
    return visit_stored(table, first, last, Collector{entries, bytes_max}).map([&] {
        return std::move(entries);
    });
}

}  // namespace starling::journal
