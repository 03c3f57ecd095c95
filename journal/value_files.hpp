// The files of large values. A piece is written here once, instead of going through the commit log,
// SQLite's log and its table.
//
//   piece of a long blob ──append, sync──> PATH-values/PLACE
//                          └─ the commit has a reference instead: offset, length, checksum
//   trim of the place ──durable, applied──> a chore deletes the file
//
// REQUIRES of the records of long blobs (base/blob_place.hpp): a key is written once, and a trim
// covers one whole place, which is never used again.
//
// Invariants:
//   I1  A piece and the name of its file are durable before the commit that refers to it begins.
//   I2  A file is deleted only when the trim of its place is durable. A crash may thus leave files
//       without references, which the next start deletes.
//   I3  A piece stays in its commit if its file or directory cannot be opened, or if the disk is
//       low, because the main file may still have unused pages.
//
// Errors: journal_damaged, journal_failed. One thread may call enable() and row_for() while another
// one does everything else.
#pragma once

#include "base/bytes.hpp"
#include "base/effects.hpp"
#include "base/tables.hpp"
#include <starling/error.hpp>

#include "journal/commit_log.hpp"
#include "journal/options.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

struct sqlite3;

namespace starling::journal {

// It has the references, under the keys of their pieces. No table of a node has this number.
inline constexpr Table value_references{255};

inline constexpr const char* lost_values_hint =
    "if journal.db-values was moved or not copied, put it back; otherwise create that directory "
    "if it is missing, and run starling journal check --mend, which gives up the lost values";

class LogFile;

class ValueFiles {
public:
    using References = std::map<Bytes, Bytes>;

    ValueFiles(sqlite3* database, Options options);

    // The references in the tables, after these commits.
    [[nodiscard]] Result<References> references_in(sqlite3* database,
                                                   std::span<const Commit> commits) const;

    // Fails if a file is missing, and deletes those without a reference. REQUIRES: these are all
    // references, and they are durable.
    [[nodiscard]] Result<void> recover(const References& references);

    // Later commits may use files. So they may if recover() has found one.
    void enable() { is_enabled_ = true; }

    // Writes the long blobs of these turns, and returns the row to commit.
    [[nodiscard]] Result<Bytes> row_for(std::span<const Effects* const> turns) const;

    // This row is durable.
    void follow(ByteView row);

    // Nothing: the file was deleted with the journal, whose other records can still be saved.
    // An error with the code `overloaded` lasts only until the process has a free descriptor.
    [[nodiscard]] Result<std::optional<Bytes>> read(ByteView key, ByteView reference) const;

    [[nodiscard]] bool has_dropped() const { return !dropped_.empty(); }

    // Deletes a few of the files whose places were trimmed.
    void remove_some();

    // Without the files that wait for remove_some().
    [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

    [[nodiscard]] std::string path_of(ByteView key) const;

private:
    struct OpenFiles;

    [[nodiscard]] LogFile* file_for(ByteView key, OpenFiles& files) const;
    [[nodiscard]] Result<void> store(const Effects& turn, const Stored& stored, OpenFiles& files,
                                     Effects& out) const;
    void count(ByteView key, ByteView reference);
    [[nodiscard]] tl::unexpected<Error> damage(const std::string& path, const char* what) const;

    Options options_;
    std::string main_path_;
    bool is_enabled_ = false;
    std::map<std::string, std::uint64_t> sizes_;  // by path
    std::uint64_t bytes_ = 0;
    std::vector<std::string> dropped_;
};

}  // namespace starling::journal
