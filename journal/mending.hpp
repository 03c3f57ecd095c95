// A journal that another program wrote to, such as sqlite3 after a crash: its pages lack our sums.
//
//   read whatever the sums say ──> SQLite's own check ──> pages whose sum is wrong ──mend──> summed
//
// Invariants:
//   I1  Nothing is summed without being asked, or if SQLite's own check fails, or if a page in use
//       is zeroed or truncated.
//   I2  What was committed and is still in a log is kept; a log that lost a commit is refused.
//   I3  A value file that is missing or does not match its checksums is refused. Mending gives its
//       value up, unless the whole directory is missing, which may only have been forgotten.
//
// Bits that rotted inside a value pass SQLite's check: nobody finds them after this.
// Thread safe: a function of the file system.
#pragma once

#include <starling/error.hpp>

#include <cstdint>
#include <string>

namespace starling::journal {

enum class Mend : std::uint8_t { no, yes };

struct Checked {
    std::uint64_t pages = 0;
    std::uint64_t without_sum = 0;  // before they were mended
    std::uint64_t lost_values = 0;  // that mending has given up
};

// Errors: journal_missing, journal_locked, journal_damaged, journal_failed.
[[nodiscard]] Result<Checked> check_file(const std::string& path, Mend mend);

}  // namespace starling::journal
