#include "journal/recent.hpp"

#include "base/assert.hpp"

#include "journal/bulk.hpp"

#include <array>
#include <utility>

namespace starling::journal {
namespace {

// A record in a row: table, kind, length of key and of value in four bytes each, key, value.
constexpr std::size_t head_bytes = 10;

enum class Kind : std::uint8_t { put, erase, trim };

void append_length(Bytes& out, std::size_t length) {
    for (unsigned shift = 32; shift > 0;) {
        shift -= 8;
        out.push_back(static_cast<std::uint8_t>(length >> shift));
    }
}

std::size_t length_at(ByteView bytes) {
    std::size_t length = 0;
    for (const std::uint8_t byte : bytes.first(4)) length = length << 8U | byte;
    return length;
}

Kind kind_of(const Stored& stored) {
    if (stored.trim) return Kind::trim;
    return stored.erase ? Kind::erase : Kind::put;
}

}  // namespace

Bytes Recent::row_of(std::span<const Effects* const> turns) {
    Bytes row;
    for (const Effects* turn : turns) {
        for (const Stored& stored : turn->stored()) {
            if (is_bulk(stored.table)) continue;
            row.push_back(static_cast<std::uint8_t>(stored.table));
            row.push_back(static_cast<std::uint8_t>(kind_of(stored)));
            append_length(row, stored.key.size);
            append_length(row, stored.value.size);
            append(row, turn->view(stored.key));
            append(row, turn->view(stored.value));
        }
    }
    return row;
}

void Recent::add(std::uint64_t number, Bytes row) {
    STARLING_ASSERT(number > newest_);
    newest_ = number;
    bytes_ += row.size();
    rows_.push_back({number, std::move(row)});
    ByteView rest = rows_.back().bytes;
    while (!rest.empty()) {
        const Table table{rest[0]};
        const Kind kind{rest[1]};
        const std::size_t key_size = length_at(rest.subspan(2));
        const std::size_t value_size = length_at(rest.subspan(6));
        const ByteView key = rest.subspan(head_bytes, key_size);
        const ByteView value = rest.subspan(head_bytes + key_size, value_size);
        rest = rest.subspan(head_bytes + key_size + value_size);
        if (kind == Kind::trim) {
            drop(table, key, value);
            continue;
        }
        // The key must point into the row that stays as long as the record.
        const auto place = records_.lower_bound(Key{table, key});
        const bool is_there = place != records_.end() && place->first == Key{table, key};
        const auto next = is_there ? records_.erase(place) : place;
        const Record record{kind == Kind::put ? std::optional(value) : std::nullopt, number};
        records_.emplace_hint(next, Key{table, key}, record);
    }
}

void Recent::drop(Table table, ByteView first, ByteView last) {
    const auto begin = records_.lower_bound(Key{table, first});
    records_.erase(begin, records_.upper_bound(Key{table, last}));
}

const Recent::Record* Recent::find(Table table, ByteView key) const {
    const auto found = records_.find(Key{table, key});
    return found == records_.end() ? nullptr : &found->second;
}

void Recent::begin_pass() {
    through_ = newest_;
    next_.reset();
}

std::optional<std::uint64_t> Recent::drop_row() {
    if (rows_.empty() || rows_.front().number > through_) {
        through_ = 0;
        passed_all_ = false;
        next_.reset();
        return std::nullopt;
    }
    const std::uint64_t number = rows_.front().number;
    bytes_ -= rows_.front().bytes.size();
    rows_.pop_front();
    return number;
}

}  // namespace starling::journal
