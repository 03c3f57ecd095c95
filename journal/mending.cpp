#include "journal/mending.hpp"

#include "base/blob_place.hpp"
#include "base/bytes.hpp"
#include "base/codec.hpp"

#include "journal/checked_vfs.hpp"
#include "journal/commit_log.hpp"
#include "journal/files.hpp"
#include "journal/journal.hpp"
#include "journal/log_check.hpp"
#include "journal/permissions.hpp"
#include "journal/value_files.hpp"
#include <sqlite3.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <map>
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

// The first key of each place whose file is lost, and the file's path.
using LostFiles = std::map<Bytes, std::string>;

Result<LostFiles> check_commits_and_values(sqlite3* database, const Options& options, Mend mend) {
    const ValueFiles files(database, options);
    const auto references = read_commits(database, options).and_then([&](const auto& commits) {
        return files.references_in(database, commits);
    });
    if (!references) return tl::unexpected<Error>(references.error());
    const std::string directory = link_target(options.path) + values_suffix;
    // A missing directory may only have been left out of a copy, so its values are not discarded.
    const bool may_give_up = mend == Mend::yes && ::access(directory.c_str(), W_OK) == 0;
    LostFiles lost;
    for (const auto& [key, reference] : *references) {
        const auto piece = files.read(key, reference);
        if (piece) continue;
        const std::string path = files.path_of(key);
        const bool is_forbidden = ::access(path.c_str(), R_OK | W_OK) != 0 && errno != ENOENT;
        if (!may_give_up || is_forbidden || piece.error().name != "journal_damaged")
            return tl::unexpected<Error>(piece.error());
        Bytes first = copy_of(ByteView(key).first(blob_place_bytes));
        first.resize(blob_piece_key_bytes);
        lost.emplace(std::move(first), path);
    }
    return lost;
}

// Without its record in Table::blobs, a node fetches the value again or reports it as unavailable.
Result<void> give_up_values(const std::string& path, const LostFiles& lost) {
    for (const auto& [first, file] : lost) create_private(file);  // a journal needs them to open
    const auto journal = Journal::open({path, {}});
    if (!journal) return tl::unexpected<Error>(journal.error());
    Effects records;
    Decoder decoder;
    (*journal)->scan(Table::blobs, [&](ByteView key, ByteView value) {
        const auto place = decoded<BlobPlace>(decoder, value);
        if (place && lost.contains(place->piece_key(0))) records.erase(Table::blobs, key);
    });
    if (const auto& failed = (*journal)->read_failure()) return tl::unexpected<Error>(*failed);
    for (const auto& [first, file] : lost) {
        Bytes last = first;
        store_u64(std::span(last).subspan(blob_place_bytes), UINT64_MAX);
        records.trim(Table::blob_pieces, first, last);
    }
    return (*journal)->commit(std::array<const Effects*, 1>{&records}).and_then([&] {
        return (*journal)->end_commits();
    });
}

}  // namespace

Result<Checked> check_file(const std::string& path, Mend mend) {
    if (::access(path.c_str(), F_OK) != 0) {
        return failure(ErrorCode::failed, "journal_missing", "there is no journal " + path,
                       "pass a node's data directory with --dir");
    }
    if (is_absent(path)) return beyond_repair(path, "it is empty");  // SQLite would delete its log
    const CheckedVfs vfs("", Sums::written);
    sqlite3* opened = nullptr;
    const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE;
    const int code = sqlite3_open_v2(path.c_str(), &opened, flags, vfs.name().c_str());
    Database database(opened);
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
    const auto lost = check_commits_and_values(opened, {path, {}}, mend);
    if (!lost) return tl::unexpected<Error>(lost.error());
    // I2: into the main file, with sums.
    if (sqlite3_wal_checkpoint_v2(opened, nullptr, SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr) !=
        SQLITE_OK) {
        return broken(opened, path);
    }
    auto checked = sum_pages(opened, path, Mend::no);  // I1
    if (!checked || mend == Mend::no) return checked;
    checked = sum_pages(opened, path, mend);
    if (!checked || lost->empty()) return checked;
    database.reset();
    checked->lost_values = lost->size();
    return give_up_values(path, *lost).map([&] { return *checked; });
}

}  // namespace starling::journal
