// The records that are durable in the commit log, and not yet in their tables.
//
//   rows ──add──> the newest record of each key <── reads look here first
//                   └─ a pass: in key order, some at a time ──> tables
//
// A record by itself costs a page of its table.  Here most are overwritten before a pass comes to
// them, and the others share pages.
//
// Invariants:
//   I1  Of two records for one key the later one counts.
//   I2  A pass takes every record up to its last row, which existed when it began, unless a later
//       row has replaced it. Then those rows are not needed any more.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/tables.hpp"

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>

namespace starling::journal {

class Recent {
public:
    struct Key {
        Table table{};
        mutable ByteView key;  // moves to the equal bytes in a newer row

        friend bool operator<(const Key& a, const Key& b) { return (a <=> b) < 0; }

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

    // Keys that nobody reads or writes any more.
    struct Trim {
        Table table{};
        Bytes first;
        Bytes last;
    };

    using Records = std::map<Key, Record>;
    using Place = Records::const_iterator;

    // Appends the ranges that the row trims to `trims`. REQUIRES: numbers ascend.
    void add(std::uint64_t number, Bytes row, std::deque<Trim>& trims);

    [[nodiscard]] const Record* find(Table table, ByteView key) const;

    [[nodiscard]] Place from(Table table, ByteView first) const {
        return records_.lower_bound(Key{table, first});
    }

    [[nodiscard]] const Records& records() const { return records_; }

    [[nodiscard]] std::uint64_t newest() const { return newest_; }

    // The size of the rows that are still needed.
    [[nodiscard]] std::size_t bytes() const { return bytes_; }

    // The last row of the last complete pass.
    [[nodiscard]] std::uint64_t passed() const { return passed_; }

    // Whether a record was erased since the last pass began.
    [[nodiscard]] bool has_erased() const { return has_erased_; }

    [[nodiscard]] bool has_pass() const { return through_ > passed_; }

    // Starts again if a pass is under way. It leaves out the rows after `last`.
    void begin_pass(std::uint64_t last = UINT64_MAX);

    // An estimate of how much of its work the pass has done; 0 without a pass.
    [[nodiscard]] std::uint64_t percent_passed() const {
        return has_pass() ? 100 * work_done_ / (work_ + 1) : 0;
    }

    // Gives the next records of the pass to put(key, record), until that returns false.
    template <class Put>
    void pass_some(const Put& put) {
        auto place = from(next_.first, next_.second);
        for (bool wants_more = true; wants_more && place != records_.end();) {
            if (place->second.row > through_) {
                ++place;
                continue;
            }
            wants_more = put(place->first, place->second);
            work_done_ += record_work + place->second.value.value_or(ByteView()).size();
            place = records_.erase(place);
        }
        if (place == records_.end()) return end_pass();
        next_ = {place->first.table, copy_of(place->first.key)};
    }

private:
    struct Row {
        std::uint64_t number = 0;
        Bytes bytes;
    };

    static constexpr std::uint64_t record_work = 512;  // a record costs as much as so many bytes

    void end_pass();

    std::deque<Row> rows_;  // records point into them
    std::size_t bytes_ = 0;
    Records records_;
    std::uint64_t newest_ = 0;
    std::uint64_t through_ = 0;  // the last row of the pass
    std::uint64_t passed_ = 0;
    std::pair<Table, Bytes> next_;
    std::uint64_t work_ = 0;  // of the pass, at most
    std::uint64_t work_done_ = 0;
    bool has_erased_ = false;
};

}  // namespace starling::journal
