#include "journal/value_files.hpp"

#include "base/blob_place.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"

#include "journal/cursor.hpp"
#include "journal/files.hpp"
#include "journal/log_file.hpp"
#include "journal/row.hpp"
#include <sqlite3.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace starling::journal {
namespace {

constexpr std::size_t reference_length_at = 8;
constexpr std::size_t reference_sum_at = 16;
constexpr std::size_t reference_bytes = 24;
constexpr int files_removed_per_chore = 4;  // each may take some milliseconds, and reads wait

// The key is part of it, so a piece of another file has another sum.
std::uint64_t piece_sum(ByteView key, ByteView piece) {
    return short_hash(piece, short_hash(key, 0));
}

bool is_of_long_blob(const Effects& turn, const Stored& stored) {
    return stored.table == Table::blob_pieces && is_piece_of_long_blob(turn.view(stored.key));
}

bool has_long_blob(const Effects* turn) {
    return std::ranges::any_of(turn->stored(),
                               [&](const Stored& each) { return is_of_long_blob(*turn, each); });
}

void follow_references(ByteView row, ValueFiles::References& references) {
    while (!row.empty()) {
        const auto [table, kind, key, value] = take_record(row);
        if (table != value_references) continue;
        if (kind == RowRecord::Kind::put) {
            references[copy_of(key)] = copy_of(value);
            continue;
        }
        const ByteView last = kind == RowRecord::Kind::trim ? value : key;
        references.erase(references.lower_bound(copy_of(key)),
                         references.upper_bound(copy_of(last)));
    }
}

}  // namespace

// SQLite also syncs the directory of a new file, but silently skips that without a descriptor.
struct ValueFiles::OpenFiles {
    std::map<std::string, LogFile> by_path;
    Descriptor directory;  // open if a file is new
};

ValueFiles::ValueFiles(sqlite3* database, Options options)
    : options_(std::move(options)), main_path_(sqlite3_db_filename(database, "main")) {}

std::string ValueFiles::path_of(ByteView key) const {
    return main_path_ + values_suffix + '/' + to_hex(key.first(blob_place_bytes));
}

tl::unexpected<Error> ValueFiles::damage(const std::string& path, const char* what) const {
    auto failed = error_of(options_, "read a large value", {SQLITE_CORRUPT, 0, path + what});
    failed.value().hint = lost_values_hint;
    return failed;
}

// --------------------------------------------------------------------------------------- recovery

Result<ValueFiles::References> ValueFiles::references_in(sqlite3* database,
                                                         std::span<const Commit> commits) const {
    sqlite3_stmt* statement = nullptr;
    sqlite3_prepare_v2(database, "SELECT key, value FROM records WHERE place = ?1", -1, &statement,
                       nullptr);
    if (statement == nullptr) return error_of(options_, "read", cause_in(database));
    References references;
    std::optional<Cause> failed;
    {
        Cursor cursor(statement, value_references);
        while (cursor.next()) references[copy_of(cursor.field(0))] = copy_of(cursor.field(1));
        if (!cursor.done()) failed = cause_in(database);
    }
    sqlite3_finalize(statement);
    if (failed) return error_of(options_, "read", *failed);
    for (const Commit& commit : commits) follow_references(commit.row, references);
    const bool is_valid = std::ranges::all_of(references, [](const auto& each) {
        return is_piece_of_long_blob(each.first) && each.second.size() == reference_bytes;
    });
    if (!is_valid) return error_of(options_, "read", {SQLITE_CORRUPT, 0, "a reference is invalid"});
    return references;
}

Result<void> ValueFiles::recover(const References& references) {
    sizes_.clear();
    dropped_.clear();
    bytes_ = 0;
    for (const auto& [key, reference] : references) count(key, reference);
    for (const auto& [path, size] : sizes_) {
        if (LogFile(options_, path).is_missing())
            return damage(path, " is missing or not accessible");
    }
    is_enabled_ = !sizes_.empty();
    const std::string directory = main_path_ + values_suffix;
    const auto paths = options_.files_in ? options_.files_in(directory) : files_in(directory);
    // A crash can leave files that no commit refers to.
    for (const std::string& path : paths) {
        const bool is_ours = path.size() == directory.size() + 1 + 2 * blob_place_bytes;
        if (is_ours && !sizes_.contains(path)) LogFile(options_, path).remove();
    }
    return {};
}

// ---------------------------------------------------------------------------------------- writing

