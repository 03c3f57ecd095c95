// Calls for backups and forced recovery, and the record that marks a journal as a backup.
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/recovery.hpp>

#include <cstdint>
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
