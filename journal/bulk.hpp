// The tables whose records are large and written once. They have their own SQL table, `bulk`.
//
// SQLite keeps the values of `records` inside its index, and reads a whole row to compare its key.
// With 100 MB of large rows there, every other record would take eight times as long to write.
// `bulk` has a separate index.
//
// Pure functions, thread safe.
#pragma once

#include "base/tables.hpp"

namespace starling::journal {

[[nodiscard]] constexpr bool is_bulk(Table table) {
    return table == Table::cause_chunks || table == Table::cause_filters ||
           table == Table::blob_pieces;
}

}  // namespace starling::journal
