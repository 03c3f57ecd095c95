// SQLite's files on a Platter: a VFS that has no clock, no entropy and no locks of its own.
//
//      journal::Journal ──> SQLite ──> PlatterVfs ──> Platter
//
// Bits rot in what the disk has kept for a while: of each log not in its last two commits, which a
// reader cannot tell from what a crash tore (journal/log_check.hpp, journal/commit_log.hpp).  The
// platter itself stays as it is: when the fault ends all is there.
//
// Invariants:
//   I1  Equal uses give equal bytes: SQLite draws its random numbers from a fixed seed.
//   I2  One process uses a file at a time, as a simulated machine has one: locks are granted.
//
// Faults are switched on and off while files are open.  Not thread safe.
#pragma once

#include "sim/disk/platter.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

namespace starling::sim {

// What a disk answers with errors, until it does not any more.
struct DiskErrors {
    bool full = false;       // writes: SQLITE_FULL
    bool read_only = false;  // writes, as after a remount: SQLITE_IOERR_WRITE
    bool syncs = false;      // SQLITE_IOERR_FSYNC
    bool reads = false;      // SQLITE_IOERR_READ
    std::uint64_t rot = 0;   // of a million sectors read with a bit wrong
    std::uint64_t rot_seed = 0;
    bool log_rots = true;  // not the main file alone

    [[nodiscard]] bool in_commits() const { return full || read_only || syncs; }
};

// `log` is SQLite's write-ahead log.
enum class PlatterFile : std::uint8_t { main, log, commit_log_0, commit_log_1 };

class PlatterVfs {
public:
    // Both outlive every connection to them.
    explicit PlatterVfs(Platter& platter);
    PlatterVfs(const PlatterVfs&) = delete;
    PlatterVfs& operator=(const PlatterVfs&) = delete;
    ~PlatterVfs();

    // What sqlite3_open_v2() takes; unique while this lives.
    [[nodiscard]] const std::string& name() const { return name_; }

    void fail(const DiskErrors& errors) { errors_ = errors; }

    void skip_syncs(bool skip) { syncs_lie_ = skip; }  // a disk that says so and does not

    // The machine has no power: nothing is read, written or removed.
    void switch_off(bool off) { off_ = off; }

    [[nodiscard]] Platter& platter() const { return platter_; }

    [[nodiscard]] const DiskErrors& errors() const { return errors_; }

    [[nodiscard]] bool is_off() const { return off_; }

    [[nodiscard]] bool syncs_fail() const { return errors_.syncs || off_; }

    [[nodiscard]] bool reads_fail() const { return errors_.reads || off_; }

    [[nodiscard]] bool syncs_lie() const { return syncs_lie_; }

    // The log was written up to this byte; it was synced; it is empty.
    void on_log_written(std::uint64_t end) { log_end_ = std::max(log_end_, end); }

    void on_log_synced();
    void on_log_emptied();
    // A crash may have taken the last commit back.
    void on_commit_lost();

    // A file of the commit log was written from `begin` to `end`; it was synced.
    void on_commit_written(PlatterFile file, std::uint64_t begin, std::uint64_t end);

    void on_commit_synced() { is_commit_open_ = false; }

    // Nothing in the commit log rots until it is written again.
    void spare_commit_log() { last_commits_ = {}; }

    // Spoils what was read from this offset on.
    void spoil(PlatterFile file, std::uint64_t offset, std::span<std::uint8_t> bytes) const;

private:
    struct Registration;

    struct Extent {
        PlatterFile file = PlatterFile::main;  // main: there was no such commit
        std::uint64_t begin = 0;
        std::uint64_t end = 0;
    };

    [[nodiscard]] bool may_rot(PlatterFile file, std::uint64_t byte) const;

    // Of the log one sector alone rots: where commits that follow each other do, they cannot be
    // told from one that a crash tore (journal/log_check.hpp).
    [[nodiscard]] std::uint64_t rotten_log_sector() const;

    Platter& platter_;
    std::string name_;
    std::unique_ptr<Registration> registration_;
    DiskErrors errors_;
    bool syncs_lie_ = false;
    std::uint64_t log_end_ = 0;
    std::array<std::uint64_t, 4> log_ends_{};  // at its last syncs, the oldest first
    std::array<Extent, 2> last_commits_{};     // the oldest first
    bool is_commit_open_ = false;
    bool off_ = false;
};

}  // namespace starling::sim
