// The file in which a node keeps what it must not forget: journal.db in its data directory.
//
//   check_journal() ──whole──> Node::open() takes it
//                   └─another program wrote to it──> with `mend` the node takes it, too
//
// See Node::backup() for a copy of a node that runs.  Thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>

#include <cstdint>
#include <string>

namespace starling {

struct JournalCheck {
    std::uint64_t pages = 0;
    std::uint64_t without_sum = 0;  // not as a node wrote them: then it refuses the journal
    bool mended = false;            // it takes them now
    std::uint64_t lost_values = 0;  // large values whose files were lost, and that `mend` gave up
};

// Looks at the journal of a node that does not run.  With `mend` it accepts pages that another
// program wrote, such as sqlite3 when it reads the file after a crash, if SQLite's own check finds
// nothing wrong; bits that rotted inside of values are not found then or ever.  Errors:
// journal_missing, journal_locked, journal_damaged, journal_failed: nothing changed.
[[nodiscard]] STARLING_EXPORT Result<JournalCheck> check_journal(const std::string& data_dir,
                                                                 bool mend = false);

}  // namespace starling
