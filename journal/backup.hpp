// A compact copy of a journal that is written meanwhile. It is a backup, or replaces a journal that
// has much unused space.
//
//   begin ──step() between commits──> PATH.part ──the last one: synced──> PATH
//              └ records in the order of their keys; a commit also changes those that were copied
//
// Invariants:
//   I1  The copy is as the journal was when its last record was copied: commits made meanwhile are
//       in it. After that it is frozen, and only its Mark changes it.
//   I2  An existing file is never touched, and nothing is at the path before the copy is complete.
//   I3  The copy has its own checksums: a node opens it as its journal.
//   I4  The copy has only live records, and no free pages to speak of.
//   I5  The copy holds the pieces of value files itself, unless it is to replace the journal.
//
// Errors: file_exists, file_unwritable, which names path and cause, and those of reads.  After an
// error, or without the last step, nothing is left of it.  Not thread safe; the journal
// outlives it.
#pragma once

#include "base/bytes.hpp"
#include "base/tables.hpp"
#include <starling/error.hpp>

#include "journal/checked_vfs.hpp"

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

struct sqlite3;
struct sqlite3_stmt;

namespace starling::journal {

class Journal;

class Backup {
public:
    // REQUIRES: no other copy of this journal is under way.
    [[nodiscard]] static Result<std::unique_ptr<Backup>> begin(Journal& source, std::string path);
    Backup(const Backup&) = delete;
    Backup& operator=(const Backup&) = delete;
    ~Backup();

    // Adds a record to Table::meta of the copy alone. Once the copy is frozen, each step asks for
    // the value until it gets one.
    using Mark = std::function<std::optional<Bytes>(Backup& copy)>;

    void add_mark(ByteView key, Mark value) { mark_.emplace(copy_of(key), std::move(value)); }

    // Copies about a MiB, which takes some milliseconds.  True: that was the last one.
    [[nodiscard]] Result<bool> step();

    // The copy is to replace the journal, and goes on with its commit log.
    void keep_log() { keeps_log_ = true; }

    // The journal has applied this row.
    void follow(ByteView row);

    // ---- for the Mark. An error shows in the result of the step.

    // Records of the copy from this key on: about so many bytes, and one at least.
    [[nodiscard]] std::vector<std::pair<Bytes, Bytes>> records(Table table, ByteView first,
                                                               std::size_t bytes);

    // The total size of the copy's values in this range.
    [[nodiscard]] std::uint64_t value_bytes(Table table, ByteView first, ByteView last);

    void erase(Table table, ByteView first, ByteView last);

    // Makes the record what it is in the journal now.
    void copy_again(Table table, ByteView key);

    // The Mark waits for something, so the next step is not urgent.
    void rest() { is_resting_ = true; }

    [[nodiscard]] bool is_resting() const { return is_resting_; }

private:
    using Statement = std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)>;

    Backup(Journal& source, std::string path);

    [[nodiscard]] Result<void> connect();
    [[nodiscard]] Result<std::size_t> copy_page(std::size_t bytes);
    [[nodiscard]] Result<bool> finish();
    [[nodiscard]] bool is_copied(Table table, ByteView key) const;
    std::size_t put(Table table, ByteView key, ByteView value);  // returns the bytes of the value
    [[nodiscard]] Statement select(const char* columns, Table table, const char* range);
    void change(sqlite3_stmt* statement, Table table, ByteView key, ByteView other);
    void run(const char* sql);
    void note_failure();
    void close();

    Journal& source_;
    std::string path_;
    std::string part_;
    CheckedVfs vfs_;
    sqlite3* copy_ = nullptr;
    sqlite3_stmt* put_ = nullptr;
    sqlite3_stmt* erase_ = nullptr;  // a range
    sqlite3_stmt* put_bulk_ = nullptr;
    sqlite3_stmt* erase_bulk_ = nullptr;
    unsigned table_ = 1;  // all records before this table and `next_` are copied
    Bytes next_;
    std::size_t committed_bytes_ = 0;  // by the journal, since the last step
    std::optional<std::pair<Bytes, Mark>> mark_;
    bool is_resting_ = false;
    bool keeps_log_ = false;
    bool has_references_ = false;
    std::optional<Error> failure_;
};

// Reads that record of Table::meta from a backup, which it does not change. Nothing: the file has
// none. Errors: journal_damaged, if the file is not a journal.
[[nodiscard]] Result<std::optional<Bytes>> read_mark(const std::string& path, ByteView key);

}  // namespace starling::journal
