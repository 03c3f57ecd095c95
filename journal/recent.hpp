// What was committed of late and does not stand in its table yet.
//
//   turns ──row_of──> one row: all their records, written at one place ──> add
//                                                                           │
//   reads look here first <─────────────────────────────────────────────────┤
//   tables <── in the order of their keys, some at a time ── a pass ────────┘ ──> row dropped
//
// A record by itself costs a page of its table.  Here most are overwritten before a pass comes to
// them, and the others share pages.
//
// Invariants:
//   I1  Of two records for one key the later one counts.
//   I2  A pass takes every record up to the row that was the newest when it began; then those rows
//       are not needed any more.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/effects.hpp"
#include "base/tables.hpp"

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <utility>

namespace starling::journal {

class Recent {
public:
    struct Key {
        Table table{};
        ByteView key;

        friend std::strong_ordering operator<=>(const Key& a, const Key& b) {
            if (a.table != b.table) return a.table <=> b.table;
            return text_of(a.key) <=> text_of(b.key);
        }

        friend bool operator==(const Key& a, const Key& b) { return (a <=> b) == 0; }
    };

    struct Record {
        std::optional<ByteView> value;  // nothing: erased
        std::uint64_t row = 0;
    };

    using Records = std::map<Key, Record>;
    using Place = Records::const_iterator;

    // The records of turns, as add() reads them; empty when there are none.
    [[nodiscard]] static Bytes row_of(std::span<const Effects* const> turns);

    // REQUIRES: numbers ascend.
    void add(std::uint64_t number, Bytes row);

    // Records of this range are not needed any more.
    void drop(Table table, ByteView first, ByteView last);

    [[nodiscard]] const Record* find(Table table, ByteView key) const;

    [[nodiscard]] Place from(Table table, ByteView first) const {
        return records_.lower_bound(Key{table, first});
    }

    [[nodiscard]] const Records& records() const { return records_; }

    [[nodiscard]] std::uint64_t newest() const { return newest_; }

    // Of all rows.
    [[nodiscard]] std::size_t bytes() const { return bytes_; }

    [[nodiscard]] bool has_pass() const { return through_ > 0; }

    void begin_pass();

    // The next record of the pass, which put(key, record) writes into its table; false: all stand
    // there.
    template <class Put>
    [[nodiscard]] bool pass_one(const Put& put) {
        if (passed_all_) return false;
        auto place =
            next_ ? records_.lower_bound(Key{next_->first, next_->second}) : records_.begin();
        while (place != records_.end() && place->second.row > through_) ++place;
        passed_all_ = place == records_.end();
        if (passed_all_) return false;
        put(place->first, place->second);
        next_.emplace(place->first.table, copy_of(place->first.key));
        records_.erase(place);
        return true;
    }

    // The number of a row that is not needed any more, the oldest first; nothing: the pass is over.
    // REQUIRES: pass_one() gave false.
    std::optional<std::uint64_t> drop_row();

private:
    struct Row {
        std::uint64_t number = 0;
        Bytes bytes;
    };

    std::deque<Row> rows_;  // records point into them
    Records records_;
    std::size_t bytes_ = 0;
    std::uint64_t newest_ = 0;
    std::uint64_t through_ = 0;  // of the pass; 0: there is none
    std::optional<std::pair<Table, Bytes>> next_;
    bool passed_all_ = false;
};

}  // namespace starling::journal
