// The records that a node keeps over a restart: {table, key, value} in SQLite, behind a commit log.
//
//   Effects of turns ──append()──> value_files.hpp, log() ──> durable
//                                    └─apply()──> recent.hpp ──do_chores()──> SQLite's log
//                                                                 └─checkpoint()──> main file
//   scan() · read() · range() ──> what was applied
//
// Invariants:
//   I1  commit() that returns success is durable as far as the file system keeps its promise of
//       sync.
//   I2  A commit holds all records of all its turns or none of them; later turns win over earlier
//       ones.
//   I3  One journal is open at most once, in this process and in all others of the machine.
//   I4  Every error names the path, what SQLite and the system say, and the free bytes.
//   I5  What is read is what was committed last, or an error (checked_vfs.hpp): bits that rotted,
//       pages of another place, a log that lost more than a crash may take.  Damage at the end of
//       the commit log looks like a crash (I3 of commit_log.hpp).
//   I6  The main file of a journal that was closed without an error needs no log.
//
// One thread may call append() and use_value_files() while another one does everything else.
#pragma once

#include "base/bytes.hpp"
#include "base/effects.hpp"
#include "base/records.hpp"
#include "base/tables.hpp"
#include <starling/error.hpp>

#include "journal/backup.hpp"
#include "journal/bulk.hpp"
#include "journal/checked_vfs.hpp"
#include "journal/commit_log.hpp"
#include "journal/options.hpp"
#include "journal/recent.hpp"
#include "journal/row.hpp"
#include "journal/value_files.hpp"

#include <cstdint>
#include <deque>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

struct sqlite3;
struct sqlite3_stmt;

namespace starling::journal {

struct Entry {
    Bytes key;
    Bytes value;
};

class Cursor;

class Journal final : public RecordSource {
public:
    // Creates the file when there is none, and folds the logs of one that is there.  Errors:
    // journal_locked, journal_damaged, journal_newer, journal_older, journal_failed.  A failure
    // loses no record.
    [[nodiscard]] static Result<std::unique_ptr<Journal>> open(const Options& options);
    ~Journal() override;

    // Keeps the records of these turns, in order.  After an error nothing of them is known to be
    // kept and the journal must not be used any more.
    [[nodiscard]] Result<void> commit(std::span<const Effects* const> turns);

    // The two halves of commit(). REQUIRES: every commit of the log is applied, in order.
    [[nodiscard]] Result<Commit> append(std::span<const Effects* const> turns);
    void apply(Commit commit);

    [[nodiscard]] CommitLog& log() { return *log_; }

    // From now on, long blobs get files. The first one turns the journal into format 10.
    void use_value_files() { values_->enable(); }

    // Folds everything into the main file and deletes the commit log, as the destructor does.
    // Afterwards the journal stays locked, and can only be read.
    [[nodiscard]] Result<void> end_commits();

    // RecordSource.  A read that fails hands out what it had and is remembered in read_failure().
    void scan(Table table, const Visit& visit) const override;
    [[nodiscard]] std::optional<Bytes> read(Table table, ByteView key) const override;

    // Records from `first` to `last`, both included, keys ascending: as many as fit into
    // `bytes_max`, at least one when there is one.
    [[nodiscard]] Result<std::vector<Entry>> range(Table table, ByteView first, ByteView last,
                                                   std::size_t bytes_max) const;

    // Whether recent records wait to go into their tables, or trimmed ones to go away.
    [[nodiscard]] bool has_chores() const {
        return recent_.has_pass() || recent_.passed() < fold_due_ || !trims_.empty() ||
               values_->has_dropped();
    }

    // Whether the chores may wait for more records, which makes a pass cheaper for each of them.
    [[nodiscard]] bool may_defer_chores() const {
        return !recent_.has_pass() && recent_.bytes() < 3 * options_.log_file_bytes;
    }

    [[nodiscard]] bool has_pass() const { return recent_.has_pass(); }

    // Does some of the chores, in one transaction.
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

    // Goes on with the file that a Backup with keep_log() has just finished, in the place of its
    // own. False: it could not be renamed, and nothing has changed.
    [[nodiscard]] Result<bool> replace_file(const std::string& path);

    // Bytes of the main file, as of the last measure().
    struct Space {
        std::uint64_t used = 0;
        std::uint64_t unused = 0;
    };

    [[nodiscard]] Result<void> measure();

    [[nodiscard]] const Space& space() const { return space_; }

