// Where a journal is, how much it collects before it does background work, and its errors.
//
// Thread safe.
#pragma once

#include <starling/error.hpp>

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

struct sqlite3;

namespace starling::journal {

inline constexpr std::uint64_t free_bytes_unknown = ~0ULL;

// Bytes that an ordinary user may still write where `path` lies.  Some file systems do not know
// their size: what they cannot tell is not full.
[[nodiscard]] std::uint64_t free_bytes_at(const std::string& path);

// These files belong to a journal that is open or was not closed. Copy and move them with it.
inline constexpr std::array<const char*, 3> log_suffixes = {"-log0", "-log1", "-wal"};

// So does this directory, even if the journal is closed (value_files.hpp).
inline constexpr const char* values_suffix = "-values";

struct Options {
    std::string path;
    std::string vfs;  // name of a registered SQLite VFS; empty: the system's own
    std::uint64_t (*free_bytes)(const std::string& path) = free_bytes_at;  // of that VFS
    // A checkpoint is due when the write-ahead log holds as many: 2 MiB, because the commits
    // of all nodes on this disk wait while it syncs.
    std::uint64_t checkpoint_pages = 512;
    // Commits are folded into the tables when a file of the commit log holds as many bytes. With
    // 4 MiB, most records share pages, and all of them take little memory.
    std::size_t log_file_bytes = 4U * 1024 * 1024;
    std::size_t chore_records = 2048;  // in one transaction; reads wait for it
    // The paths in a directory, for a VFS that is not on the file system and has no directories.
    std::function<std::vector<std::string>(const std::string& directory)> files_in{};
};

[[nodiscard]] std::uint64_t free_bytes_beside(const Options& options);

// What went wrong: SQLite's extended code, errno or 0, and a description.
struct Cause {
    int code = 0;
    int system = 0;
    std::string text;
};

// The last error of this connection.
[[nodiscard]] Cause cause_in(sqlite3* database);

// journal_locked, journal_damaged or journal_failed, with the path and the free bytes.
[[nodiscard]] tl::unexpected<Error> error_of(const Options& options, const char* doing,
                                             const Cause& cause);

[[nodiscard]] std::string hint_for(int code, std::uint64_t free_bytes);

}  // namespace starling::journal
