#include "journal/recent.hpp"

#include "base/assert.hpp"

#include "journal/row.hpp"

#include <array>

namespace starling::journal {

void Recent::add(std::uint64_t number, Bytes row, std::deque<Trim>& trims) {
    STARLING_ASSERT(number > newest_);
    newest_ = number;
    bytes_ += row.size();
    rows_.push_back({number, std::move(row)});
    // Many tables are logs, whose next key belongs right after the last one.
    std::array<Records::iterator, 256> hints;
    hints.fill(records_.end());
    for (ByteView rest = rows_.back().bytes; !rest.empty();) {
        const auto [table, kind, key, value] = take_record(rest);
        if (kind == RowRecord::Kind::trim) {
            records_.erase(from(table, key), records_.upper_bound(Key{table, value}));
            trims.push_back({table, copy_of(key), copy_of(value)});
            hints.fill(records_.end());
            continue;
        }
        const bool is_put = kind == RowRecord::Kind::put;
        has_erased_ = has_erased_ || !is_put;
        Records::iterator& hint = hints[static_cast<std::uint8_t>(table)];
        const auto place = records_.try_emplace(hint, Key{table, key});
        place->first.key = key;  // the older row may be dropped first
        place->second = {is_put ? std::optional(value) : std::nullopt, number};
        hint = place;
    }
}

const Recent::Record* Recent::find(Table table, ByteView key) const {
    const auto found = records_.find(Key{table, key});
    return found == records_.end() ? nullptr : &found->second;
}

void Recent::begin_pass(std::uint64_t last) {
    through_ = std::min(last, newest_);
    next_ = {};
    work_ = bytes_ + record_work * records_.size();
    work_done_ = 0;
    if (through_ == newest_) has_erased_ = false;
}

void Recent::end_pass() {
    passed_ = through_;
    for (; !rows_.empty() && rows_.front().number <= passed_; rows_.pop_front()) {
        bytes_ -= rows_.front().bytes.size();
    }
}

}  // namespace starling::journal
