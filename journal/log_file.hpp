// One file of the commit log, or of a large value. It is opened through SQLite's VFS, so that the
// simulator and the tests inject the same faults here as in the database.
//
// Functions return SQLite's result codes. Not thread safe.
#pragma once

#include "base/bytes.hpp"

#include "journal/options.hpp"
#include <sqlite3.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace starling::journal {

class LogFile {
public:
    // SQLite's VFS for Unix transfers less than 128 KiB at a time.
    static constexpr std::size_t piece_bytes = 64 * 1024;

    enum class Mode : std::uint8_t { read, write, create };

    // The file with this index, 0 or 1, beside the main file of the database.
    LogFile(sqlite3* database, const Options& options, std::size_t index);
    LogFile(const Options& options, std::string path);
    LogFile(const LogFile&) = delete;
    LogFile& operator=(const LogFile&) = delete;

    ~LogFile() { close(); }

    [[nodiscard]] bool is_missing() const;

    // A new file gets the permissions of the main file, and its first sync makes its name durable.
    [[nodiscard]] int open(Mode mode = Mode::create);
    [[nodiscard]] int read(std::uint64_t offset, std::span<std::uint8_t> to);
    [[nodiscard]] int read_all(Bytes& to);
    [[nodiscard]] int write(std::uint64_t offset, ByteView bytes);
    [[nodiscard]] int truncate(std::uint64_t size);
    [[nodiscard]] int sync();
    void remove();

    [[nodiscard]] std::uint64_t size() const { return size_; }

    [[nodiscard]] const std::string& path() const { return path_; }

    [[nodiscard]] Cause cause_of(int code);

private:
    [[nodiscard]] sqlite3_file* file() { return reinterpret_cast<sqlite3_file*>(memory_.data()); }

    void close();

    sqlite3_vfs* vfs_;
    std::string path_;
    std::vector<std::max_align_t> memory_;  // the VFS's own structure
    std::uint64_t size_ = 0;
};

}  // namespace starling::journal
