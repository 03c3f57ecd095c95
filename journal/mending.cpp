#include "journal/mending.hpp"

#include "base/bytes.hpp"

#include "journal/checked_vfs.hpp"
#include "journal/commit_log.hpp"
#include "journal/log_check.hpp"
#include "journal/permissions.hpp"
#include <sqlite3.h>
#include <unistd.h>

#include <memory>
#include <string_view>

namespace starling::journal {
namespace {

struct Closer {
    void operator()(sqlite3* database) const { sqlite3_close_v2(database); }

    void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
};

using Database = std::unique_ptr<sqlite3, Closer>;
using Statement = std::unique_ptr<sqlite3_stmt, Closer>;

tl::unexpected<Error> broken(sqlite3* database, const std::string& path) {
    const int code = sqlite3_extended_errcode(database);
    if ((code & 0xFF) == SQLITE_BUSY) {
        return failure(ErrorCode::failed, "journal_locked",
                       "journal " + path + ": another process uses it", "stop the node first");
    }
    const int kind = code & 0xFF;
    const bool is_damaged =
        code == SQLITE_IOERR_DATA || kind == SQLITE_CORRUPT || kind == SQLITE_NOTADB;
    return failure(ErrorCode::failed, is_damaged ? "journal_damaged" : "journal_failed",
                   "journal " + path + ": " +
                       (code == SQLITE_IOERR_DATA ? "its write-ahead log has lost committed data"
                                                  : sqlite3_errmsg(database)),
                   "restore the file from a backup made with starling backup");
}

// The first line of SQLite's answer; empty when there is none.
std::string answer_to(sqlite3* database, const char* sql) {
    sqlite3_stmt* made = nullptr;
    sqlite3_prepare_v2(database, sql, -1, &made, nullptr);
    const Statement statement(made);
    if (made == nullptr || sqlite3_step(made) != SQLITE_ROW) return {};
    const auto* text = sqlite3_column_text(made, 0);
    return text == nullptr ? "" : reinterpret_cast<const char*>(text);
}

// Goes through the main file as it lies there: SQLite writes no page that it did not change.
Result<Checked> sum_pages(sqlite3* database, const std::string& path, Mend mend) {
    sqlite3_file* file = nullptr;
    sqlite3_int64 size = 0;
    sqlite3_file_control(database, "main", SQLITE_FCNTL_FILE_POINTER, &file);
    if (file == nullptr || file->pMethods->xFileSize(file, &size) != SQLITE_OK) {
        return broken(database, path);
    }
    Checked checked;
    Bytes page(page_bytes);
    for (sqlite3_int64 at = 0; at + static_cast<sqlite3_int64>(page_bytes) <= size;
         at += static_cast<sqlite3_int64>(page_bytes)) {
        const int bytes = static_cast<int>(page_bytes);
        int code = file->pMethods->xRead(file, page.data(), bytes, at);
        ++checked.pages;
        if (code == SQLITE_OK && has_sum(page, at)) continue;
        ++checked.without_sum;
        const bool is_written = code == SQLITE_OK && mend == Mend::yes;
        if (is_written) code = file->pMethods->xWrite(file, page.data(), bytes, at);
        if (code != SQLITE_OK) return broken(database, path);
    }
    if (mend == Mend::yes && file->pMethods->xSync(file, SQLITE_SYNC_FULL) != SQLITE_OK) {
        return broken(database, path);
    }
    return checked;
}

}  // namespace

Result<Checked> check_file(const std::string& path, Mend mend) {
    if (::access(path.c_str(), F_OK) != 0) {
        return failure(ErrorCode::not_found, "journal_missing", "there is no journal " + path,
                       "pass a node's data directory with --dir");
    }
    const CheckedVfs vfs("", Sums::written);
    sqlite3* opened = nullptr;
    const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE;
    const int code = sqlite3_open_v2(path.c_str(), &opened, flags, vfs.name().c_str());
    const Database database(opened);
    if (code != SQLITE_OK) return broken(opened, path);
    restrict_to_owner(opened);
    constexpr const char* setup_sql =
        "PRAGMA locking_mode = EXCLUSIVE;"
        "PRAGMA wal_autocheckpoint = 0;"
        "SELECT count(*) FROM records;";
    if (sqlite3_exec(opened, setup_sql, nullptr, nullptr, nullptr) != SQLITE_OK) {
        return broken(opened, path);
    }
    const std::string found = answer_to(opened, "PRAGMA integrity_check(1)");  // I1
    if (found != "ok") {
        return failure(ErrorCode::failed, "journal_damaged", "journal " + path + ": " + found,
                       "restore the file from a backup made with starling backup");
    }
    if (const auto commits = read_commits(opened, {path, {}}); !commits) {
        return tl::unexpected<Error>(commits.error());
    }
    // I2: into the main file, with sums.
    if (sqlite3_wal_checkpoint_v2(opened, nullptr, SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr) !=
        SQLITE_OK) {
        return broken(opened, path);
    }
    return sum_pages(opened, path, mend);
}

}  // namespace starling::journal