    // The bytes that new records take before a file grows: unused pages of the main file, and the
    // part of the commit log whose commits are in the tables.
    [[nodiscard]] std::uint64_t reusable_bytes() const;

    [[nodiscard]] bool has_recent() const { return recent_.passed() < recent_.newest(); }

    // An erased or overwritten record takes its space until a pass over the recent records, which
    // only further writes would cause. begin_pass() makes that a chore.
    [[nodiscard]] bool may_free_space() const {
        constexpr std::size_t records_worth_a_pass = 256;
        return recent_.has_erased() || recent_.records().size() >= records_worth_a_pass;
    }

    void begin_pass();

    // Pages in the write-ahead log since its last full checkpoint.
    [[nodiscard]] std::uint64_t log_pages() const { return log_pages_; }

    // Bytes of the main file; the write-ahead log is not counted.
    [[nodiscard]] std::uint64_t file_bytes() const;

    // Bytes of the large values that have files.
    [[nodiscard]] std::uint64_t value_file_bytes() const { return values_->bytes(); }

    // Bytes that an ordinary user may still write on this file system.
    [[nodiscard]] std::uint64_t free_bytes() const { return free_bytes_beside(options_); }

    // The first read that failed.
    [[nodiscard]] const std::optional<Error>& read_failure() const { return read_failure_; }

    [[nodiscard]] const std::string& path() const { return options_.path; }

private:
    friend class Backup;
    friend class Reads;

    // A journal has the later format from its first value file. A backup never has one.
    static constexpr int format_without_files = 9;
    static constexpr int format_with_files = 10;

    [[nodiscard]] static std::string schema_sql(int format);
    [[nodiscard]] static std::string format_sql(int format);

    using Trim = Recent::Trim;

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

    // Those around every chore.
    struct Transaction {
        Statement begin;
        Statement position;
        Statement commit;
    };

    [[nodiscard]] const Access& access(Table table) const {
        return is_bulk(table) ? bulk_ : records_;
    }

    explicit Journal(Options options) : options_(std::move(options)), vfs_(options_.vfs) {}

    [[nodiscard]] Result<void> open_file();
    [[nodiscard]] Result<void> connect();
    [[nodiscard]] Result<void> check_version();
    [[nodiscard]] tl::unexpected<Error> other_format(int version) const;
    [[nodiscard]] Result<void> checkpoint(int mode);
    [[nodiscard]] Result<void> prepare();
    [[nodiscard]] Result<void> prepare(Access& access, const std::string& table);
    [[nodiscard]] Result<void> run(const char* sql, const char* doing = "prepare");
    [[nodiscard]] Result<void> run(const Statement& statement,
                                   std::initializer_list<std::uint64_t> numbers = {});
    [[nodiscard]] Result<void> roll_back(const char* doing);
    [[nodiscard]] Result<Statement> compile(const char* sql);
    [[nodiscard]] Result<void> compile(
        std::initializer_list<std::pair<Statement*, std::string>> statements);
    [[nodiscard]] Result<void> put(Table table, ByteView key, ByteView value);
    [[nodiscard]] Result<void> erase(Table table, ByteView key);
    [[nodiscard]] Result<void> recover();
    [[nodiscard]] Result<void> fold_old_rows();
    [[nodiscard]] Result<void> fold_all();
    [[nodiscard]] Result<void> fold_and_forget_log();
    [[nodiscard]] Result<void> fold_some();
    [[nodiscard]] Result<void> trim_some();

    [[nodiscard]] LogPosition log_position() const {
        return {log_->salt(), recent_.passed(), recent_.newest()};
    }

    [[nodiscard]] tl::unexpected<Error> broken(const char* doing) const;
    void remember(const Error& error) const;

    Options options_;
    CheckedVfs vfs_;
    std::unique_ptr<sqlite3, Closer> database_;
    std::unique_ptr<CommitLog> log_;
    std::unique_ptr<ValueFiles> values_;
    int format_ = format_without_files;
    Access records_;
    Access bulk_;
    Transaction chore_;
    std::deque<Trim> trims_;  // oldest first
    Recent recent_;
    std::uint64_t fold_due_ = 0;  // the last commit that found its file of the log full
    Space space_;
    Backup* copy_ = nullptr;  // that is under way
    std::uint64_t log_pages_ = 0;
    mutable bool is_broken_ = false;
    mutable std::optional<Error> read_failure_;
};

}  // namespace starling::journal
