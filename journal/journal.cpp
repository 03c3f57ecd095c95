#include "journal/journal.hpp"

#include "base/assert.hpp"

#include "journal/cursor.hpp"
#include "journal/files.hpp"
#include "journal/log_check.hpp"
#include "journal/log_file.hpp"
#include "journal/permissions.hpp"
#include "journal/reads.hpp"
#include <sqlite3.h>

#include <algorithm>
#include <cstdio>
#include <tuple>
#include <utility>

namespace starling::journal {
namespace {

// "STRL": tells our files from other SQLite files.
constexpr int application_id = 0x5354524C;
// Formats 2 to 5 lack the table `bulk`, and formats up to 7 the deadlines of values. What their
// records lack has a default. Formats up to 8 have no commit log: see fold_old_rows().
// Format 1 had no sums, and formats up to 9 have no value files.
constexpr int oldest_format = 2;
constexpr std::uint64_t logs_kept_max = 4;  // a log of so many usual lengths gives its room back
constexpr std::uint64_t log_bytes_kept_max = 32ULL * 1024 * 1024;

// Exclusive locking keeps the index of the write-ahead log in memory and the lock until close (I3).
constexpr const char* setup_sql =
    "PRAGMA locking_mode = EXCLUSIVE;"
    "PRAGMA journal_mode = WAL;"
    "PRAGMA synchronous = FULL;"
    "PRAGMA wal_autocheckpoint = 0;"
    "PRAGMA temp_store = MEMORY;";

int keep_page_count(void* count, sqlite3* /*database*/, const char* /*schema*/, int pages) {
    *static_cast<std::uint64_t*>(count) = static_cast<std::uint64_t>(pages);
    return SQLITE_OK;
}

}  // namespace

std::string Journal::schema_sql(int format) {
    static_assert(application_id == 1398035020);
    return "BEGIN IMMEDIATE;"
           "CREATE TABLE IF NOT EXISTS records ("
           " place INTEGER NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL,"
           " PRIMARY KEY (place, key)) STRICT, WITHOUT ROWID;"
           "CREATE TABLE IF NOT EXISTS log ("
           " salt INTEGER NOT NULL, folded INTEGER NOT NULL, seen INTEGER NOT NULL) STRICT;"
           "CREATE TABLE IF NOT EXISTS bulk ("
           " place INTEGER NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL,"
           " PRIMARY KEY (place, key)) STRICT;"
           "PRAGMA application_id = 1398035020;" +
           format_sql(format) + "COMMIT;";
}

std::string Journal::format_sql(int format) {
    return "PRAGMA user_version = " + std::to_string(format) + ';';
}

void Journal::Closer::operator()(sqlite3* database) const {
    sqlite3_close_v2(database);
}

void Journal::Closer::operator()(sqlite3_stmt* statement) const {
    sqlite3_finalize(statement);
}

Result<std::unique_ptr<Journal>> Journal::open(const Options& options) {
    std::unique_ptr<Journal> journal(new Journal(options));
    if (options.vfs.empty()) journal->options_.path = link_target(options.path);
    auto done = journal->open_file().and_then([&] { return journal->recover(); });
    if (!done) return tl::unexpected<Error>(std::move(done.error()));
    return journal;
}

// If that fails, the next open finds the commit log, as after a crash.
Journal::~Journal() {
    if (log_ && !is_broken_ && log_->newest() == recent_.newest()) std::ignore = end_commits();
}

Result<void> Journal::open_file() {
    return connect()
        .and_then([&] { return run(setup_sql); })
        .and_then([&] { return check_version(); })
        .and_then([&] { return empty_log(); })  // before any commit: I5
        .and_then([&] { return run(schema_sql(format_).c_str()); })
        .and_then([&] { return prepare(); });
}

// The copy has the recent records too, so folding them again changes nothing.
Result<bool> Journal::replace_file(const std::string& path) {
    if (auto emptied = empty_log(); !emptied) return tl::unexpected<Error>(emptied.error());
    Descriptor directory = open_directory_of(path);
    if (!directory.is_open() || std::rename(path.c_str(), options_.path.c_str()) != 0) return false;
    if (!sync_directory(std::exchange(directory, {}))) {
        is_broken_ = true;
        return error_of(options_, "sync its directory",
                        {SQLITE_IOERR_DIR_FSYNC, errno, "I/O error"});
    }
    records_ = {};
    bulk_ = {};
    chore_ = {};
    database_.reset();
    space_ = {};
    auto opened = open_file();
    is_broken_ = !opened;
    return opened.map([] { return true; });
}

Result<void> Journal::connect() {
    constexpr int flags =
        SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE;
    const bool is_on_disk = options_.vfs.empty();
    // The logs of a lost journal may hold the last copy of a write.
    if (is_on_disk && is_absent(options_.path)) {
        if (const auto error = move_logs(options_.path, unused_path(options_.path, ".orphaned"))) {
            return error_of(options_, "open",
                            {SQLITE_CANTOPEN, error.value(), "its old logs cannot be renamed"});
        }
    }
    if (is_on_disk) create_private(options_.path);
    sqlite3* database = nullptr;
    const int code = sqlite3_open_v2(options_.path.c_str(), &database, flags, vfs_.name().c_str());
    database_.reset(database);
    if (code != SQLITE_OK) return broken("open");
    if (is_on_disk) restrict_to_owner(database);
    int reserved = CheckedVfs::reserved_bytes;
    sqlite3_file_control(database, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);
    return {};
}

Result<void> Journal::check_version() {
    auto statement = compile(
        "SELECT (SELECT application_id FROM pragma_application_id),"
        " (SELECT user_version FROM pragma_user_version),"
        " (SELECT count(*) FROM sqlite_schema)");
    if (!statement) return tl::unexpected<Error>(std::move(statement.error()));
    if (sqlite3_step(statement->get()) != SQLITE_ROW) return broken("read the version");

    const int application = sqlite3_column_int(statement->get(), 0);
    const int version = sqlite3_column_int(statement->get(), 1);
    if (sqlite3_column_int(statement->get(), 2) == 0) {
        const bool is_on_disk = options_.vfs.empty();
        if (!is_on_disk || LogFile(database_.get(), options_, 0).is_missing()) return {};  // new
        return error_of(options_, "open", {SQLITE_CORRUPT, 0, "it has a commit log but no tables"});
    }
    if (application != application_id) {
        return starling::failure(
            ErrorCode::failed, "journal_damaged",
            "journal " + options_.path + ": the file is a database of another program",
            "choose another data directory with --dir");
    }
    if (version < oldest_format || version > format_with_files) return other_format(version);
    format_ = std::max(version, format_without_files);
    if (!vfs_.is_checked()) {
        return starling::failure(ErrorCode::failed, "journal_damaged",
                                 "journal " + options_.path + ": its first page has no checksum",
                                 hint_for(SQLITE_CORRUPT, 1));
    }
    return {};
}

tl::unexpected<Error> Journal::other_format(int version) const {
    const bool newer = version > format_with_files;
    return starling::failure(
        ErrorCode::failed, newer ? "journal_newer" : "journal_older",
        "journal " + options_.path + ": format " + std::to_string(version) +
            ", but this version supports " + std::to_string(format_with_files),
        newer ? "start it with the version that wrote it, or a later one"
              : "start it with the version that wrote it, or choose another --dir");
}

Result<void> Journal::prepare() {
    // After the setup: switching automatic checkpoints off also takes the hook away.
    sqlite3_wal_hook(database_.get(), keep_page_count, &log_pages_);
    // Damage to the roots of `bulk` and its index shows at the start, even while both are empty.
    constexpr const char* roots_sql = "SELECT max(rowid) FROM bulk; SELECT max(place) FROM bulk;";
    return compile({{&chore_.begin, "BEGIN IMMEDIATE"},
                    {&chore_.position, "UPDATE log SET folded = ?1, seen = ?2"},
                    {&chore_.commit, "COMMIT"}})
        .and_then([&] { return prepare(records_, "records"); })
        .and_then([&] { return prepare(bulk_, "bulk"); })
        .and_then([&] { return run(roots_sql); });
}

Result<void> Journal::prepare(Access& access, const std::string& table) {
    const std::string of_place = " FROM " + table + " WHERE place = ?1";
    const std::string of_range = of_place + " AND key >= ?2 AND key <= ?3 ORDER BY key";
    return compile({
        {&access.put,
         "INSERT OR REPLACE INTO " + table + " (place, key, value) VALUES (?1, ?2, ?3)"},
        {&access.erase, "DELETE" + of_place + " AND key = ?2"},
        {&access.scan, "SELECT key, value" + of_place + " ORDER BY key"},
        {&access.read, "SELECT value" + of_place + " AND key = ?2"},
        {&access.range, "SELECT key, value" + of_range},
        {&access.first_size, "SELECT length(value)" + of_range + " LIMIT 1"},
        {&access.trim, "DELETE" + of_place + " AND key >= ?2 AND key <= coalesce((SELECT key" +
                           of_range + " LIMIT 1 OFFSET ?4 - 1), ?3)"},
    });
}

Result<void> Journal::compile(
    std::initializer_list<std::pair<Statement*, std::string>> statements) {
    for (const auto& [slot, sql] : statements) {
        auto statement = compile(sql.c_str());
        if (!statement) return tl::unexpected<Error>(std::move(statement.error()));
        *slot = std::move(*statement);
    }
    return {};
}

Result<void> Journal::run(const char* sql, const char* doing) {
    if (sqlite3_exec(database_.get(), sql, nullptr, nullptr, nullptr) == SQLITE_OK) return {};
    return roll_back(doing);
}

Result<void> Journal::run(const Statement& statement,
                          std::initializer_list<std::uint64_t> numbers) {
    Cursor cursor(statement.get());
    int index = 0;
    for (const std::uint64_t number : numbers) cursor.with(++index, number);
    cursor.next();
    return cursor.done() ? Result<void>() : roll_back("write");
}

// Returns the error of the statement that has just failed.
Result<void> Journal::roll_back(const char* doing) {
    auto error = broken(doing);
    if (sqlite3_get_autocommit(database_.get()) == 0) {
        sqlite3_exec(database_.get(), "ROLLBACK", nullptr, nullptr, nullptr);
    }
    return error;
}

Result<Journal::Statement> Journal::compile(const char* sql) {
    sqlite3_stmt* statement = nullptr;
    const int code = sqlite3_prepare_v3(database_.get(), sql, -1, SQLITE_PREPARE_PERSISTENT,
                                        &statement, nullptr);
    if (code != SQLITE_OK) return broken("prepare");
    return Statement(statement);
}

void Journal::scan(Table table, const Visit& visit) const {
    if (const auto done = Reads(*this).scan(table, visit); !done) remember(done.error());
}

std::optional<Bytes> Journal::read(Table table, ByteView key) const {
    auto value = Reads(*this).read(table, key);
    if (value) return std::move(*value);
    remember(value.error());
    return std::nullopt;
}

Result<std::vector<Entry>> Journal::range(Table table, ByteView first, ByteView last,
                                          std::size_t bytes_max) const {
    return Reads(*this).range(table, first, last, bytes_max);
}

Result<void> Journal::checkpoint() {
    return checkpoint(SQLITE_CHECKPOINT_PASSIVE);
}

Result<void> Journal::empty_log() {
    return checkpoint(SQLITE_CHECKPOINT_TRUNCATE);
}

Result<void> Journal::checkpoint(int mode) {
    const int code = sqlite3_wal_checkpoint_v2(database_.get(), nullptr, mode, nullptr, nullptr);
    if (code != SQLITE_OK) return broken("checkpoint");
    log_pages_ = 0;
    return {};
}

Result<void> Journal::checkpoint_if_due() {
    if (log_pages_ < options_.checkpoint_pages) return {};
    // The log's file is used again and never gets shorter by itself.
    return log_pages_ < logs_kept_max * options_.checkpoint_pages ? checkpoint() : empty_log();
}

std::uint64_t Journal::file_bytes() const {
    sqlite3_file* file = nullptr;
    sqlite3_int64 size = 0;
    sqlite3_file_control(database_.get(), "main", SQLITE_FCNTL_FILE_POINTER, &file);
    if (file == nullptr || file->pMethods == nullptr) return 0;
    if (file->pMethods->xFileSize(file, &size) != SQLITE_OK) return 0;
    return static_cast<std::uint64_t>(size);
}

Result<void> Journal::measure() {
    auto statement = compile("SELECT * FROM pragma_page_count, pragma_freelist_count");
    if (!statement) return tl::unexpected<Error>(std::move(statement.error()));
    Cursor cursor(statement->get());
    if (!cursor.next()) return broken("read");
    space_ = {(cursor.number(0) - cursor.number(1)) * page_bytes, cursor.number(1) * page_bytes};
    return {};
}

std::uint64_t Journal::reusable_bytes() const {
    // The log is cut after a burst, so only its usual size counts.
    const std::uint64_t log = std::min<std::uint64_t>(log_->file_bytes(), log_bytes_kept_max);
    return space_.unused + log - std::min<std::uint64_t>(log, recent_.bytes());
}

tl::unexpected<Error> Journal::broken(const char* doing) const {
    is_broken_ = true;
    return error_of(options_, doing, cause_in(database_.get()));
}

void Journal::remember(const Error& error) const {
    if (!read_failure_) read_failure_ = error;
}

}  // namespace starling::journal
