// A VFS of SQLite that hands out no page which is not as it was written.
//
//      SQLite ──> CheckedVfs ──> the VFS below
//                   main file    a page's last 8 bytes are a sum over the rest and its number
//                   log          SQLite's own sums, looked at again whenever a page is read
//                   opening a log: is_log_damaged()
//
// Invariants:
//   I1  A read of a page of the main file, or of a part of it, fails with SQLITE_IOERR_DATA if the
//       page is changed, misplaced, truncated or zeroed. An earlier version of the page passes.
//   I2  The same for pages of the log, from the sync that ends their commit on: until then SQLite
//       may write a page again and mend the sums behind it later.
//   I3  No log is opened that lost a commit before its last: SQLITE_IOERR_DATA.
//   I4  A log that is emptied is empty on the disk before it is written again; one that begins anew
//       over what was moved into the main file has lost its first frame before that.
//   I5  Adjacent writes are joined, because SQLite makes up to two for each page. They go below in
//       order and before the next use of their file, which reports their error. So every
//       connection must sync its commits.
//
// A database whose pages leave no room for the sum is read as it is: is_checked() tells.  SQLite's
// cksumvfs does the like for the main file.  As thread safe as the connection that uses it.
#pragma once

#include "base/bytes.hpp"

#include <cstdint>
#include <memory>
#include <string>

namespace starling::journal {

// Which pages of the main file are looked at: those that are read, or none.  Whatever is written
// gets its sum.
enum class Sums : std::uint8_t { read_and_written, written };

// Whether the page that lies at this offset of a main file carries the sum over it.
[[nodiscard]] bool has_sum(ByteView page, std::int64_t offset);

class CheckedVfs {
public:
    static constexpr int reserved_bytes = 8;  // of each page

    // On the VFS of this name; the system's own when empty.  It outlives every file on it.
    // REQUIRES: that VFS exists.
    explicit CheckedVfs(const std::string& below, Sums sums = Sums::read_and_written);
    CheckedVfs(const CheckedVfs&) = delete;
    CheckedVfs& operator=(const CheckedVfs&) = delete;
    ~CheckedVfs();

    // What sqlite3_open_v2() takes; unique while this lives.
    [[nodiscard]] const std::string& name() const { return name_; }

    // Whether the first page of the main file says that its pages carry sums.
    [[nodiscard]] bool is_checked() const;

    struct State;

private:
    std::string name_;
    std::unique_ptr<State> state_;
};

}  // namespace starling::journal
