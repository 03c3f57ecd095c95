// The records that a node keeps over a restart: one SQLite file of {table, key, value}.
//
//   Effects of turns ──commit()──> one row ──> write-ahead log ──sync──> durable
//                                     └─ recent.hpp ──with later commits, or do_chores()──> tables
//                                        └──checkpoint()──> main file     (explicit, in no commit)
//   scan() · read() · range() ──> what was committed
//   a range that is trimmed ──> noted ──some records with each commit, or do_chores()──> gone
//
// Invariants:
//   I1  commit() that returns success is durable as far as the file system keeps its promise of
//       sync.
//   I2  A commit holds all records of all its turns or none of them; later turns win over earlier
//       ones.
//   I3  One journal is open at most once, in this process and in all others of the machine.
//   I4  Every error names the path, what SQLite and the system say, and the free bytes.
//   I5  What is read is what was committed last, or an error (checked_vfs.hpp): bits that rotted,
//       pages of another place, a log that lost more than a crash may take.  Rot that ends one of
//       the last two commits of the log cannot be told from what a crash tore.
//
// Not thread safe; it may wander from thread to thread as long as one uses it at a time.
#pragma once

#include "base/bytes.hpp"
#include "base/effects.hpp"
#include "base/records.hpp"
#include "base/tables.hpp"
#include <starling/error.hpp>

#include "journal/backup.hpp"
#include "journal/bulk.hpp"
#include "journal/checked_vfs.hpp"
#include "journal/recent.hpp"

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

struct sqlite3;
struct sqlite3_stmt;

namespace starling::journal {

inline constexpr std::uint64_t free_bytes_unknown = ~0ULL;

// Bytes that an ordinary user may still write where `path` lies.  Some file systems do not know
// their size: what they cannot tell is not full.
[[nodiscard]] std::uint64_t free_bytes_at(const std::string& path);

struct Options {
    std::string path;
    std::string vfs;  // name of a registered SQLite VFS; empty: the system's own
    std::uint64_t (*free_bytes)(const std::string& path) = free_bytes_at;  // of that VFS
    // A checkpoint is due when the write-ahead log holds as many: 8 MiB, so that it takes some
    // milliseconds and a start reads no more than that.
    std::uint64_t checkpoint_pages = 2048;
    // Recent records begin to go into their tables when they take more: 4 MiB, so that most share
    // pages, and all of them little memory.
    std::size_t recent_bytes = 4U * 1024 * 1024;
};

struct Entry {
    Bytes key;
    Bytes value;
};

class Cursor;

class Journal final : public RecordSource {
public:
    // Creates the file when there is none, and empties the log of one that is there.  Errors:
    // journal_locked, journal_damaged, journal_newer, journal_older, journal_failed.  On failure an
    // existing file is as it was, or with its log emptied into it.
    [[nodiscard]] static Result<std::unique_ptr<Journal>> open(const Options& options);
    ~Journal() override;

    // Keeps the records of these turns, in order.  After an error nothing of them is known to be
    // kept and the journal must not be used any more.
    [[nodiscard]] Result<void> commit(std::span<const Effects* const> turns);

    // RecordSource.  A read that fails hands out what it had and is remembered in read_failure().
    void scan(Table table, const Visit& visit) const override;
    [[nodiscard]] std::optional<Bytes> read(Table table, ByteView key) const override;

    // Records from `first` to `last`, both included, keys ascending: as many as fit into
    // `bytes_max`, at least one when there is one.
    [[nodiscard]] Result<std::vector<Entry>> range(Table table, ByteView first, ByteView last,
                                                   std::size_t bytes_max) const;

    // Whether recent records wait to go into their tables, or trimmed ones to go away.
    [[nodiscard]] bool has_chores() const {
        return recent_.has_pass() || recent_.bytes() > options_.recent_bytes || !trims_.empty();
    }

    // Does some of that, in a commit of its own.
    [[nodiscard]] Result<void> do_chores();

    // Moves what the write-ahead log holds into the main file.  When that is due and a huge commit
    // made the log long, its file is cut, too.
    [[nodiscard]] Result<void> checkpoint();
    [[nodiscard]] Result<void> checkpoint_if_due();
    [[nodiscard]] Result<void> empty_log();

    // Begins to copy all that is committed, and will be until the copy is done.  Errors: those of
    // backup.hpp.
    [[nodiscard]] Result<std::unique_ptr<Backup>> begin_backup(const std::string& path) {
        return Backup::begin(*this, path);
    }

