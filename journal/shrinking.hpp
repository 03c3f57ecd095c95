// Gives the unused space of a journal back to the file system.
//
//   more than half of the file is free ──> a compact copy, a step at a time ──> renamed over it
//
// This needs no support from the file's format, so it also works for journals of older releases.
//
// Invariants:
//   I1  The path always names a complete journal: the old one has an empty log at the rename.
//   I2  A failure to copy leaves the journal as it is. The next attempt needs twice the waste.
//
// Not thread safe.
#pragma once

#include <starling/error.hpp>

#include "journal/backup.hpp"
#include "journal/journal.hpp"

#include <cstdint>
#include <memory>

namespace starling::journal {

class Shrinking {
public:
    // Above what recent records and a segment of the change log leave free in normal operation.
    static constexpr std::uint64_t waste_min = 32ULL * 1024 * 1024;

    explicit Shrinking(std::uint64_t least = waste_min) : least_(least) {}

    // Whether step() has something to do.
    [[nodiscard]] bool is_due(const Journal& journal) const;

    // The last step replaces the file. REQUIRES: is_due(), and no backup is under way.
    // Errors: those of Journal::open() and checkpoint(); the journal must not be used any more.
    [[nodiscard]] Result<void> step(Journal& journal);

    // Call it before a backup begins, and before the journal is closed.
    void stop() { copy_.reset(); }

private:
    [[nodiscard]] Result<void> give_up(const Journal& journal);

    std::uint64_t least_;
    std::uint64_t failed_at_ = 0;  // the waste at the last failure
    std::unique_ptr<Backup> copy_;
};

// Deletes what a crash left of such a copy.
void remove_partial_copies(const Journal& journal);

}  // namespace starling::journal
