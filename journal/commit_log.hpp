// The log that makes a commit durable with one write and one sync. It has two files, which take
// turns: one receives commits while those of the other are folded into the tables.
//
//   file    a frame with the number 0 and no row, alone in its page; then the frames of commits
//   frame   salt, checksum of the rest, number, length, file size: 8 bytes each; row (row.hpp)
//
// A file is overwritten in place and grows in steps, so most syncs change no metadata of the file
// system. Every open of the journal draws a new salt, which makes all older frames invalid.
//
// Invariants:
//   I1  A commit is synced before the next one begins, so a crash can tear only the last one.
//   I2  A commit is overwritten only after release() has named its number.
//   I3  read_commits() gives the commits after the folded ones without a gap, or an error. Damage
//       that leaves no intact commit behind it looks like a crash, unless the tables have seen the
//       commit. Frames share sectors, so one lost sector at the end can take several commits.
//
// Errors: journal_damaged, journal_failed. One thread appends; any thread may call release().
#pragma once

#include "base/bytes.hpp"
#include <starling/error.hpp>

#include "journal/options.hpp"

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

struct sqlite3;

namespace starling::journal {

struct Commit {
    std::uint64_t number = 0;  // from 1
    Bytes row;
    bool is_fold_due = false;  // its file is full
};

// What the database says about its log, in the table `log`.
struct LogPosition {
    std::uint64_t salt = 0;
    std::uint64_t folded = 0;  // the tables need no commit up to this one
    std::uint64_t seen = 0;    // the tables may hold parts of the commits up to this one

    // The statements that store it.
    [[nodiscard]] std::string sql() const;
};

// Nothing: the journal was closed, is a backup, or is older than format 9.
[[nodiscard]] Result<std::optional<LogPosition>> log_position_in(sqlite3* database,
                                                                 const Options& options);

// The commits that the tables of this database still need, in order.
[[nodiscard]] Result<std::vector<Commit>> read_commits(sqlite3* database, const Options& options);

class LogFile;

class CommitLog {
public:
    // Creates or restarts the files. REQUIRES: the database has no LogPosition.
    [[nodiscard]] static Result<std::unique_ptr<CommitLog>> open(sqlite3* database,
                                                                 const Options& options);
    CommitLog(const CommitLog&) = delete;
    CommitLog& operator=(const CommitLog&) = delete;
    ~CommitLog();

    // REQUIRES: the database has stored salt(). After an error, append nothing more.
    [[nodiscard]] Result<Commit> append(Bytes row);

    // Whether folding is so far behind that append() should wait for release(). The room grows
    // with the progress of the pass, because a wait for a whole pass would take seconds.
    // Unfolded commits take memory and disk space, so `is_tight` prevents that growth.
    [[nodiscard]] bool is_full(bool is_tight = false) const;

    // The commits up to this number are durable in the tables, and so is a part of the next pass.
    void release(std::uint64_t number, std::uint64_t percent_of_pass) {
        released_ = number;
        percent_of_pass_ = percent_of_pass;
    }

    // The number whose release would stop commits from waiting, if they may have to. Any thread may
    // call it.
    [[nodiscard]] std::optional<std::uint64_t> awaited() const {
        const std::uint64_t number = awaited_;
        return number > released_ ? std::optional(number) : std::nullopt;
    }

    // Deletes the files.
    void remove();

    [[nodiscard]] std::uint64_t salt() const { return salt_; }

    // The number of the last commit that append() has begun.
    [[nodiscard]] std::uint64_t newest() const { return newest_; }

    // The size of both files as of the last commit. Any thread may call it.
    [[nodiscard]] std::uint64_t file_bytes() const { return file_bytes_; }

private:
    explicit CommitLog(Options options);

    [[nodiscard]] int restart(LogFile& file);
    [[nodiscard]] int write_commit(ByteView row);
    void begin_frame(std::uint64_t number, ByteView row, std::uint64_t file_size);

    Options options_;
    std::array<std::unique_ptr<LogFile>, 2> files_;  // the first one receives commits
    std::uint64_t salt_ = 0;
    std::uint64_t end_ = 0;  // the bytes of the commits in the first file
    std::uint64_t end_of_other_ = 0;
    std::uint64_t newest_ = 0;
    std::uint64_t newest_in_other_ = 0;
    std::atomic<std::uint64_t> released_{0};
    std::atomic<std::uint64_t> percent_of_pass_{0};
    std::atomic<std::uint64_t> awaited_{0};
    std::atomic<std::uint64_t> file_bytes_{0};
    Bytes frame_;
};

}  // namespace starling::journal
