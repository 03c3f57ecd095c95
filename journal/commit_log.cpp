#include "journal/commit_log.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"

#include "journal/cursor.hpp"
#include "journal/log_file.hpp"
#include <sqlite3.h>

#include <algorithm>
#include <map>
#include <span>
#include <string_view>
#include <utility>

namespace starling::journal {
namespace {

constexpr std::size_t frame_sum_at = 8;
constexpr std::size_t frame_number_at = 16;
constexpr std::size_t frame_length_at = 24;
constexpr std::size_t frame_file_size_at = 32;
constexpr std::size_t frame_head_bytes = 40;
constexpr std::uint64_t first_commit_at = 4096;  // so that no commit can tear the first frame
constexpr std::uint64_t growths_per_file = 16;
constexpr std::uint64_t file_lengths_max = 8;   // times its usual length
constexpr std::uint64_t file_lengths_free = 3;  // beyond these, commits keep pace with folding

std::uint64_t frame_sum(ByteView head, ByteView row, std::uint64_t salt) {
    return short_hash(row, short_hash(head.first(frame_head_bytes).subspan(frame_number_at), salt));
}

// Frames are found by their salt, so a corrupt one does not hide those behind it. Returns false if
// the file belongs to another process or has lost its end.
bool collect_frames(ByteView file, const LogPosition& position,
                    std::map<std::uint64_t, Bytes>& rows) {
    std::array<std::uint8_t, 8> salt{};
    store_u64(salt, position.salt);
    const std::string_view text = text_of(file);
    bool is_ours = false;
    for (std::size_t at = text.find(text_of(salt)); at != std::string_view::npos;
         at = text.find(text_of(salt), at + 1)) {
        const ByteView frame = file.subspan(at);
        if (frame.size() < frame_head_bytes) break;
        const std::uint64_t number = load_u64(frame.subspan(frame_number_at));
        const std::uint64_t length = load_u64(frame.subspan(frame_length_at));
        const bool is_needed = at == 0 || number > position.folded;
        if (!is_needed || length > frame.size() - frame_head_bytes) continue;
        const ByteView row = frame.subspan(frame_head_bytes, length);
        const bool is_whole =
            load_u64(frame.subspan(frame_sum_at)) == frame_sum(frame, row, position.salt);
        if (!STARLING_MUTANT(491, is_whole, true)) continue;
        if (load_u64(frame.subspan(frame_file_size_at)) > file.size()) return false;
        is_ours = is_ours || at == 0;
        if (at != 0) rows.try_emplace(number, copy_of(row));
    }
    return is_ours;
}

tl::unexpected<Error> log_damage(const Options& options, std::string text) {
    return error_of(options, "read the commit log", {SQLITE_CORRUPT, 0, std::move(text)});
}

std::string sql_integer(std::uint64_t number) {
    return std::to_string(static_cast<std::int64_t>(number));
}

}  // namespace

std::string LogPosition::sql() const {
    return "INSERT OR REPLACE INTO log (rowid, salt, folded, seen) VALUES (1, " +
           sql_integer(salt) + ", " + sql_integer(folded) + ", " + sql_integer(seen) + ");";
}

Result<std::optional<LogPosition>> log_position_in(sqlite3* database, const Options& options) {
    sqlite3_stmt* statement = nullptr;
    const int code =
        sqlite3_prepare_v2(database, "SELECT salt, folded, seen FROM log", -1, &statement, nullptr);
    if (code == SQLITE_ERROR) return std::nullopt;  // there is no such table
    Result<std::optional<LogPosition>> position;
    bool is_read = false;
    if (statement != nullptr) {
        Cursor cursor(statement);
        if (cursor.next())
            position = LogPosition{cursor.number(0), cursor.number(1), cursor.number(2)};
        is_read = position->has_value() || cursor.done();
    }
    if (!is_read) position = error_of(options, "read", cause_in(database));
    sqlite3_finalize(statement);
    return position;
}

Result<std::vector<Commit>> read_commits(sqlite3* database, const Options& options) {
    const auto stored = log_position_in(database, options);
    if (!stored) return tl::unexpected<Error>(stored.error());
    const std::optional<LogPosition>& position = *stored;
    std::vector<Commit> commits;
    if (!position) return commits;
    std::map<std::uint64_t, Bytes> rows;
    for (const std::size_t index : {0U, 1U}) {
        LogFile file(database, options, index);
        if (file.is_missing())
            return log_damage(options, file.path() + " is missing or not accessible");
        Bytes bytes;
        int code = file.open();
        if (code == SQLITE_OK) code = file.read_all(bytes);
        if (code != SQLITE_OK) return error_of(options, "read the commit log", file.cause_of(code));
        if (!collect_frames(bytes, *position, rows)) {
            return log_damage(options, file.path() + " is truncated, corrupt or from another run");
        }
    }
    std::uint64_t next = position->folded + 1;
    for (; rows.contains(next); ++next) commits.push_back({next, std::move(rows[next])});
    const bool has_gap = commits.size() < rows.size() || next <= position->seen;
    if (STARLING_MUTANT(77, has_gap, false)) {
        return log_damage(options, "commit " + std::to_string(next) + " is missing or corrupt");
    }
    return commits;
}

CommitLog::CommitLog(Options options) : options_(std::move(options)) {
    sqlite3_randomness(sizeof salt_, &salt_);
}

CommitLog::~CommitLog() = default;

Result<std::unique_ptr<CommitLog>> CommitLog::open(sqlite3* database, const Options& options) {
    std::unique_ptr<CommitLog> log(new CommitLog(options));
    for (const std::size_t index : {0U, 1U}) {
        auto file = std::make_unique<LogFile>(database, options, index);
        int code = file->open();
        if (code == SQLITE_OK) code = log->restart(*file);
        if (code != SQLITE_OK)
            return error_of(options, "open the commit log", file->cause_of(code));
        log->files_.at(index) = std::move(file);
    }
    return log;
}

bool CommitLog::is_full(bool is_tight) const {
    const std::uint64_t growth = is_tight ? 0 : file_lengths_max - file_lengths_free;
    const std::uint64_t percent = 100 * file_lengths_free + growth * percent_of_pass_;
    return end_ > options_.log_file_bytes * percent / 100 && released_ < newest_in_other_;
}

Result<Commit> CommitLog::append(Bytes row) {
    const bool is_other_free = STARLING_MUTANT(492, released_ >= newest_in_other_, true);  // I2
    if (end_ > options_.log_file_bytes && is_other_free) {
        std::swap(files_[0], files_[1]);
        newest_in_other_ = newest_;
        end_of_other_ = std::exchange(end_, 0);
    }
    ++newest_;
    int code = write_commit(row);
    if (code == SQLITE_OK) code = files_[0]->sync();
    if (code != SQLITE_OK) return error_of(options_, "commit", files_[0]->cause_of(code));
    file_bytes_ = files_[0]->size() + files_[1]->size();
    if (end_ > file_lengths_free * options_.log_file_bytes) awaited_ = newest_in_other_;
    return Commit{newest_, std::move(row), end_ > options_.log_file_bytes};
}

// `file_size` is durable before this frame is, so no crash leaves a shorter file.
void CommitLog::begin_frame(std::uint64_t number, ByteView row, std::uint64_t file_size) {
    frame_.resize(frame_head_bytes);
    const std::span<std::uint8_t> head(frame_);
    store_u64(head, salt_);
    store_u64(head.subspan(frame_number_at), number);
    store_u64(head.subspan(frame_length_at), row.size());
    store_u64(head.subspan(frame_file_size_at), file_size);
    store_u64(head.subspan(frame_sum_at), frame_sum(head, row, salt_));
}

int CommitLog::restart(LogFile& file) {
    const std::uint64_t size = first_commit_at + options_.log_file_bytes / growths_per_file;
    begin_frame(0, {}, size);
    if (file.size() < size) frame_.resize(size);
    const int code = file.write(0, frame_);
    return code == SQLITE_OK ? file.sync() : code;
}

int CommitLog::write_commit(ByteView row) {
    LogFile& file = *files_[0];
    int code = SQLITE_OK;
    const std::uint64_t usual = std::max<std::uint64_t>(end_of_other_, options_.log_file_bytes);
    if (end_ == 0 && file.size() > first_commit_at + 2 * usual) {  // a burst had made it long
        code = file.truncate(first_commit_at + options_.log_file_bytes);
    }
    const std::uint64_t old_size = file.size();
    begin_frame(newest_, row, old_size);
    // Most frames take one write. The rest of a long row is not copied.
    const std::size_t copied = std::min(row.size(), LogFile::piece_bytes - frame_head_bytes);
    starling::append(frame_, row.first(copied));
    const std::uint64_t at = first_commit_at + end_;
    if (code == SQLITE_OK) code = file.write(at, frame_);
    if (code == SQLITE_OK) code = file.write(at + frame_.size(), row.subspan(copied));
    end_ += frame_head_bytes + row.size();
    if (code != SQLITE_OK || first_commit_at + end_ <= old_size) return code;
    return file.write(first_commit_at + end_, Bytes(options_.log_file_bytes / growths_per_file));
}

void CommitLog::remove() {
    for (const auto& file : files_) file->remove();
}

}  // namespace starling::journal