Result<Bytes> ValueFiles::row_for(std::span<const Effects* const> turns) const {
    if (!is_enabled_ || std::ranges::none_of(turns, has_long_blob)) return row_of(turns);
    OpenFiles files;
    Effects records;
    for (const Effects* turn : turns) {
        for (const Stored& stored : turn->stored()) {
            if (auto done = store(*turn, stored, files, records); !done)
                return tl::unexpected<Error>(std::move(done.error()));
        }
    }
    // The pieces must be durable before the commit that refers to them.
    for (auto& [path, file] : files.by_path) {
        if (const int code = file.sync(); code != SQLITE_OK)
            return error_of(options_, "write a large value", file.cause_of(code));
    }
    if (files.directory.is_open() && !sync_directory(files.directory)) {
        return error_of(options_, "write a large value",
                        {SQLITE_IOERR_DIR_FSYNC, errno, "its directory cannot be synced"});
    }
    return row_of(std::array<const Effects*, 1>{&records});
}

Result<void> ValueFiles::store(const Effects& turn, const Stored& stored, OpenFiles& files,
                               Effects& out) const {
    const ByteView key = turn.view(stored.key);
    const ByteView value = turn.view(stored.value);
    const bool is_long = is_of_long_blob(turn, stored);
    if (is_long && stored.trim) out.trim(value_references, key, value);
    if (is_long && stored.erase && !stored.trim) out.erase(value_references, key);
    LogFile* file = is_long && !stored.erase ? file_for(key, files) : nullptr;
    if (file == nullptr) {
        out.store_again(turn, stored);
        return {};
    }
    std::array<std::uint8_t, reference_bytes> reference{};
    store_u64(reference, file->size());
    store_u64(std::span(reference).subspan(reference_length_at), value.size());
    store_u64(std::span(reference).subspan(reference_sum_at), piece_sum(key, value));
    if (const int code = file->write(file->size(), value); code != SQLITE_OK)
        return error_of(options_, "write a large value", file->cause_of(code));
    out.persist(value_references, key, ByteView(reference));
    return {};
}

// Returns null if the piece must stay in its commit. Files are closed after each commit, or a
// deleted one would keep its space.
LogFile* ValueFiles::file_for(ByteView key, OpenFiles& files) const {
    const std::string path = path_of(key);
    if (const auto open = files.by_path.find(path); open != files.by_path.end())
        return &open->second;
    if (free_bytes_beside(options_) < limits::disk_low_bytes) return nullptr;
    const bool is_new = LogFile(options_, path).is_missing();
    if (is_new && !options_.files_in && !files.directory.is_open()) {
        make_private_directory(main_path_ + values_suffix);
        files.directory = open_directory_of(path);
        if (!files.directory.is_open()) return nullptr;
    }
    LogFile& file = files.by_path.try_emplace(path, options_, path).first->second;
    if (file.open(is_new ? LogFile::Mode::create : LogFile::Mode::write) == SQLITE_OK) return &file;
    files.by_path.erase(path);
    return nullptr;
}

// --------------------------------------------------------------------------- reading and deleting

void ValueFiles::count(ByteView key, ByteView reference) {
    const std::uint64_t length = load_u64(reference.subspan(reference_length_at));
    sizes_[path_of(key)] += length;
    bytes_ += length;
}

void ValueFiles::follow(ByteView row) {
    while (!row.empty()) {
        const auto [table, kind, key, value] = take_record(row);
        if (table != value_references || !is_piece_of_long_blob(key)) continue;
        if (kind == RowRecord::Kind::put && value.size() == reference_bytes) count(key, value);
        if (kind != RowRecord::Kind::trim) continue;
        if (auto file = sizes_.extract(path_of(key))) {
            bytes_ -= file.mapped();
            dropped_.push_back(std::move(file.key()));
        }
    }
}

Result<std::optional<Bytes>> ValueFiles::read(ByteView key, ByteView reference) const {
    LogFile file(options_, path_of(key));
    if (const int code = file.open(LogFile::Mode::read); code != SQLITE_OK) {
        const Cause cause = file.cause_of(code);
        if (!file.is_missing()) {
            auto failed = error_of(options_, "read a large value", cause);
            if (cause.system == EMFILE || cause.system == ENFILE)
                failed.value().code = ErrorCode::overloaded;
            return failed;
        }
        if (LogFile(options_, main_path_).is_missing()) return std::nullopt;
        return damage(file.path(), " is missing or not accessible");
    }
    const std::uint64_t offset = load_u64(reference);
    const std::uint64_t length = load_u64(reference.subspan(reference_length_at));
    if (offset > file.size() || length > file.size() - offset)
        return damage(file.path(), " is truncated");
    Bytes piece(length);
    if (const int code = file.read(offset, piece); code != SQLITE_OK)
        return error_of(options_, "read a large value", file.cause_of(code));
    if (piece_sum(key, piece) != load_u64(reference.subspan(reference_sum_at)))
        return damage(file.path(), " does not match its checksum");
    return piece;
}

void ValueFiles::remove_some() {
    for (int i = 0; i < files_removed_per_chore && has_dropped(); ++i) {
        LogFile(options_, dropped_.back()).remove();
        dropped_.pop_back();
    }
}

}  // namespace starling::journal
