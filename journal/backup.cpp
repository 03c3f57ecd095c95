#include "journal/backup.hpp"

#include "base/limits.hpp"

#include "journal/cursor.hpp"
#include "journal/files.hpp"
#include "journal/journal.hpp"
#include "journal/reads.hpp"
#include <fcntl.h>
#include <sqlite3.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <system_error>
#include <utility>

namespace starling::journal {
namespace {

constexpr std::size_t bytes_per_step = 1024 * 1024;
constexpr std::size_t bytes_per_record = 128;  // as if: many small records take longer
constexpr std::size_t bytes_per_page = 64 * 1024;
constexpr std::size_t longest_key = 4096;
constexpr unsigned tables_end = 256;

// A crash leaves an unusable copy anyway, so the copy needs no log of its own. Without
// secure_delete, SQLite may read a page that it freed and never wrote, which has no checksum.
constexpr const char* prepare_sql =
    "PRAGMA secure_delete = ON;"
    "PRAGMA journal_mode = OFF;"
    "PRAGMA locking_mode = EXCLUSIVE;"
    "PRAGMA synchronous = FULL;";

tl::unexpected<Error> unwritable(const std::string& path, const std::string& why) {
    return failure(ErrorCode::failed, "file_unwritable",
                   "cannot copy the journal to " + path + ": " + why,
                   "choose another path, on a disk with enough free space");
}

// With `immutable`, SQLite creates no file beside it.
std::string immutable_uri(const std::string& path) {
    std::string uri = "file:";
    for (const char each : path) uri += '%' + to_hex(Bytes{static_cast<std::uint8_t>(each)});
    return uri + "?immutable=1";
}

}  // namespace

Result<std::optional<Bytes>> read_mark(const std::string& path, ByteView key) {
    const CheckedVfs vfs("");
    sqlite3* database = nullptr;
    sqlite3_stmt* statement = nullptr;
    constexpr int flags = SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX;
    sqlite3_open_v2(immutable_uri(path).c_str(), &database, flags, vfs.name().c_str());
    sqlite3_prepare_v2(database, "SELECT value FROM records WHERE place = ?1 AND key = ?2", -1,
                       &statement, nullptr);
    std::optional<Bytes> mark;
    bool is_read = false;
    if (statement != nullptr) {
        Cursor cursor(statement, Table::meta);
        if (cursor.with(2, key).next()) mark = copy_of(cursor.field(0));
        is_read = mark || cursor.done();
    }
    const bool is_corrupted = sqlite3_extended_errcode(database) == SQLITE_IOERR_DATA;
    const std::string why = is_read ? "" : sqlite3_errmsg(database);
    sqlite3_finalize(statement);
    sqlite3_close_v2(database);
    if (is_read) return mark;
    if (is_corrupted) {
        return failure(ErrorCode::failed, "journal_damaged",
                       path + " is corrupted: its data does not match its checksum",
                       "restore another copy of it, or an older backup");
    }
    return failure(ErrorCode::failed, "journal_damaged", path + " is not a valid backup: " + why,
                   "pass a file that starling backup has written");
}

Backup::Backup(Journal& source, std::string path)
    : source_(source), path_(std::move(path)), part_(path_ + ".part"), vfs_("") {
    STARLING_ASSERT(source_.copy_ == nullptr);
    source_.copy_ = this;
}

Backup::~Backup() {
    close();
    ::unlink(part_.c_str());
}

Result<std::unique_ptr<Backup>> Backup::begin(Journal& source, std::string path) {
    if (::access(path.c_str(), F_OK) == 0) {  // I2
        return failure(ErrorCode::conflict, "file_exists", path + " already exists",
                       "choose another path: files are never overwritten");
    }
    std::unique_ptr<Backup> backup(new Backup(source, std::move(path)));
    if (auto done = backup->connect(); !done) return tl::unexpected<Error>(done.error());
    return backup;
}

Result<void> Backup::connect() {
    constexpr int flags =
        SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE;
    // Only its owner may read what a node knows.
    ::unlink(part_.c_str());  // a leftover file would keep its mode
    const int made = ::open(part_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (made < 0) return unwritable(path_, std::generic_category().message(errno));
    ::close(made);
    if (sqlite3_open_v2(part_.c_str(), &copy_, flags, vfs_.name().c_str()) != SQLITE_OK) {
        note_failure();
    }
    int reserved = CheckedVfs::reserved_bytes;  // I3
    if (!failure_) sqlite3_file_control(copy_, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);
    run(prepare_sql);
    run(Journal::schema_sql(Journal::format_without_files).c_str());
    for (const auto& [statement, sql] :
         {std::pair{&put_, "INSERT OR REPLACE INTO records VALUES (?1, ?2, ?3)"},
          std::pair{&erase_, "DELETE FROM records WHERE place = ?1 AND key BETWEEN ?2 AND ?3"},
          std::pair{&put_bulk_, "INSERT OR REPLACE INTO bulk VALUES (?1, ?2, ?3)"},
          std::pair{&erase_bulk_, "DELETE FROM bulk WHERE place = ?1 AND key BETWEEN ?2 AND ?3"}}) {
        if (sqlite3_prepare_v2(copy_, sql, -1, statement, nullptr) != SQLITE_OK) note_failure();
    }
    run("BEGIN");
    if (failure_) return tl::unexpected<Error>(*failure_);
    return {};
}

bool Backup::is_copied(Table table, ByteView key) const {
    const auto number = static_cast<unsigned>(table);
    return number < table_ ||
           (number == table_ && std::ranges::lexicographical_compare(key, next_));
}

// I1
void Backup::follow(ByteView row) {
    while (!row.empty() && table_ < tables_end) {
        const auto [table, kind, key, value] = take_record(row);
        const bool is_inlined = table == value_references && !keeps_log_;
        committed_bytes_ +=
            key.size() + (is_inlined ? limits::blob_piece_bytes : value.size()) + bytes_per_record;
        if (!is_copied(table, key)) continue;
        if (kind == RowRecord::Kind::put) {
            put(table, key, value);
        } else {
            erase(table, key, kind == RowRecord::Kind::trim ? value : key);
        }
    }
}

// Each step is synced, so that no single sync holds up the journal's commits for long.
Result<bool> Backup::step() {
    // More than was committed, so that the copy catches up with any rate of writes.
    std::size_t budget = bytes_per_step + 2 * std::exchange(committed_bytes_, 0);
    while (budget > 0 && table_ < tables_end && !failure_) {
        const auto copied = copy_page(std::min(budget, bytes_per_page));
        if (!copied) return tl::unexpected<Error>(copied.error());
        budget -= std::min(budget, *copied);
    }
    is_resting_ = false;
    if (table_ == tables_end) {
        const auto mark = mark_ ? mark_->second(*this) : std::nullopt;
        if (mark) put(Table::meta, mark_->first, *mark);
        if (mark || !mark_) return finish();
    }
    run("COMMIT; BEGIN");
    if (failure_) return tl::unexpected<Error>(*failure_);
    return false;
}

Result<std::size_t> Backup::copy_page(std::size_t bytes) {
    const auto table = static_cast<Table>(table_);
    const auto entries = Reads(source_).stored_range(table, next_, Bytes(longest_key, 0xff), bytes);
    if (!entries) return tl::unexpected<Error>(entries.error());
    std::size_t copied = 0;
    for (const Entry& entry : *entries) {
        copied += entry.key.size() + put(table, entry.key, entry.value) + bytes_per_record;
        next_ = entry.key;
        next_.push_back(0);
        if (copied >= bytes && table == value_references) break;  // each may stand for a piece
    }
    if (entries->empty()) {
        ++table_;
        next_.clear();
    }
    return copied;
}

Result<bool> Backup::finish() {
    if (keeps_log_) run(source_.log_position().sql().c_str());
    if (has_references_) run(Journal::format_sql(Journal::format_with_files).c_str());
    run("COMMIT");
    close();
    if (failure_) return tl::unexpected<Error>(*failure_);
    const Descriptor directory = open_directory_of(path_);
    if (!directory.is_open()) return unwritable(path_, std::generic_category().message(errno));
    // A link refuses to take the place of a file, a rename does not.
    if (::link(part_.c_str(), path_.c_str()) != 0 &&
        (errno == EEXIST || std::rename(part_.c_str(), path_.c_str()) != 0)) {
        return unwritable(path_, std::generic_category().message(errno));
    }
    ::unlink(part_.c_str());
    if (sync_directory(directory)) return true;
    const int cause = errno;
    ::unlink(path_.c_str());
    return unwritable(path_, std::generic_category().message(cause));
}

std::size_t Backup::put(Table table, ByteView key, ByteView value) {
    if (table != value_references || keeps_log_) {
        has_references_ = has_references_ || table == value_references;
        change(is_bulk(table) ? put_bulk_ : put_, table, key, value);
        return value.size();
    }
    // A backup is one file, so it gets the piece instead of its reference.
    const auto piece = source_.values_->read(key, value);
    if (!piece && !failure_) failure_ = piece.error();
    if (!piece || !*piece) return 0;
    change(put_bulk_, Table::blob_pieces, key, **piece);
    return (*piece)->size();
}

void Backup::erase(Table table, ByteView first, ByteView last) {
    change(is_bulk(table) ? erase_bulk_ : erase_, table, first, last);
}

Backup::Statement Backup::select(const char* columns, Table table, const char* range) {
    const std::string sql = std::string("SELECT ") + columns + " FROM " +
                            (is_bulk(table) ? "bulk" : "records") + " WHERE place = ?1 AND " +
                            range;
    sqlite3_stmt* statement = nullptr;
    if (sqlite3_prepare_v2(copy_, sql.c_str(), -1, &statement, nullptr) != SQLITE_OK)
        note_failure();
    return {statement, sqlite3_finalize};
}

std::vector<std::pair<Bytes, Bytes>> Backup::records(Table table, ByteView first,
                                                     std::size_t bytes) {
    std::vector<std::pair<Bytes, Bytes>> found;
    const Statement statement = select("key, value", table, "key >= ?2 ORDER BY key");
    if (!statement) return found;
    Cursor cursor(statement.get(), table);
    cursor.with(2, first);
    for (std::size_t total = 0; cursor.next();) {
        found.emplace_back(copy_of(cursor.field(0)), copy_of(cursor.field(1)));
        total += found.back().second.size() + bytes_per_record;
        if (total >= bytes) return found;
    }
    if (!cursor.done()) note_failure();
    return found;
}

std::uint64_t Backup::value_bytes(Table table, ByteView first, ByteView last) {
    const Statement statement = select("sum(length(value))", table, "key BETWEEN ?2 AND ?3");
    if (!statement) return 0;
    Cursor cursor(statement.get(), table);
    if (cursor.with(2, first).with(3, last).next()) return cursor.number(0);
    note_failure();
    return 0;
}

void Backup::copy_again(Table table, ByteView key) {
    const auto value = Reads(source_).read(table, key);
    if (!value && !failure_) failure_ = value.error();
    if (!value || !*value) return erase(table, key, key);
    put(table, key, **value);
}

void Backup::change(sqlite3_stmt* statement, Table table, ByteView key, ByteView other) {
    if (failure_) return;
    Cursor cursor(statement, table);
    cursor.with(2, key).with(3, other).next();
    if (!cursor.done()) note_failure();
}

void Backup::run(const char* sql) {
    if (failure_) return;
    if (sqlite3_exec(copy_, sql, nullptr, nullptr, nullptr) != SQLITE_OK) note_failure();
}

void Backup::note_failure() {
    if (failure_) return;
    const int system = copy_ == nullptr ? 0 : sqlite3_system_errno(copy_);
    std::string why = copy_ == nullptr ? "out of memory" : sqlite3_errmsg(copy_);
    if (system != 0) why += ", " + std::generic_category().message(system);
    failure_ = unwritable(path_, why).value();
}

void Backup::close() {
    if (source_.copy_ == this) source_.copy_ = nullptr;
    for (sqlite3_stmt** statement : {&put_, &erase_, &put_bulk_, &erase_bulk_}) {
        sqlite3_finalize(std::exchange(*statement, nullptr));
    }
    sqlite3_close_v2(std::exchange(copy_, nullptr));
}

}  // namespace starling::journal