    // Bytes of the main file, as of the last measure().
    struct Space {
        std::uint64_t used = 0;
        std::uint64_t unused = 0;
    };

    [[nodiscard]] Result<void> measure();

    [[nodiscard]] const Space& space() const { return space_; }

    // An erased or overwritten record takes its space until a pass over the recent records, which
    // only further writes would cause. begin_pass() makes that a chore.
    [[nodiscard]] bool may_free_space() const {
        constexpr std::size_t records_worth_a_pass = 256;
        return has_erased_ || recent_.records().size() >= records_worth_a_pass;
    }

    void begin_pass();

    // Pages in the write-ahead log since its last full checkpoint.
    [[nodiscard]] std::uint64_t log_pages() const { return log_pages_; }

    // Bytes of the main file; the write-ahead log is not counted.
    [[nodiscard]] std::uint64_t file_bytes() const;

    // Bytes that an ordinary user may still write on this file system.
    [[nodiscard]] std::uint64_t free_bytes() const;

    // The first read that failed.
    [[nodiscard]] const std::optional<Error>& read_failure() const { return read_failure_; }

    [[nodiscard]] const std::string& path() const { return options_.path; }

    [[nodiscard]] const Options& options() const { return options_; }

private:
    friend class Backup;

    static const char* const schema_sql;

    // Records that nobody reads any more.  Kept as a record itself, under its number.
    struct Trim {
        std::uint64_t number = 0;
        Table table{};
        Bytes first;
        Bytes last;
    };

    struct Closer {
        void operator()(sqlite3* database) const;
        void operator()(sqlite3_stmt* statement) const;
    };

    using Statement = std::unique_ptr<sqlite3_stmt, Closer>;

    // The statements for one SQL table of records.
    struct Access {
        Statement put;
        Statement erase;
        Statement scan;
        Statement read;
        Statement range;
        Statement first_size;
        Statement trim;
    };

    [[nodiscard]] const Access& access(Table table) const {
        return is_bulk(table) ? bulk_ : records_;
    }

    explicit Journal(Options options) : options_(std::move(options)), vfs_(options_.vfs) {}

    [[nodiscard]] Result<void> connect();
    [[nodiscard]] Result<void> check_version();
    [[nodiscard]] tl::unexpected<Error> other_format(int version) const;
    [[nodiscard]] Result<void> checkpoint(int mode);
    [[nodiscard]] Result<void> prepare();
    [[nodiscard]] Result<void> prepare(Access& access, const std::string& table);
    [[nodiscard]] Result<void> run(const char* sql);
    [[nodiscard]] Result<Statement> compile(const char* sql);
    [[nodiscard]] Result<void> step(sqlite3_stmt* statement, const char* doing);
    [[nodiscard]] Result<void> put(Table table, ByteView key, ByteView value);
    [[nodiscard]] Result<void> erase(Table table, ByteView key);
    [[nodiscard]] Result<void> read_notes();
    [[nodiscard]] Result<void> note_trims(const Effects& turn);
    [[nodiscard]] Result<void> write_bulk(const Effects& turn);
    [[nodiscard]] Result<void> do_chores(std::size_t work);
    [[nodiscard]] Result<void> keep(std::uint64_t number, ByteView row);
    [[nodiscard]] Result<void> pass_some(std::size_t work);
    [[nodiscard]] Result<void> trim_some(std::size_t work);
    [[nodiscard]] std::size_t first_records(const Trim& trim, std::size_t most) const;
    // False: reading failed.
    template <class Take>
    bool merge(Cursor& stored, Table table, ByteView first, std::optional<ByteView> last,
               const Take& visit) const;
    [[nodiscard]] std::vector<const Trim*> trimmed(Table table, ByteView first,
                                                   std::optional<ByteView> last) const;
    [[nodiscard]] tl::unexpected<Error> broken(const char* doing) const;
    void remember(const char* doing) const;

    Options options_;
    CheckedVfs vfs_;
    std::unique_ptr<sqlite3, Closer> database_;
    Statement begin_;
    Statement commit_;
    Statement keep_;
    Statement drop_;
    Statement recall_;
    Access records_;
    Access bulk_;
    std::deque<Trim> trims_;  // oldest first
    Recent recent_;
    bool has_erased_ = false;  // since the last pass began
    Space space_;
    Backup* copy_ = nullptr;  // that is under way
    std::uint64_t log_pages_ = 0;
    mutable std::optional<Error> read_failure_;
};

}  // namespace starling::journal
