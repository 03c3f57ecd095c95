// A row is the records of one commit, in the order in which they were stored.
//
//   record   table, kind: 1 byte each   key length, value length: 4 bytes each   key   value
//
// Pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/effects.hpp"
#include "base/tables.hpp"

#include <cstdint>
#include <span>

namespace starling::journal {

struct RowRecord {
    enum class Kind : std::uint8_t { put, erase, trim };

    Table table{};
    Kind kind{};
    ByteView key;
    ByteView value;  // for a trim, the last key of the range
};

[[nodiscard]] Bytes row_of(std::span<const Effects* const> turns);

// Removes the first record from `rest`. REQUIRES: it is a nonempty end of a row.
[[nodiscard]] RowRecord take_record(ByteView& rest);

}  // namespace starling::journal
