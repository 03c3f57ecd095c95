// Calls for backups and forced recovery, and the record that marks a journal as a backup.
//
// Values, thread safe.
#pragma once

#include "base/blob_ref.hpp"
#include "node/calls/call.hpp"
#include <starling/recovery.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

STARLING_DESCRIBE(RecoveryReport, recovered, voters, voters_lost, survivors, registers, tasks,
                  floor)

}  // namespace starling

namespace starling::node {

struct RecoverAsk {
    static constexpr Call call{320, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = RecoveryReport;

    bool force = false;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(force)
};

struct BackupPrepared {
    bool is_complete = false;  // as BackupInfo::complete

    STARLING_FIELDS(is_complete)
};

// Copies the agreed data of the voters into this node's journal. A stream of one item: the data
// stays there until the call ends.
struct BackupPrepareAsk {
    static constexpr Call call{321, Effect::some, Repeat::shutdown, Values::small, Causes::none};
    using Answer = BackupPrepared;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }

    STARLING_NO_FIELDS
};

// The result of a task that is stored in pieces.
struct BackupResult {
    Bytes key;  // in Table::contents and Table::long_results
    std::uint64_t pieces = 0;
    std::uint64_t bytes = 0;

    [[nodiscard]] Bytes piece_key(std::uint64_t number) const;

    STARLING_FIELDS(key, pieces, bytes)
};

// Nothing: this record of Table::contents holds its value itself.
[[nodiscard]] std::optional<BackupResult> backup_result_in(ByteView key, ByteView value);

// Answered when each of these values is in the journal, or has turned out to be unavailable.
struct BackupFetchAsk {
    static constexpr Call call{322, Effect::some, Repeat::shutdown, Values::small, Causes::none};
    using Answer = Done;

    std::vector<BlobRef> blobs;
    std::vector<BackupResult> results;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(blobs, results)
};

// A file of the data directory.
struct BackupFile {
    std::string name;
    Bytes contents;

    STARLING_FIELDS(name, contents)
};

// In Table::meta of a backup. The first node that starts on it erases it.
inline constexpr std::string_view backup_mark_key = "backup";

struct BackupMark {
    std::uint64_t taken_ms = 0;
    bool is_complete = false;
    bool recovers = false;  // the operator has asked for a forced recovery
    std::vector<BackupFile> files{};

    STARLING_FIELDS(taken_ms, is_complete, recovers, files)
};

}  // namespace starling::node
