// Backups, and forced recovery after a majority of the voters is lost.
//
//   node.backup("monday.db");                        on a running node
//   restore_backup("monday.db", data_dir, true);     on a stopped one, which recovers at its start
//   node.ask(calls::recover(true));                  on a node that has survived
//
// A recovery makes one node the only voter. Agreed changes that no survivor stores are lost, held
// leases end, and all versions and fencing tokens jump. Values and thread-safe functions.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/request.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace starling {

struct RecoveryReport {
    bool recovered = false;                // false: a dry run, which changed nothing
    std::uint32_t voters = 0;              // before the recovery
    std::vector<std::string> voters_lost;  // ids of those that are offline or lost their votes
    std::vector<std::string> survivors;    // ids of the nodes whose data is used
    std::uint64_t registers = 0;           // with strict keys, leases and decisions
    std::uint64_t tasks = 0;               // that this node stores afterwards
    std::uint64_t floor = 0;               // later versions and fencing tokens are above it
};

struct BackupInfo {
    std::uint64_t taken_ms = 0;  // Unix time; 0: an earlier release wrote the file
    bool complete = false;       // it has the agreed data of a quorum, and all large values
    bool has_keys = false;       // of its node
};

// Errors: file_missing, journal_damaged.
[[nodiscard]] STARLING_EXPORT Result<BackupInfo> inspect_backup(const std::string& file);

struct RestoreOptions {
    // The node recovers the mesh when it starts, unless a quorum of the voters responds.
    bool recover = false;
    // Restores even though the backup's node is running, which stops when this copy starts.
    bool force = false;
    // Restores into an unused directory as a separate mesh of one node. It has new keys and a new
    // id, and never contacts the original mesh. It excludes the other options.
    bool rehearse = false;
};

// Makes the backup the journal of a data directory, and adds the keys and the mesh file if they are
// missing. An existing journal is renamed to journal.db.replaced. Errors: those above, key_missing,
// journal_foreign (the directory is another node's), journal_locked, journal_newer, node_duplicate
// (the backup's node is running), level_unsupported, file_unwritable, and for a rehearsal
// file_exists and bad_option.
[[nodiscard]] STARLING_EXPORT Result<BackupInfo> restore_backup(const std::string& file,
                                                                const std::string& data_dir,
                                                                const RestoreOptions& options);

// The same with only RestoreOptions::recover.
[[nodiscard]] STARLING_EXPORT Result<BackupInfo> restore_backup(const std::string& file,
                                                                const std::string& data_dir,
                                                                bool recover = false);

namespace calls {

// Without `force`, it only reports what a recovery would do. It waits 3 to 12 s for voters that may
// be alive, and then copies the data of the survivors.
// Errors: quorum_alive, recovery_running, not_ready.
[[nodiscard]] STARLING_EXPORT Request<RecoveryReport> recover(bool force);

}  // namespace calls
}  // namespace starling
