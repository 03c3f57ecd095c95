// Reads of a journal: the recent records over those in its tables, without the trimmed ones, and
// with the pieces that are in value files.
//
// A view, made for one read. Errors: journal_damaged, journal_failed. Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/tables.hpp"
#include <starling/error.hpp>

#include "journal/journal.hpp"

#include <cstddef>
#include <optional>
#include <vector>

namespace starling::journal {

class Reads {
public:
    explicit Reads(const Journal& journal) : journal_(journal) {}

    [[nodiscard]] Result<void> scan(Table table, const RecordSource::Visit& visit) const;
    [[nodiscard]] Result<std::optional<Bytes>> read(Table table, ByteView key) const;
    [[nodiscard]] Result<std::vector<Entry>> range(Table table, ByteView first, ByteView last,
                                                   std::size_t bytes_max) const;

    // The same without the pieces that are in files.
    [[nodiscard]] Result<std::vector<Entry>> stored_range(Table table, ByteView first,
                                                          ByteView last,
                                                          std::size_t bytes_max) const;

private:
    using Trim = Recent::Trim;

    // False: reading failed.
    template <class Take>
    bool merge(Cursor& stored, Table table, ByteView first, std::optional<ByteView> last,
               const Take& visit) const;

    // Without `last`, they visit the whole table.
    template <class Take>
    Result<void> visit_stored(Table table, ByteView first, std::optional<ByteView> last,
                              const Take& visit) const;
    template <class Take>
    Result<void> visit_all(Table table, ByteView first, std::optional<ByteView> last,
                           const Take& visit) const;

    [[nodiscard]] Result<std::optional<Bytes>> read_stored(Table table, ByteView key) const;
    [[nodiscard]] std::vector<const Trim*> trimmed(Table table, ByteView first,
                                                   std::optional<ByteView> last) const;

    const Journal& journal_;
};

}  // namespace starling::journal
