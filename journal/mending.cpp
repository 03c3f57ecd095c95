#include "journal/mending.hpp"

#include "base/bytes.hpp"

#include "journal/checked_vfs.hpp"
#include "journal/commit_log.hpp"
#include "journal/files.hpp"
#include "journal/log_check.hpp"
#include "journal/permissions.hpp"
#include "journal/value_files.hpp"
#include <sqlite3.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <set>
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

tl::unexpected<Error> beyond_repair(const std::string& path, const std::string& why) {
    return failure(ErrorCode::failed, "journal_damaged", "journal " + path + ": " + why,
                   "restore the file from a backup made with starling backup");
}

// Pages are numbered from 1.
sqlite3_int64 offset_of_page(std::uint64_t number) {
    return static_cast<sqlite3_int64>((number - 1) * page_bytes);
}

// The pages that SQLite need not have written: the leaves of the freelist, and the lock-byte page
// (sqlite.org, "Database File Format"). REQUIRES: the integrity check has passed.
std::set<std::uint64_t> pages_without_content(sqlite3_file* file) {
    constexpr std::size_t first_trunk_at = 32;
    std::set<std::uint64_t> numbers{(1U << 30U) / page_bytes + 1};
    Bytes page(page_bytes);
    const auto load = [&](std::uint64_t number) {
        return file->pMethods->xRead(file, page.data(), page_bytes, offset_of_page(number)) ==
               SQLITE_OK;
    };
    const auto word_at = [&](std::size_t at) {
        return load_u64(ByteView(page).subspan(at)) >> 32U;
    };
    std::uint64_t trunk = load(1) ? word_at(first_trunk_at) : 0;
    for (; trunk != 0 && load(trunk); trunk = word_at(0)) {
        const std::size_t end = std::min<std::size_t>(8 + 4 * word_at(4), page_bytes - 4);
        for (std::size_t at = 8; at < end; at += 4) numbers.insert(word_at(at));
    }
    return numbers;
}

// Goes through the main file as it lies there: SQLite writes no page that it did not change.
Result<Checked> sum_pages(sqlite3* database, const std::string& path, Mend mend) {
    sqlite3_file* file = nullptr;
    sqlite3_int64 size = 0;
    sqlite3_file_control(database, "main", SQLITE_FCNTL_FILE_POINTER, &file);
    if (file == nullptr || file->pMethods->xFileSize(file, &size) != SQLITE_OK) {
        return broken(database, path);
    }
    if (static_cast<std::size_t>(size) % page_bytes != 0)
        return beyond_repair(path, "its last page is truncated");
    const std::set<std::uint64_t> unused = pages_without_content(file);
    Checked checked;
    Bytes page(page_bytes);
    for (sqlite3_int64 at = 0; at < size; at += static_cast<sqlite3_int64>(page_bytes)) {
        const int bytes = static_cast<int>(page_bytes);
        int code = file->pMethods->xRead(file, page.data(), bytes, at);
        const std::uint64_t number = ++checked.pages;
        if (code == SQLITE_OK && has_sum(page, at)) continue;
        if (code == SQLITE_OK && std::ranges::count(page, 0) == bytes) {
            if (unused.contains(number)) continue;
            return beyond_repair(path, "page " + std::to_string(number) + " holds only zeros");
        }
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

Result<void> check_commits_and_values(sqlite3* database, const Options& options) {
    const ValueFiles files(database, options);
    const auto references = read_commits(database, options).and_then([&](const auto& commits) {
        return files.references_in(database, commits);
    });
    if (!references) return tl::unexpected<Error>(references.error());
    for (const auto& [key, reference] : *references) {
        if (const auto piece = files.read(key, reference); !piece)
            return tl::unexpected<Error>(piece.error());
    }
    return {};
}

}  // namespace

Result<Checked> check_file(const std::string& path, Mend mend) {
    if (::access(path.c_str(), F_OK) != 0) {
        return failure(ErrorCode::not_found, "journal_missing", "there is no journal " + path,
                       "pass a node's data directory with --dir");
    }
    if (is_absent(path)) return beyond_repair(path, "it is empty");  // SQLite would delete its log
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
    if (found != "ok") return beyond_repair(path, found);
    if (const auto whole = check_commits_and_values(opened, {path, {}}); !whole) {
        return tl::unexpected<Error>(whole.error());
    }
    // I2: into the main file, with sums.
    if (sqlite3_wal_checkpoint_v2(opened, nullptr, SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr) !=
        SQLITE_OK) {
        return broken(opened, path);
    }
    auto checked = sum_pages(opened, path, Mend::no);  // I1
    if (!checked || mend == Mend::no) return checked;
    return sum_pages(opened, path, mend);
}

}  // namespace starling::journal
